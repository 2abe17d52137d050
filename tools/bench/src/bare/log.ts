/**
 * A minimal WAL for the bare server: a preallocated file and a thread that writes and syncs
 * one block at a time.
 */
import { closeSync, fdatasyncSync, openSync, writeSync } from 'node:fs';
import { Worker } from 'node:worker_threads';
import { CONTROL_BYTES, JOB, LENGTH, OFFSET, type SyncWorkerData } from './sync-memory.js';

const workerUrl = new URL('../../dist/bare/sync-worker.js', import.meta.url);

const fileBytes = 64 * 1024 * 1024;
const blockBytes = 4_096;
const bufferBytes = 8 * 1024 * 1024;

export class BareLog {
  readonly #control = new Int32Array(new SharedArrayBuffer(CONTROL_BYTES));
  readonly #block = new Uint8Array(new SharedArrayBuffer(bufferBytes));
  #offset = 0;
  /** Callbacks of the block being written. `#waiting` holds the appends for the next block. */
  #inFlight: (() => void)[] = [];
  #waiting: { readonly bytes: Uint8Array; readonly done: () => void }[] = [];

  constructor(file: string) {
    const fd = openSync(file, 'w');
    const zeros = new Uint8Array(bufferBytes);
    for (let at = 0; at < fileBytes; at += zeros.length) writeSync(fd, zeros, 0, zeros.length, at);
    fdatasyncSync(fd);
    const data: SyncWorkerData = {
      control: this.#control.buffer as SharedArrayBuffer,
      block: this.#block.buffer as SharedArrayBuffer,
      fd,
    };
    const worker = new Worker(workerUrl, { workerData: data, execArgv: [] });
    worker.on('message', () => this.#synced());
    worker.once('exit', () => closeSync(fd));
  }

  /** `done` is called once the bytes are durable. */
  append(bytes: Uint8Array, done: () => void): void {
    this.#waiting.push({ bytes, done });
    if (this.#inFlight.length === 0) this.#write();
  }

  #write(): void {
    let length = 0;
    for (const { bytes, done } of this.#waiting) {
      this.#block.set(bytes, length);
      length += bytes.length;
      this.#inFlight.push(done);
    }
    this.#waiting = [];
    const padded = Math.ceil(length / blockBytes) * blockBytes;
    if (this.#offset + padded > fileBytes) this.#offset = 0;
    this.#control[OFFSET] = this.#offset;
    this.#control[LENGTH] = padded;
    this.#offset += padded;
    Atomics.add(this.#control, JOB, 1);
    Atomics.notify(this.#control, JOB);
  }

  #synced(): void {
    const done = this.#inFlight;
    this.#inFlight = [];
    if (this.#waiting.length > 0) this.#write();
    for (const callback of done) callback();
  }
}
