/**
 * Restores a state machine from a snapshot file, in bounded steps that do not block the event loop.
 * The next chunk is read while the current one is restored.
 */
import { createRestorer, type PageMemory, type Restorer, type StateMachine } from '@cashe/store';
import type { Scheduler } from '../ports.js';
import { CHUNKS_PER_READ, type SnapshotReader, type SnapshotStore } from '../storage-ports.js';

type RestoreDone = (error: Error | undefined, store: StateMachine | undefined) => void;

interface RestorePorts {
  readonly scheduler: Scheduler;
  readonly pageMemory?: PageMemory | undefined;
  /** Called before each chunk, and at the end. */
  readonly onProgress?: (doneBytes: number, sizeBytes: number) => void;
  /** Makes the steps as short as possible, for the sake of the node's other groups. */
  readonly isThrottled?: boolean;
}

/** The restorer's steps per event loop iteration. Together they take a few milliseconds. */
const STEPS_MAX = 16;

export function restoreSnapshot(
  snapshots: Pick<SnapshotStore, 'open'>,
  file: string,
  ports: RestorePorts,
  done: RestoreDone,
): void {
  snapshots.open(file, (error, reader) => {
    if (reader === undefined) done(error, undefined);
    else new Restore(reader, ports, done).start();
  });
}

class Restore {
  readonly #reader: SnapshotReader;
  readonly #ports: RestorePorts;
  readonly #done: RestoreDone;
  readonly #restorer: Restorer;
  #doneBytes = 0;
  /** How many of the read and the restore of a chunk are in progress. */
  #pending = 0;
  #chunk: Uint8Array | undefined;
  #error: Error | undefined;

  constructor(reader: SnapshotReader, ports: RestorePorts, done: RestoreDone) {
    this.#reader = reader;
    this.#ports = ports;
    this.#done = done;
    this.#restorer = createRestorer(ports.pageMemory, reader.bytes);
  }

  start(): void {
    this.#read();
  }

  #read(): void {
    this.#pending += 1;
    this.#reader.read((error, chunk) => {
      this.#chunk = chunk;
      this.#error ??= error;
      this.#ended();
    }, CHUNKS_PER_READ);
  }

  #ended(): void {
    if (--this.#pending > 0) return;
    const chunk = this.#chunk;
    this.#ports.onProgress?.(this.#doneBytes, this.#reader.bytes);
    if (chunk === undefined || this.#error !== undefined) {
      this.#finish();
      return;
    }
    this.#doneBytes += chunk.length;
    this.#pending += 1;
    // A throttled reader sleeps in proportion to the time between its reads.
    if (this.#ports.isThrottled !== true) this.#read();
    this.#attempt(() => this.#restorer.push(chunk));
    this.#drain();
  }

  #drain(): void {
    const { isThrottled = false, scheduler } = this.#ports;
    let isDrained = false;
    this.#attempt(() => {
      for (let left = isThrottled ? 1 : STEPS_MAX; left > 0 && !isDrained; left--) {
        isDrained = this.#restorer.step();
      }
    });
    if (!isDrained && this.#error === undefined) {
      scheduler.defer(() => this.#drain());
      return;
    }
    if (isThrottled) this.#read();
    this.#ended();
  }

  #finish(): void {
    let store: StateMachine | undefined;
    this.#attempt(() => {
      store = this.#restorer.finish(this.#reader.meta.lastIncludedIndex);
    });
    if (store === undefined) this.#restorer.abort();
    this.#reader.close((closeError) => this.#done(this.#error ?? closeError, store));
  }

  /** Does nothing after an error, and records a decoding error instead of throwing it. */
  #attempt(run: () => void): void {
    try {
      if (this.#error === undefined) run();
    } catch (error) {
      this.#error = error as Error;
    }
  }
}
