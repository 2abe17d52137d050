/**
 * The job queue between `sync-thread.ts` and `sync-worker.ts`. Jobs are passed as numbers in shared
 * memory, because `postMessage` would cost the two threads 40 microseconds per job.
 */

/** The maximum number of jobs in flight: one WAL block and one write that zero-fills a segment. */
export const JOBS_MAX: number = 2;

export interface SyncJob {
  /** The file descriptor, or -1 to stop the thread. */
  readonly fd: number;
  readonly offset: number;
  /** The offset of the data in the shared buffer that was last sent with `postMessage`. */
  readonly start: number;
  readonly length: number;
  /** True if a new shared buffer was posted, which the worker must receive before this job. */
  readonly isMoved: boolean;
}

/** The error of a failed write or sync. Success is reported as undefined. */
export interface SyncFailure {
  readonly code: string;
  readonly message: string;
}

const JOB_NUMBERS = 5;
const COUNT_BYTES = 8;
const MEMORY_BYTES = COUNT_BYTES + JOBS_MAX * JOB_NUMBERS * Float64Array.BYTES_PER_ELEMENT;

/** A ring buffer of jobs. The caller must keep at most JOBS_MAX jobs in flight. */
export class SyncJobs {
  readonly memory: SharedArrayBuffer;
  /** A wrapping 32-bit count of posted jobs. The worker blocks on it with `Atomics.wait`. */
  readonly #posted: Int32Array;
  readonly #numbers: Float64Array;
  #count = 0;

  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(MEMORY_BYTES)) {
    this.memory = memory;
    this.#posted = new Int32Array(memory, 0, 1);
    this.#numbers = new Float64Array(memory, COUNT_BYTES);
  }

  post({ fd, offset, start, length, isMoved }: SyncJob): void {
    const at = this.#nextSlotOffset();
    this.#numbers[at] = fd;
    this.#numbers[at + 1] = offset;
    this.#numbers[at + 2] = start;
    this.#numbers[at + 3] = length;
    this.#numbers[at + 4] = isMoved ? 1 : 0;
    Atomics.add(this.#posted, 0, 1);
    Atomics.notify(this.#posted, 0);
  }

  /** Blocks until a job is available and returns it. */
  next(): SyncJob {
    // Loop, because the notification for an earlier job can arrive late and wake the worker.
    while (Atomics.load(this.#posted, 0) === this.#count) {
      Atomics.wait(this.#posted, 0, this.#count);
    }
    const numbers = this.#numbers;
    const at = this.#nextSlotOffset();
    return {
      fd: numbers[at] as number,
      offset: numbers[at + 1] as number,
      start: numbers[at + 2] as number,
      length: numbers[at + 3] as number,
      isMoved: numbers[at + 4] === 1,
    };
  }

  #nextSlotOffset(): number {
    const place = (this.#count >>> 0) % JOBS_MAX;
    this.#count = (this.#count + 1) | 0;
    return place * JOB_NUMBERS;
  }
}
