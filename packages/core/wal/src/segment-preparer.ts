/**
 * Preallocates the next WAL segment in the background. The file is zero-filled in slices, each
 * synced separately so that no large flush delays a WAL sync. It is then renamed and the directory
 * is synced. A log's first segment delays no other write, and is synced only once.
 * On a full disk the step is retried every second. Any other error is fatal.
 */
import type { Scheduler, StorageDone, TimerHandle, WalError } from '@cashe/host';
import type { Directory, DiskFile, FileDone } from './disk.js';
import { assert } from './errors.js';
import {
  formatSegmentName,
  type Segment,
  type SegmentName,
  segmentOf,
  TEMPORARY_SUFFIX,
} from './segment.js';

const SLICE_BYTES_MIN = 1 << 20;
const SLICE_BYTES_MAX = 8 << 20;
const RETRY_MS = 1000;

type SegmentDone = (error: WalError | undefined, segment: Segment | undefined) => void;

interface Job {
  readonly name: SegmentName;
  readonly isFirst: boolean;
  readonly done: SegmentDone;
  file: DiskFile | undefined;
  offset: number;
  /** The size of the last slice. */
  sliceBytes: number;
  renamed: boolean;
  published: boolean;
}

export class SegmentPreparer {
  readonly #directory: Directory;
  readonly #scheduler: Scheduler;
  readonly #zeros: Uint8Array;
  #job: Job | undefined = undefined;
  /** What the log has written since the last slice began. */
  #appendedBytes = 0;
  #retry: TimerHandle | undefined = undefined;
  #waitingForSpace = false;
  #onStopped: StorageDone | undefined = undefined;

  constructor(directory: Directory, scheduler: Scheduler, segmentBytes: number) {
    this.#directory = directory;
    this.#scheduler = scheduler;
    this.#zeros = directory.allocate(Math.min(SLICE_BYTES_MAX, segmentBytes));
  }

  /** True if the last attempt failed because the disk is full. */
  get waitingForSpace(): boolean {
    return this.#waitingForSpace;
  }

  get busy(): boolean {
    return this.#job !== undefined;
  }

  /** Slices grow to twice the log's blocks, or large writes would wait for most of a segment. */
  keepUpWith(blockBytes: number): void {
    if (this.#job !== undefined) this.#appendedBytes += blockBytes;
  }

  /** Passes a durable, zero-filled segment to `done`. Only one call may be in flight. */
  prepare(name: SegmentName, options: { readonly isFirst: boolean }, done: SegmentDone): void {
    assert(
      this.#job === undefined && this.#onStopped === undefined,
      'only one segment is prepared at a time',
    );
    const { isFirst } = options;
    this.#job = {
      name,
      isFirst,
      done,
      file: undefined,
      offset: 0,
      sliceBytes: 0,
      renamed: false,
      published: false,
    };
    this.#step(this.#job);
  }

  /** Stops after the current step. The next startup deletes any partial file. */
  stop(done: StorageDone): void {
    this.#onStopped = done;
    const job = this.#job;
    if (this.#retry === undefined && job !== undefined) return;
    this.#retry?.cancel();
    this.#retry = undefined;
    this.#stopped(job);
  }

  #step(job: Job): void {
    const { file } = job;
    if (this.#onStopped !== undefined) {
      this.#stopped(job);
    } else if (job.published) {
      this.#finish(job);
    } else if (file === undefined) {
      this.#directory.create(temporary(job), this.#opened(job));
    } else if (job.offset < job.name.bytes) {
      this.#fill(job, file);
    } else {
      this.#publish(job);
    }
  }

  #publish(job: Job): void {
    if (job.renamed) {
      const published = this.#then(job, () => {
        job.published = true;
      });
      this.#directory.sync(published);
    } else {
      const renamed = this.#then(job, () => {
        job.renamed = true;
      });
      this.#directory.rename(temporary(job), formatSegmentName(job.name), renamed);
    }
  }

  /** Reopens the file under its final name, so that later errors report that name. */
  #finish(job: Job): void {
    job.file?.close((closeError) => {
      job.file = undefined;
      if (closeError !== undefined) return this.#failed(job, closeError);
      this.#directory.open(formatSegmentName(job.name), (error, file) => {
        if (file === undefined) return this.#failed(job, error);
        this.#job = undefined;
        this.#waitingForSpace = false;
        // Pass on the segment even if `stop` was called, because the WAL must close its file.
        job.done(undefined, segmentOf(job.name, file));
        this.#onStopped?.(undefined);
      });
    });
  }

  #opened(job: Job): FileDone {
    return (error, file) => {
      if (error !== undefined || file === undefined) return this.#failed(job, error);
      job.file = file;
      this.#step(job);
    };
  }

  #fill(job: Job, file: DiskFile): void {
    // Slices double while the log is idle, because each costs a sync.
    const wanted = Math.max(SLICE_BYTES_MIN, 2 * (this.#appendedBytes || job.sliceBytes));
    this.#appendedBytes = 0;
    const bytes = Math.min(wanted, this.#zeros.length, job.name.bytes - job.offset);
    const filled = this.#then(job, () => {
      job.offset += bytes;
      job.sliceBytes = bytes;
      this.#waitingForSpace = false;
    });
    const slice = this.#zeros.subarray(0, bytes);
    if (job.isFirst && job.offset + bytes < job.name.bytes) file.write(slice, job.offset, filled);
    // This runs on the sync thread, so a busy libuv pool cannot delay new segments. At most one
    // slice is written between two WAL blocks.
    else file.writeDurably(slice, job.offset, filled);
  }

  /** Returns a callback that, on success, runs `advance` and starts the next step. */
  #then(job: Job, advance: () => void): StorageDone {
    return (error) => {
      if (error !== undefined) return this.#failed(job, error);
      advance();
      this.#step(job);
    };
  }

  #failed(job: Job, error: WalError | undefined): void {
    if (this.#onStopped !== undefined) {
      this.#stopped(job);
    } else if (error?.kind === 'noSpace' && !job.isFirst) {
      // Unlike a failed WAL sync, this is safe to retry: the file holds no acknowledged data.
      this.#waitingForSpace = true;
      this.#retry = this.#scheduler.after(RETRY_MS, () => {
        this.#retry = undefined;
        this.#step(job);
      });
    } else {
      this.#job = undefined;
      const report = (): void => job.done(error, undefined);
      if (job.file === undefined) report();
      else job.file.close(report);
    }
  }

  #stopped(job: Job | undefined): void {
    this.#job = undefined;
    const done = this.#onStopped;
    if (done === undefined) return;
    if (job?.file !== undefined) job.file.close(done);
    else this.#scheduler.defer(() => done(undefined));
  }
}

function temporary(job: Job): string {
  return formatSegmentName(job.name) + TEMPORARY_SUFFIX;
}
