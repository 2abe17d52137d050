/**
 * Standard error for a node's log. On a pipe, `process.stderr` queues without a limit, and loses
 * its queue when the process exits. This stream keeps the queue itself, so that it can do better.
 */
import { writeSync } from 'node:fs';
import { Writable } from 'node:stream';
import { errorCode } from '../system/errors.js';
import { FLUSH_MS_MAX, QUEUE_BYTES_MAX } from './log-file.js';

/** Node.js cannot wait for a descriptor that it does not write to itself, so this polls. */
const RETRY_MS = 5;

export class StandardError extends Writable {
  readonly #fd: number;
  readonly #onDropped: (count: number) => void;
  /** The first line may be partly written, so it is never dropped. */
  readonly #queue: Uint8Array[] = [];
  #queueBytes = 0;
  #dropped = 0;
  #retry: NodeJS.Timeout | undefined;

  /** If `fd` is a pipe, it must be in non-blocking mode. */
  constructor(fd: number, onDropped: (count: number) => void) {
    super();
    this.#fd = fd;
    this.#onDropped = onDropped;
  }

  override _write(line: Uint8Array, _encoding: string, done: () => void): void {
    this.#queue.push(line);
    this.#queueBytes += line.length;
    if (this.#queueBytes > QUEUE_BYTES_MAX) this.#dropOldest();
    if (this.#retry === undefined) this.#writeOrRetry();
    done();
  }

  /** Blocks until the reader has taken all lines, or for `FLUSH_MS_MAX`. */
  flushSync(): void {
    const endMs = performance.now() + FLUSH_MS_MAX;
    const never = new Int32Array(new SharedArrayBuffer(4));
    this.#reportDropped();
    while (!this.#writeQueue() && performance.now() < endMs) Atomics.wait(never, 0, 0, 1);
  }

  #writeOrRetry(): void {
    if (this.#writeQueue()) return;
    this.#retry = setTimeout(() => {
      this.#retry = undefined;
      this.#writeOrRetry();
      if (this.#queue.length === 0) this.#reportDropped();
    }, RETRY_MS).unref();
  }

  /** Returns false if the reader has no room for the rest. */
  #writeQueue(): boolean {
    for (let line = this.#queue[0]; line !== undefined; line = this.#queue[0]) {
      let written = line.length;
      try {
        written = writeSync(this.#fd, line);
      } catch (error) {
        // After any other error the line is lost, and there is nowhere to report that.
        if (errorCode(error) === 'EAGAIN') return false;
      }
      this.#queueBytes -= written;
      if (written < line.length) this.#queue[0] = line.subarray(written);
      else this.#queue.shift();
    }
    return true;
  }

  /** Drops the older half, because the reason for an exit is in the newest lines. */
  #dropOldest(): void {
    const dropped = this.#queue.splice(1, Math.ceil(this.#queue.length / 2) - 1);
    for (const line of dropped) this.#queueBytes -= line.length;
    this.#dropped += dropped.length;
  }

  #reportDropped(): void {
    const count = this.#dropped;
    this.#dropped = 0;
    if (count > 0) this.#onDropped(count);
  }
}
