/** Keeps each end of a channel from running far ahead of the other. Positions wrap at 2^32. */

/** The cells of a channel's shared memory. */
const MAIN_PROCESSED = 0;
const THREAD_PROCESSED = 1;
const IS_THREAD_BLOCKED = 2;

const INPUT_BYTES_MAX = 1024 * 1024;
const INPUT_MS_MAX = 200;
const OUTPUT_BYTES_MAX = 4 * 1024 * 1024;
/** The main thread gives up on a thread that makes no progress for this long. */
const STALL_MS = 20;
/** The longest wait in one event loop pass, which is well below an election timeout. */
const WAIT_MS_MAX = 50;

export function backlogCells(): Int32Array {
  return new Int32Array(new SharedArrayBuffer(3 * Int32Array.BYTES_PER_ELEMENT));
}

export interface Backlog {
  onPosted(bytes: number): void;
  onReceived(bytes: number): void;
  onPassEnded?(): void;
}

/**
 * The main thread waits for an I/O thread that is behind with its writes. Otherwise a publisher
 * could outrun the thread, and subscribers would be dropped as slow readers.
 */
export class MainBacklog implements Backlog {
  readonly #cells: Int32Array;
  #posted = 0;
  /** Reported at the end of the pass, so that a busy thread cannot keep a pass from ending. */
  #receivedBytes = 0;
  #stalledAt: number | undefined;

  constructor(cells: Int32Array) {
    this.#cells = cells;
  }

  onPosted(bytes: number): void {
    this.#posted = (this.#posted + bytes) | 0;
  }

  onReceived(bytes: number): void {
    this.#receivedBytes += bytes;
  }

  onPassEnded(): void {
    const cells = this.#cells;
    if (this.#receivedBytes > 0) advance(cells, MAIN_PROCESSED, this.#receivedBytes);
    this.#receivedBytes = 0;
    let untilMs: number | undefined;
    while (Atomics.load(cells, IS_THREAD_BLOCKED) === 0) {
      const processed = Atomics.load(cells, THREAD_PROCESSED);
      if (((this.#posted - processed) | 0) <= OUTPUT_BYTES_MAX) return;
      untilMs ??= performance.now() + WAIT_MS_MAX - STALL_MS;
      if (processed === this.#stalledAt || performance.now() > untilMs) return;
      const outcome = Atomics.wait(cells, THREAD_PROCESSED, processed, STALL_MS);
      if (outcome === 'timed-out') this.#stalledAt = processed;
    }
  }
}

/**
 * An I/O thread blocks while too much of its input is unprocessed, because HTTP/2 cannot pause its
 * sockets. It also blocks once input has waited too long, so that a hung node responds to nothing.
 */
export class ThreadBacklog implements Backlog {
  readonly #cells: Int32Array;
  #posted = 0;
  #isWatching = false;

  constructor(cells: Int32Array) {
    this.#cells = cells;
  }

  onPosted(bytes: number): void {
    this.#posted = (this.#posted + bytes) | 0;
    this.#blockUntil(this.#posted - INPUT_BYTES_MAX);
    if (!this.#isWatching) this.#watch();
  }

  onReceived(bytes: number): void {
    advance(this.#cells, THREAD_PROCESSED, bytes);
  }

  #watch(): void {
    const posted = this.#posted;
    this.#isWatching = true;
    setTimeout(() => {
      this.#blockUntil(posted);
      this.#isWatching = false;
      if (this.#posted !== posted) this.#watch();
    }, INPUT_MS_MAX);
  }

  #blockUntil(position: number): void {
    const cells = this.#cells;
    for (;;) {
      const processed = Atomics.load(cells, MAIN_PROCESSED);
      if (((position - processed) | 0) <= 0) return;
      Atomics.store(cells, IS_THREAD_BLOCKED, 1);
      Atomics.notify(cells, THREAD_PROCESSED);
      Atomics.wait(cells, MAIN_PROCESSED, processed);
      Atomics.store(cells, IS_THREAD_BLOCKED, 0);
    }
  }
}

function advance(cells: Int32Array, cell: number, bytes: number): void {
  Atomics.add(cells, cell, bytes);
  Atomics.notify(cells, cell);
}
