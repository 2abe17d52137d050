/**
 * Who waits for a key that somebody else holds sleeps until it is gone: a watch tells of that.
 * Those of one client who wait for the same key stand in a line, of which the first asks for all.
 * Without a watch, and until it has begun, that one asks again and again.
 */
import type { Watching } from '../options/options.js';
import { Pauses, paused, type Time } from '../platform/time.js';

type OpenWatch = (key: string) => Watching<unknown>;

/** Keys that a client watches for this; who waits for further ones asks again and again. */
const WATCHES_MAX = 64;
/** The last of a line leaves its watch to who comes within this time. */
const LEFT_MS = 5_000;
/** Nodes say something every five seconds; one that is silent for longer is not relied on. */
const SILENT_MS_MAX = 10_000;
/** The first of a line looks all the same, and the others much less often. */
const LOOK_MS = 10_000;
const OTHERS_LOOK_MS = 60_000;
/** Until a watch that was refused is asked for again. */
const REJECTED_MS = 60_000;

export class LockWaitQueues {
  readonly time: Time;
  readonly #openWatch: OpenWatch | undefined;
  readonly #lines: Map<string, Line> = new Map();
  readonly #watched: Set<Line> = new Set();

  /** Without `openWatch` everybody asks again and again. */
  constructor(time: Time, openWatch?: OpenWatch) {
    this.time = time;
    this.#openWatch = openWatch;
  }

  /** Of somebody who wants the key; it costs nothing unless another one holds that for long. */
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
  /** undefined: there is no room for another one. */
  watch(): Watching<unknown> | undefined;
  unwatched(): void;
  ended(): void;
}

class Line {
  readonly #time: Time;
  readonly #ports: LinePorts;
  /** In the order in which they came. */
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

  /** Whether it will be told when the key is gone. */
  get isTold(): boolean {
    return this.#watch !== undefined && this.#watch.silentMs <= SILENT_MS_MAX;
  }

  join(place: Place): void {
    this.#cancelEnd?.();
    // Nobody was here to be woken by what went since it asked.
    if (this.isEmpty && this.isTold) place.wake();
    this.#places.add(place);
  }

  leave(place: Place): void {
    this.#places.delete(place);
    // Who was woken may leave without the key.
    this.#wakeFirst();
    if (this.isEmpty) this.#cancelEnd = this.#time.after(LEFT_MS, () => this.end());
  }

  /** How long one of those here may sleep if nobody wakes it. */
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
    // It may have gone before that.
    this.#wakeFirst();
    // A holder writes the key again and again. What a gap hides may be that it went.
    for await (const { kind } of watch) if (kind !== 'set') this.#wakeFirst();
  }
}

/** One who waits, between asking for the key. */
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
   * Somebody else has the key: resolves when it is worth while to ask again, or after so long, or
   * when the signal is aborted.
   */
  async next(leftMs: number): Promise<void> {
    if (!this.#hasPaused) {
      // Many are done soon, before a watch has begun.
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

  /** While it asks it will do so once more. */
  wake(): void {
    this.#isWoken = true;
    this.#endSleep?.();
  }

  /** It has the key, or wants it no more. */
  end(): void {
    this.#line?.leave(this);
    this.#line = undefined;
  }
}
