/** The invalidations and clears that wait at a shard's leader for the holders of leases. */
import { LEASE_WAIT_MS, type LeaseWait, type Origin } from '@cashe/codec';
import { Quotas } from '../access/quotas.js';
import type { Feed } from './cache-reads.js';
import type { LeaseHolder } from './lease-holder.js';

/** Beyond this limit, an invalidation waits for a whole lease. */
const LEASE_WAITS_MAX = 4_096;

interface WaitPorts {
  readonly feed: Feed;
  holders(): Iterator<LeaseHolder, undefined>;
  /** Called while a wait depends on a holder that is late. */
  delayedBy(holder: LeaseHolder): void;
  ended(waitedMs: number): void;
}

interface Waiting {
  readonly request: LeaseWait;
  readonly origin: Origin;
  readonly arrivedMs: number;
  /**
   * The end of the feed at the wait's arrival. The invalidation may have added nothing to the feed,
   * because an earlier change had removed the key, which a holder may still have.
   */
  readonly end: number;
  /** The holder that the wait depends on, and those that it has yet to examine. */
  holder: LeaseHolder | undefined;
  readonly rest: Iterator<LeaseHolder, undefined>;
  /** Whether the holders with an epoch may read one of the tags. */
  readonly readers: Map<string, boolean>;
  done(isComplete: boolean): void;
}

export class LeaseWaits {
  readonly quotas: Quotas = new Quotas('leaseWaits', () => LEASE_WAITS_MAX);
  readonly #ports: WaitPorts;
  readonly #waiting = new Set<Waiting>();

  constructor(ports: WaitPorts) {
    this.#ports = ports;
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** Returns false if the client is over quota. */
  add(given: Pick<Waiting, 'arrivedMs' | 'done' | 'end' | 'origin' | 'request'>): boolean {
    if (!this.quotas.take(given.origin, 1)) return false;
    const rest = this.#ports.holders();
    this.#waiting.add({ ...given, holder: rest.next().value, rest, readers: new Map() });
    return true;
  }

  /** Ends the waits that are over. The leases of earlier leaders may last until `inheritedMs`. */
  check(nowMs: number, inheritedMs: number): void {
    if (nowMs < inheritedMs) return;
    for (const waiting of this.#waiting) {
      while (waiting.holder !== undefined && !this.#dependsOn(waiting, waiting.holder, nowMs)) {
        waiting.holder = waiting.rest.next().value;
      }
      if (waiting.holder?.isLate(nowMs)) this.#ports.delayedBy(waiting.holder);
      // Any lease that outlasts this limit was granted with the invalidation among its changes.
      if (waiting.holder !== undefined && nowMs < waiting.arrivedMs + LEASE_WAIT_MS) continue;
      this.#ports.ended(nowMs - waiting.arrivedMs);
      this.#end(waiting, true);
    }
  }

  #dependsOn({ end, readers, request }: Waiting, holder: LeaseHolder, nowMs: number): boolean {
    if (nowMs >= holder.untilMs || !holder.isBehind(this.#ports.feed, end)) return false;
    if (request.tags.length === 0) return holder.follows(request, this.#ports.feed, end);
    const mayRead = readers.get(holder.epoch) ?? holder.mayReadAny(request.tags);
    readers.set(holder.epoch, mayRead);
    return mayRead;
  }

  abandon(): void {
    for (const waiting of this.#waiting) this.#end(waiting, false);
  }

  #end(waiting: Waiting, isComplete: boolean): void {
    this.#waiting.delete(waiting);
    this.quotas.give(waiting.origin, 1);
    waiting.done(isComplete);
  }
}
