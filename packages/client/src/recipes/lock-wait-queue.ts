/**
 * Wait queues for contended locks. The callers of one client that wait for the same lock form a
 * queue, and only the first of them tries to acquire it. That waiter sleeps until a watch reports
 * that the lock's key was removed. While no watch is established, it polls with backoff.
 */
import type { Watching } from '../options/options.js';
import { Pauses, paused, type Time } from '../platform/time.js';

type OpenWatch = (key: string) => Watching<unknown>;

/** Maximum lock keys that one client watches. Waiters for further locks poll. */
const WATCHES_MAX = 64;
/** An empty queue keeps its watch this long, so that the next waiter can reuse it. */
const LEFT_MS = 5_000;
/**
 * Nodes report a watch's progress every five seconds. A watch that is silent for longer than this
 * is not relied on.
 */
const SILENT_MS_MAX = 10_000;
/** Fallback polling intervals despite a working watch: for the first waiter, and for the others. */
const LOOK_MS = 10_000;
const OTHERS_LOOK_MS = 60_000;
/** The delay before a rejected or ended watch is opened again. */
const REJECTED_MS = 60_000;

export class LockWaitQueues {
  readonly time: Time;
  readonly #openWatch: OpenWatch | undefined;
  readonly #lines: Map<string, Line> = new Map();
  readonly #watched: Set<Line> = new Set();

  /** Without `openWatch`, the waiters poll. */
  constructor(time: Time, openWatch?: OpenWatch) {
    this.time = time;
    this.#openWatch = openWatch;
  }

  /**
   * Creates a waiter for a lock. It joins a queue and opens a watch only if its first retry fails
   * too.
   */
  place(key: string, signal: AbortSignal | undefined): Place {
    return new Place(this.time, signal, () => this.#lineFor(key));
  }

  #lineFor(key: string): Line {
    const known = this.#lines.get(key);
    if (known !== undefined) return known;
    const line: Line = new Line(this.time, {
      watch: () => this.#watchFor(line, key),
      unwatched: () => this.#watched.delete(line),
      ended: () => this.#lines.delete(key),
    });
    this.#lines.set(key, line);
    return line;
  }

  #watchFor(line: Line, key: string): Watching<unknown> | undefined {
    if (this.#watched.size >= WATCHES_MAX) {
      const left = [...this.#watched].find(({ isEmpty }) => isEmpty);
      if (left === undefined) return undefined;
      left.end();
    }
    const watch = this.#openWatch?.(key);
    if (watch !== undefined) this.#watched.add(line);
    return watch;
  }
}

interface LinePorts {
  /** Returns undefined if the client has reached its limit of lock watches. */
  watch(): Watching<unknown> | undefined;
  unwatched(): void;
  ended(): void;
}

class Line {
  readonly #time: Time;
  readonly #ports: LinePorts;
  /** In arrival order. */
  readonly #places: Set<Place> = new Set();
  #watch: Watching<unknown> | undefined;
  #rejectedUntilMs = Number.NEGATIVE_INFINITY;
  #cancelEnd: (() => void) | undefined;

  constructor(time: Time, ports: LinePorts) {
    this.#time = time;
    this.#ports = ports;
  }

  get isEmpty(): boolean {
    return this.#places.size === 0;
  }

  /** Whether a working watch will report the removal of the key. */
  get isTold(): boolean {
    return this.#watch !== undefined && this.#watch.silentMs <= SILENT_MS_MAX;
  }

  join(place: Place): void {
    this.#cancelEnd?.();
    // The lock may have been released since this waiter's last attempt, while the queue was empty
    // and the event woke nobody.
    if (this.isEmpty && this.isTold) place.wake();
    this.#places.add(place);
  }

  leave(place: Place): void {
    this.#places.delete(place);
    // The leaving waiter may have consumed a wake-up without acquiring the lock, so pass it on.
    this.#wakeFirst();
    if (this.isEmpty) this.#cancelEnd = this.#time.after(LEFT_MS, () => this.end());
  }

  /** How long the waiter may sleep unless it is woken. Opens the watch for the first waiter. */
  sleepMs(place: Place, pauses: Pauses): number {
    const [first] = this.#places;
    if (first !== place) return OTHERS_LOOK_MS;
    if (this.#watch === undefined && this.#time.nowMs() >= this.#rejectedUntilMs) this.#open();
    return this.isTold ? LOOK_MS : pauses.nextMs();
  }

  end(): void {
    this.#cancelEnd?.();
    this.#ports.ended();
    void this.#watch?.[Symbol.asyncDispose]();
  }

  #wakeFirst(): void {
    const [first] = this.#places;
    first?.wake();
  }

  #open(): void {
    const watch = this.#ports.watch();
    if (watch === undefined) return;
    this.#watch = watch;
    const isOver = (): void => {
      this.#watch = undefined;
      this.#rejectedUntilMs = this.#time.nowMs() + REJECTED_MS;
      this.#ports.unwatched();
      this.#wakeFirst();
    };
    this.#follow(watch).then(isOver, isOver);
  }

  async #follow(watch: Watching<unknown>): Promise<void> {
    await watch.ready;
    // The lock may have been released before the watch was established.
    this.#wakeFirst();
    // A `set` is a renewal or a new holder. Any other event, including a gap, may mean that the
    // lock is free.
    for await (const { kind } of watch) if (kind !== 'set') this.#wakeFirst();
  }
}

/** One caller that waits for a lock between its attempts to acquire it. */
export class Place {
  readonly #time: Time;
  readonly #signal: AbortSignal | undefined;
  readonly #pauses: Pauses;
  readonly #lineFor: () => Line;
  #line: Line | undefined;
  #hasPaused = false;
  #isWoken = false;
  #endSleep: (() => void) | undefined;

  constructor(time: Time, signal: AbortSignal | undefined, lineFor: () => Line) {
    this.#time = time;
    this.#signal = signal;
    this.#pauses = new Pauses(time, signal);
    this.#lineFor = lineFor;
  }

  /**
   * Called after an attempt found the lock held. Resolves when another attempt is worthwhile, after
   * at most `leftMs`, or when the signal is aborted.
   */
  async next(leftMs: number): Promise<void> {
    if (!this.#hasPaused) {
      // Most locks are held only briefly, so retry once before joining the queue and opening a
      // watch.
      this.#hasPaused = true;
      await this.#pauses.next(leftMs);
      return;
    }
    if (this.#line === undefined) {
      this.#line = this.#lineFor();
      this.#line.join(this);
    }
    const sleepMs = Math.min(leftMs, this.#line.sleepMs(this, this.#pauses));
    if (!this.#isWoken) {
      await paused(this.#time, sleepMs, this.#signal, (end) => {
        this.#endSleep = end;
      });
    }
    this.#isWoken = false;
  }

  /** Ends the waiter's sleep. If an attempt is in flight, the waiter skips its next sleep. */
  wake(): void {
    this.#isWoken = true;
    this.#endSleep?.();
  }

  /** Leaves the queue, after acquiring the lock or giving up. */
  end(): void {
    this.#line?.leave(this);
    this.#line = undefined;
  }
}
