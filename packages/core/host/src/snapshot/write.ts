/**
 * Writes a state machine's point-in-time (copy-on-write) view to a snapshot file, in bounded steps,
 * and makes `apply` wait while the view keeps too much memory.
 * See docs/internals/store.md#snapshots.
 */
import type { SnapshotMeta } from '@cashe/raft';
import type { StateMachine } from '@cashe/store';
import { CHUNKS_PER_READ, CHUNKS_PER_WRITE_MAX, type SnapshotWriter } from '../storage-ports.js';
import { type SnapshotBudget, unlimited } from './budget.js';
import type { SnapshotFiles } from './throttle.js';

/**
 * A step writes this many bytes for each that the node has applied since the previous step. A busy
 * node has few steps, and its log would otherwise grow faster than the snapshot.
 */
const BYTES_PER_APPLIED_BYTE = 4;
/** The snapshot fails if `apply` has waited this long for one write, before requests time out. */
const HELD_TICKS_MAX = 300;

interface Job {
  readonly files: SnapshotFiles;
  readonly store: StateMachine;
  readonly group: number;
  readonly meta: SnapshotMeta;
  readonly budget?: SnapshotBudget;
  /** The bytes of all log entries that the node has applied. */
  readonly appliedBytes?: () => number;
  /** Called when entries may be applied again, after `admitsEntry` has returned false. */
  readonly resume?: () => void;
  /** The view is released by the time this is called. */
  readonly done: (error: Error | undefined, file: string, bytes: number) => void;
}

/** Starts writing a snapshot of the store, which must be at `meta.lastIncludedIndex`. */
export function writeSnapshot(job: Job): SnapshotWrite {
  return new SnapshotWrite(job);
}

export class SnapshotWrite {
  readonly #job: Job;
  readonly #budget: SnapshotBudget;
  #appliedBytes: number;
  #isScanning = true;
  /** The ticks since the last step, or undefined unless `apply` is waiting. */
  #heldTicks: number | undefined;
  #error: Error | undefined;

  constructor(job: Job) {
    this.#job = job;
    this.#budget = job.budget ?? unlimited;
    this.#appliedBytes = job.appliedBytes?.() ?? 0;
    job.store.beginSnapshot(this.#budget.earlyAboveBytes);
    job.files.begin(job.group, job.meta, (error, writer) => {
      if (writer !== undefined) {
        this.#write(writer, this.#scan());
        return;
      }
      this.#fail(error);
      job.done(error, '', 0);
    });
  }

  /** Whether the snapshot must not be throttled, because `apply` would soon wait for it. */
  get isUrgent(): boolean {
    return this.#isScanning && this.#job.store.snapshotBytes > this.#budget.bytesMax / 2;
  }

  /** Whether the store may apply another entry now. */
  admitsEntry(): boolean {
    if (this.#isOver) this.#heldTicks ??= 0;
    return this.#heldTicks === undefined;
  }

  /** Makes the snapshot fail with `error`, unless it has written all keys already. */
  cancel(error: Error): void {
    if (this.#isScanning) this.#fail(error);
  }

  tick(): void {
    if (this.#heldTicks === undefined || ++this.#heldTicks < HELD_TICKS_MAX) return;
    this.#fail(new Error('the disk of the snapshots does not respond, and writes wait for it'));
  }

  get #isOver(): boolean {
    return this.#isScanning && this.#job.store.snapshotBytes > this.#budget.bytesMax;
  }

  #write(writer: SnapshotWriter, bytes: Uint8Array | undefined): void {
    const { done, files } = this.#job;
    if (this.#error !== undefined) writer.abort(() => done(this.#error, '', 0));
    else if (bytes === undefined) writer.commit((error, file) => done(error, file, writer.bytes));
    else {
      // The next step is scanned while the disk writes this one.
      let next: Uint8Array | undefined;
      let pending = 2;
      const ended = (error?: Error): void => {
        if (error !== undefined) this.#fail(error);
        if (--pending === 0) this.#write(writer, next);
      };
      writeChunks(writer, bytes, CHUNKS_PER_WRITE_MAX * files.chunkBytesMax, ended);
      next = this.#scan();
      ended();
    }
  }

  #scan(): Uint8Array | undefined {
    if (!this.#isScanning) return undefined;
    const { appliedBytes, files, store } = this.#job;
    const before = this.#appliedBytes;
    this.#appliedBytes = appliedBytes?.() ?? 0;
    const owed = Math.ceil(
      (BYTES_PER_APPLIED_BYTE * (this.#appliedBytes - before)) / files.chunkBytesMax,
    );
    // One chunk of a write is left for the record that crosses the limit.
    const chunksMax = CHUNKS_PER_WRITE_MAX - 1;
    const chunks = this.#isOver ? chunksMax : Math.max(1, Math.min(chunksMax, owed));
    const bytes = store.scanSnapshot(chunks * files.chunkBytesMax);
    this.#isScanning = bytes !== undefined;
    this.#resume();
    return bytes;
  }

  #fail(error: Error | undefined): void {
    this.#error ??= error;
    if (this.#isScanning) this.#job.store.endSnapshot();
    this.#isScanning = false;
    this.#resume();
  }

  #resume(): void {
    if (this.#heldTicks === undefined) return;
    this.#heldTicks = this.#isOver ? 0 : undefined;
    if (this.#heldTicks === undefined) this.#job.resume?.();
  }
}

/**
 * Writes `bytes` in chunks of at most `chunkBytesMax`, because a single large record can exceed
 * that size.
 */
export function writeChunks(
  writer: SnapshotWriter,
  bytes: Uint8Array,
  chunkBytesMax: number,
  done: (error: Error | undefined) => void,
): void {
  const rest = bytes.length > chunkBytesMax ? bytes.subarray(chunkBytesMax) : undefined;
  writer.write(rest === undefined ? bytes : bytes.subarray(0, chunkBytesMax), (error) => {
    if (error !== undefined || rest === undefined) done(error);
    else writeChunks(writer, rest, chunkBytesMax, done);
  });
}

/**
 * Verifies every chunk of a snapshot file. The previous snapshot may be deleted only after this
 * succeeds.
 */
export function verifySnapshot(
  snapshots: SnapshotFiles,
  file: string,
  done: (error: Error | undefined) => void,
): void {
  snapshots.open(file, (error, reader) => {
    if (reader === undefined) {
      done(error);
      return;
    }
    const next = (): void =>
      reader.read((readError, chunk) => {
        if (readError === undefined && chunk !== undefined) next();
        else reader.close((closeError) => done(readError ?? closeError));
      }, CHUNKS_PER_READ);
    next();
  });
}
