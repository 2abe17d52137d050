/** Receives a snapshot into a file, and checks its outline on the way. */

import type { SnapshotMeta } from '@cashe/raft';
import { SnapshotCheck } from '@cashe/store';
import type { ArrivingSnapshot, SnapshotSink } from '../ports.js';
import type { SnapshotWriter } from '../storage-ports.js';
import type { SnapshotFiles } from './throttle.js';
import { writeChunks } from './write.js';

export type Done = (error: Error | undefined) => void;

interface Receiving {
  readonly snapshots: SnapshotFiles;
  readonly group: number;
  readonly meta: SnapshotMeta;
  readonly sizeBytes: number;
  /** Called once the file is durable. `done` reports the outcome to the sender. */
  received(file: string, done: Done): void;
  /** Called instead of `received`: with an error, or with undefined if the sender aborted. */
  failed(error: Error | undefined): void;
}

export class Arrival implements SnapshotSink {
  progress = 0;
  readonly #receiving: Receiving;
  readonly #check = new SnapshotCheck();
  #writer: SnapshotWriter | undefined;
  #receivedBytes = 0;
  #isOver = false;

  constructor(receiving: Receiving) {
    this.#receiving = receiving;
  }

  get arriving(): ArrivingSnapshot {
    return { receivedBytes: this.#receivedBytes, sizeBytes: this.#receiving.sizeBytes };
  }

  write(chunk: Uint8Array, done: Done): void {
    this.#receivedBytes += chunk.length;
    const { chunkBytesMax } = this.#receiving.snapshots;
    this.#open(done, (writer) => {
      if (this.#passes(() => this.#check.push(chunk), writer, done)) {
        writeChunks(writer, chunk, chunkBytesMax, done);
      }
    });
  }

  finish(done: Done): void {
    const { meta, received } = this.#receiving;
    const fail = (error: Error | undefined): void => {
      this.#fail(error);
      done(error);
    };
    this.#open(fail, (writer) => {
      if (!this.#passes(() => this.#check.finish(meta.lastIncludedIndex), writer, done)) return;
      writer.commit((error, file) => {
        if (error !== undefined) fail(error);
        else if (this.#isOver) done(new Error('aborted'));
        else {
          this.#isOver = true;
          received(file, done);
        }
      });
    });
  }

  abort(): void {
    if (this.#isOver) return;
    this.#fail(undefined);
    // Ignore errors: a leftover file is deleted later, together with old snapshots.
    this.#writer?.abort(() => undefined);
  }

  /** Runs a check, and ends the transfer if it throws. */
  #passes(check: () => void, writer: SnapshotWriter, done: Done): boolean {
    try {
      check();
      return true;
    } catch (error) {
      this.#fail(error as Error);
      writer.abort(() => done(error as Error));
      return false;
    }
  }

  #open(fail: Done, use: (writer: SnapshotWriter) => void): void {
    if (this.#writer !== undefined) {
      if (this.#isOver) fail(new Error('aborted'));
      else use(this.#writer);
      return;
    }
    const { snapshots, group, meta } = this.#receiving;
    snapshots.begin(group, meta, (error, writer) => {
      this.#writer = writer;
      if (writer === undefined) fail(error);
      else if (this.#isOver) writer.abort(() => fail(new Error('aborted')));
      else use(writer);
    });
  }

  #fail(error: Error | undefined): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#receiving.failed(error);
  }
}
