/**
 * Virtual time: a binary heap of events ordered by time, then by scheduling order. Every executed
 * event is mixed into a rolling hash, so runs that diverge end with different digests.
 */
import { SimulationFailure } from '../run/failure.js';

/**
 * More events than this in one virtual millisecond count as a livelock. Several shards catching up
 * at once over a reordering network legitimately need 60,000.
 */
const SPINS_MAX = 500_000;

interface Event {
  readonly atMs: number;
  readonly order: number;
  run: (() => void) | undefined;
}

export interface Timer {
  cancel(): void;
}

export class VirtualTime {
  nowMs = 0;
  /** Number of events executed so far. */
  events = 0;
  #hash = 0x811c9dc5;
  #order = 0;
  #spins = 0;
  readonly #heap: Event[] = [];

  get hash(): number {
    return this.#hash >>> 0;
  }

  /** Mixes a number into the run's digest. */
  note(value: number): void {
    this.#hash = Math.imul(this.#hash ^ (value | 0), 0x01000193);
    this.#hash ^= this.#hash >>> 15;
  }

  /** Time of the next queued event, which may be a cancelled one. Infinity if there is none. */
  get nextAtMs(): number {
    return this.#heap[0]?.atMs ?? Number.POSITIVE_INFINITY;
  }

  /** Number of queued events that have not been cancelled. */
  get pendingCount(): number {
    return this.#heap.filter(({ run }) => run !== undefined).length;
  }

  after(ms: number, run: () => void): Timer {
    return this.at(this.nowMs + Math.max(0, ms), run);
  }

  /**
   * Schedules `run` for the time `atMs`. If that is in the past, it runs next, without moving time
   * backwards.
   */
  at(atMs: number, run: () => void): Timer {
    this.#order += 1;
    const event: Event = { atMs, order: this.#order, run };
    this.#push(event);
    return {
      cancel: () => {
        event.run = undefined;
      },
    };
  }

  /** Runs the next event. Returns false if the queue is empty. */
  step(): boolean {
    const event = this.#pop();
    if (event === undefined) return false;
    if (Math.floor(event.atMs) > Math.floor(this.nowMs)) this.#spins = 0;
    this.nowMs = Math.max(this.nowMs, event.atMs);
    const { run } = event;
    if (run === undefined) return true;
    this.#spins += 1;
    if (this.#spins > SPINS_MAX)
      throw new SimulationFailure('liveness', 'livelock: time is not advancing');
    this.events += 1;
    this.note(event.order);
    this.note(event.atMs * 1000);
    run();
    return true;
  }

  #push(event: Event): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const above = (at - 1) >> 1;
      const parent = heap[above] as Event;
      if (!isBefore(event, parent)) break;
      heap[at] = parent;
      at = above;
    }
    heap[at] = event;
  }

  #pop(): Event | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (first === undefined || last === undefined || heap.length === 0) return first;
    let at = 0;
    for (;;) {
      let below = 2 * at + 1;
      if (below >= heap.length) break;
      const right = below + 1;
      if (right < heap.length && isBefore(heap[right] as Event, heap[below] as Event)) {
        below = right;
      }
      const child = heap[below] as Event;
      if (!isBefore(child, last)) break;
      heap[at] = child;
      at = below;
    }
    heap[at] = last;
    return first;
  }
}

function isBefore(one: Event, other: Event): boolean {
  return one.atMs < other.atMs || (one.atMs === other.atMs && one.order < other.order);
}
