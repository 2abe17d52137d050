/**
 * Tracks a client's `getOrSet` loads in flight: which load a new caller may share, and which loads
 * may still cache their result.
 */
import type { WriteScope } from './own-writes.js';

/**
 * New callers share a running load only for this long, so that a hung load does not block its key
 * forever.
 */
export const JOINED_MS_MAX = 60_000;
/**
 * Maximum concurrent loads per key that may store their result. With more, the oldest load's result
 * is not stored.
 */
const LOADS_PER_KEY_MAX = 16;

interface LoadRequest {
  readonly tags?: readonly string[] | undefined;
  /** The revision of the entry that the caller read: 0 on a miss, undefined if the read failed. */
  readonly revision: number | undefined;
}

export class Flight {
  readonly value: Promise<Uint8Array | undefined>;
  readonly request: LoadRequest;
  joinedUntilMs: number;
  /** The latest deadline among the callers that share this load. */
  deadlineMs: number;
  /**
   * Whether the loader was called. Before that, the load may be waiting for the cluster-wide lock.
   */
  hasStarted = false;
  /** The loader's result, for callers that fail open and cannot wait until it is stored. */
  loaded: { readonly value: Uint8Array | undefined } | undefined;
  /** Why the last attempt did not get the cluster-wide lock. Used in timeout error messages. */
  blockedBy: string | undefined;
  /** The client wrote the key after the loader was called, so the result must not be stored. */
  isOutdated = false;
  onOutdated: (() => void) | undefined;
  /**
   * True if, during this load, the client invalidated a tag that is not among the load's own tags.
   */
  sawOtherTag = false;
  readonly run: (loading: Promise<Uint8Array | undefined>) => void;

  constructor(request: LoadRequest, nowMs: number, deadlineMs: number) {
    this.request = request;
    this.joinedUntilMs = nowMs + JOINED_MS_MAX;
    this.deadlineMs = deadlineMs;
    let run: Flight['run'] = () => undefined;
    this.value = new Promise((resolve) => {
      run = resolve;
    });
    this.run = run;
  }

  accepts({ revision, tags = [] }: LoadRequest, nowMs: number): boolean {
    if (nowMs >= this.joinedUntilMs) return false;
    if (!this.sawOtherTag) return true;
    // This client invalidated some other tag during the load. The tag may be one of the new
    // caller's, or may have removed the entry being refreshed. So the new caller shares the load
    // only if it read the same revision and all of its tags are among the load's.
    const own = this.request;
    return revision === own.revision && tags.every((tag) => own.tags?.includes(tag));
  }
}

export class LoadsInFlight {
  /** The loads of each key, oldest first. Callers can join only the newest. */
  readonly #byKey: Map<string, Flight[]> = new Map();

  joinable(key: string, request: LoadRequest, nowMs: number): Flight | undefined {
    const flight = this.#byKey.get(key)?.at(-1);
    return flight?.accepts(request, nowMs) ? flight : undefined;
  }

  add(key: string, flight: Flight): void {
    const flights = [...(this.#byKey.get(key) ?? []), flight];
    this.#byKey.set(key, flights);
    const [oldest] = flights;
    if (oldest !== undefined && flights.length > LOADS_PER_KEY_MAX) this.#outdate(key, oldest);
  }

  remove(key: string, flight: Flight): void {
    const rest = this.#byKey.get(key)?.filter((other) => other !== flight) ?? [];
    if (rest.length === 0) this.#byKey.delete(key);
    else this.#byKey.set(key, rest);
  }

  /**
   * Called for each write of this client. The loads that it affects can no longer be shared, and
   * those already running will not cache their result.
   */
  written(scope: WriteScope, name: string): void {
    if (this.#byKey.size === 0) return;
    if (scope === 'key') {
      for (const flight of this.#byKey.get(name) ?? []) this.#detach(name, flight);
      return;
    }
    for (const [key, flights] of this.#byKey) {
      for (const flight of flights) {
        const isAffected =
          scope === 'tag' ? flight.request.tags?.includes(name) : key.startsWith(name);
        if (isAffected) this.#detach(key, flight);
        else if (scope === 'tag') flight.sawOtherTag = true;
      }
    }
  }

  #detach(key: string, flight: Flight): void {
    // New callers may no longer share this load, because it may have read an old entry. If its
    // loader has not started yet, it will load fresh data, which can still be cached.
    flight.joinedUntilMs = Number.NEGATIVE_INFINITY;
    if (flight.hasStarted) this.#outdate(key, flight);
  }

  #outdate(key: string, flight: Flight): void {
    flight.isOutdated = true;
    this.remove(key, flight);
    flight.onOutdated?.();
  }
}
