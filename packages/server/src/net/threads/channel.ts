/**
 * An ordered stream of records between the main thread and an I/O thread. A message between threads
 * costs about as much as a socket write, so the records of one event loop pass share one.
 */
import type { MessagePort } from 'node:worker_threads';
import { garbageCollector, YOUNG_BYTES } from '../../node-internals/garbage.js';
import { type Backlog, MainBacklog, ThreadBacklog } from './backlog.js';

export interface RecordReceiver {
  onRecord(kind: number, id: number, data: unknown): void;
}

export interface ChannelEnd {
  readonly port: MessagePort;
  /** From `backlogCells`, and shared with the other end. */
  readonly cells: Int32Array;
}

/** Triples of kind, id and data. With a negative kind, the data is a length within `bytes`. */
type Batch = [records: unknown[], size: number, bytes: ArrayBuffer | undefined];

const BATCH_BYTES = 64 * 1024;
/** What a record counts in addition to its text or bytes. */
const RECORD_BYTES = 64;

export class Channel {
  readonly #port: MessagePort;
  readonly #backlog: Backlog;
  readonly #isMain: boolean;
  #records: unknown[] = [];
  #size = 0;
  readonly #staged = new Uint8Array(BATCH_BYTES);
  #stagedLength = 0;
  #isScheduled = false;
  #garbageBytes = 0;
  readonly #collector = garbageCollector();

  constructor({ port, cells }: ChannelEnd, side: 'main' | 'thread') {
    this.#port = port;
    this.#backlog = side === 'main' ? new MainBacklog(cells) : new ThreadBacklog(cells);
    this.#isMain = side === 'main';
  }

  listen(receiver: RecordReceiver): void {
    this.#port.on('message', ([records, size, bytes]: Batch) => {
      this.#backlog.onReceived(size);
      // A run of full batches would otherwise delay the confirmations of the earlier ones.
      if (size >= BATCH_BYTES && !this.#isMain) this.flush();
      for (let at = 0, offset = 0; at < records.length; at += 3) {
        const kind = records[at] as number;
        const id = records[at + 1] as number;
        if (kind > 0) {
          receiver.onRecord(kind, id, records[at + 2]);
        } else {
          const length = records[at + 2] as number;
          receiver.onRecord(-kind, id, Buffer.from(bytes ?? new ArrayBuffer(0), offset, length));
          offset += length;
        }
      }
      if (this.#isMain) this.#schedule();
      else this.#noteGarbage(size);
    });
  }

  /**
   * A protocol's kinds are 1 to 99. `data` is cloned when its batch is posted. For a large object,
   * pass its size as `objectBytes`.
   */
  send(kind: number, id: number, data?: unknown, objectBytes: number = 0): void {
    this.#records.push(kind, id, data);
    this.#size += RECORD_BYTES + (typeof data === 'string' ? data.length : objectBytes);
    if (this.#size >= BATCH_BYTES) this.flush();
    this.#schedule();
  }

  /** Copies `bytes` now. They arrive as a Buffer that may share its memory with its batch. */
  sendBytes(kind: number, id: number, bytes: Uint8Array): void {
    const { length } = bytes;
    if (this.#stagedLength + length > BATCH_BYTES) this.flush();
    if (length > BATCH_BYTES) {
      this.transfer(kind, id, new Uint8Array(bytes).buffer);
      return;
    }
    this.#staged.set(bytes, this.#stagedLength);
    this.#stagedLength += length;
    this.send(-kind, id, length, length);
  }

  /** Like `sendBytes` for a large buffer, which moves to the other thread without a copy. */
  transfer(kind: number, id: number, buffer: ArrayBuffer): void {
    this.flush();
    this.#post([[-kind, id, buffer.byteLength], buffer.byteLength, buffer], [buffer]);
    this.#schedule();
  }

  flush(): void {
    if (this.#records.length === 0) return;
    const length = this.#stagedLength;
    const bytes = length === 0 ? undefined : this.#staged.buffer.slice(0, length);
    const batch: Batch = [this.#records, this.#size, bytes];
    this.#records = [];
    this.#size = 0;
    this.#stagedLength = 0;
    this.#post(batch, undefined);
  }

  #schedule(): void {
    if (!this.#isScheduled) setImmediate(this.#onPassEnded);
    this.#isScheduled = true;
  }

  readonly #onPassEnded = (): void => {
    this.#isScheduled = false;
    this.flush();
    this.#backlog.onPassEnded?.();
  };

  /** Frees an I/O thread's dead Buffers early, as the memory ledger does on the main thread. */
  #noteGarbage(bytes: number): void {
    this.#garbageBytes += bytes;
    if (this.#garbageBytes < YOUNG_BYTES) return;
    this.#garbageBytes = 0;
    this.#collector.collectYoung();
  }

  #post(batch: Batch, transferred: ArrayBuffer[] | undefined): void {
    this.#port.postMessage(batch, transferred);
    if (!this.#isMain) this.#noteGarbage(batch[1]);
    this.#backlog.onPosted(batch[1]);
  }
}
