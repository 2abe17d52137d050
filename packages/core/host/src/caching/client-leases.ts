/**
 * A shard's leader grants leases to near caches here, and tells an invalidation when no lease
 * covers an older value any more. See docs/internals/caching.md#client-leases.
 */
import {
  Code,
  decodeLeaseRequest,
  encodeNearState,
  FeatureFormat,
  LEASE_MS,
  LEASE_TAGS_MAX,
  LEASE_WAIT_MS,
  type LeaseRequest,
  type LeaseWait,
  missedRead,
  NEAR_PREFIXES_MAX,
  NEAR_USED_KEYS_MAX,
  type NearState,
  type NearSync,
  type Origin,
  type ReadBatch,
  type ReadResponse,
  unlessMalformed,
} from '@cashe/codec';
import { Quotas } from '../access/quotas.js';
import type { ReplicaContext, StoreView } from '../context/replica-context.js';
import { olderThan } from '../context/version-gate.js';
import { type CacheReads, type Feed, isForeign, type Reader } from './cache-reads.js';
import { LeaseHolder } from './lease-holder.js';
import { LeaseMark, type MarkedShard } from './lease-mark.js';
import { LeaseWaits } from './lease-waits.js';

const LEASE_HOLDERS_MAX = 2_048;
const HOLDER_LENGTH_MAX = 128;
/** The leader keeps each holder's prefixes, which may have this many characters in total. */
const PREFIXES_LENGTH_MAX = 32_768;
/** A sync is held for this long. A lease must outlast two such periods, with their round trips. */
const HOLD_MS = 150;
/**
 * Each invalidation releases the syncs of all holders. Beyond this rate and burst they share
 * invalidations instead, so that many holders cannot use up the leader's time.
 */
const RELEASES_PER_MS = 6;
const RELEASES_MAX = 256;
/** After a hand-off of slots, leases resume this late, because the next one often follows. */
const HAND_OFF_PAUSE_MS = 1_000;
const NOT_LEADER = 'this node does not lead the shard';

export interface LeasingShard extends MarkedShard {
  readonly group: number;
  readonly term: number;
  readonly leads: boolean;
  readonly isSettled: boolean;
  readonly store: StoreView;
  readonly access: {
    authorizer(origin: Origin): Reader;
    checkOpen(origin: Origin): string | undefined;
  };
  barrier(deadlineMs: number, done: (code: Code, message: string) => void, origin: Origin): boolean;
}

interface LeasePorts extends Pick<ReplicaContext, 'members' | 'observer'> {
  readonly feed: Feed & { readonly tagEnd: number };
  readonly reads: Pick<CacheReads, 'changesFor' | 'head' | 'isSyncHeld'>;
  readonly log: Pick<ReplicaContext['log'], 'warn'>;
  nowMs(): number;
}

type Respond = (code: Code, message: string, state?: NearState) => void;

interface HeldSync {
  readonly sync: NearSync;
  readonly origin: Origin;
  readonly arrivedMs: number;
  /** Whether the sync has passed its read barrier. */
  isConfirmed: boolean;
  readonly respond: Respond;
}

export class ClientLeases {
  readonly #shard: LeasingShard;
  readonly #ports: LeasePorts;
  readonly #mark: LeaseMark;
  readonly #waits: LeaseWaits;
  readonly #quotas = new Quotas('leaseHolders', () => LEASE_HOLDERS_MAX);
  /** By principal and id. */
  readonly #holders = new Map<string, LeaseHolder>();
  /** Oldest first. */
  readonly #syncs = new Map<LeaseHolder, HeldSync>();
  /** The term that the following two times belong to, or 0. */
  #term = 0;
  /** When the leases of earlier leaders end, and when all leases do. */
  #inheritedMs = Number.POSITIVE_INFINITY;
  #endMs = Number.POSITIVE_INFINITY;
  /** An invalidation waits, or is about to, for the holders to reach this offset of the feed. */
  #neededOffset = 0;
  #releases = { left: RELEASES_MAX, atMs: 0 };
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(shard: LeasingShard, ports: LeasePorts) {
    this.#shard = shard;
    this.#ports = ports;
    this.#mark = new LeaseMark(shard);
    this.#waits = new LeaseWaits({
      feed: ports.feed,
      holders: () => this.#holders.values(),
      delayedBy: (holder) => {
        if (!holder.isReported) this.#warn('an invalidation waits for a slow lease holder', holder);
        holder.isReported = true;
      },
      ended: (ms) => ports.observer?.leaseWaited?.(shard.group, ms),
    });
  }

  get holderCount(): number {
    const nowMs = this.#ports.nowMs();
    return [...this.#holders.values()].filter(({ untilMs }) => nowMs < untilMs).length;
  }

  get hasSyncs(): boolean {
    return this.#syncs.size > 0;
  }

  get hasWaits(): boolean {
    return !this.#waits.isEmpty;
  }

  /** For a response: the applied index, if a lease may lack the changes up to it. */
  get leasedIndex(): number | undefined {
    const { store } = this.#shard;
    if (!store.hasLeaseMark) return undefined;
    return this.#isCurrent() && this.#ports.nowMs() >= this.#endMs ? undefined : store.appliedIndex;
  }

  /** Whether this leader has applied all earlier terms. Older leases began before it first had. */
  #isCurrent(): boolean {
    const { isSettled, leads, store, term } = this.#shard;
    if (!leads || !isSettled) return false;
    if (term === this.#term) return true;
    this.#term = term;
    this.#inheritedMs = this.#ports.nowMs() + (store.hasLeaseMark ? LEASE_WAIT_MS : 0);
    this.#endMs = this.#inheritedMs;
    return true;
  }

  /** Serves a read batch with `isLease`. */
  receive(batch: ReadBatch, origin: Origin, done: (response: ReadResponse) => void): void {
    const { transmission } = batch;
    const respond: Respond = (code, message, state) => {
      const results = state ? [{ ...missedRead, near: encodeNearState(state) }] : [];
      done({ kind: 'read', transmission, code, message, revision: 0, ageMs: 0, results });
    };
    const request = unlessMalformed(() => decodeLeaseRequest(batch.ops));
    const denial = this.#shard.access.checkOpen(origin);
    if (request === undefined || !isWithinLimits(request)) {
      respond(Code.INVALID_ARGUMENT, 'the lease request is malformed, or exceeds a limit');
    } else if (denial !== undefined) respond(Code.PERMISSION_DENIED, denial);
    else if (!this.#isCurrent()) respond(Code.NOT_LEADER, NOT_LEADER);
    else if (request.wait !== undefined) this.#wait(request.wait, origin, respond);
    else this.#renew(request, origin, respond);
  }

  /** This needs no barrier: whichever leader succeeds this one has the invalidation too. */
  #wait(request: LeaseWait, origin: Origin, respond: Respond): void {
    const done = (isComplete: boolean): void =>
      isComplete ? respond(Code.OK, '') : respond(Code.NOT_LEADER, NOT_LEADER);
    if (this.#shard.store.appliedIndex < request.index) {
      done(false);
      return;
    }
    const arrivedMs = this.#ports.nowMs();
    const end = this.#holders.size === 0 ? 0 : this.#ports.feed.follow().offset;
    if (!this.#waits.add({ request, origin, arrivedMs, end, done })) {
      respond(Code.BUSY, this.#waits.quotas.rejection);
      return;
    }
    this.#need(end);
    this.#waits.check(arrivedMs, this.#inheritedMs);
  }

  #renew({ holder: id, sequence, sync }: LeaseRequest, origin: Origin, respond: Respond): void {
    const head = sync && this.#ports.reads.head(origin);
    if (sync && head && isForeign(sync, head)) {
      respond(Code.OK, '', { ...head, hasGap: true });
      return;
    }
    const name = `${origin.principal} ${id}`;
    if (sync && !this.#holders.has(name) && this.#quotas.take(origin, 1)) {
      this.#holders.set(name, new LeaseHolder(id, origin));
    }
    const holder = this.#holders.get(name);
    if (holder === undefined && sync) respond(Code.RESOURCE_EXHAUSTED, this.#quotas.rejection);
    else if (holder === undefined) respond(Code.OK, '');
    else if (sequence <= holder.sequence) respond(Code.STALE, 'a later request has arrived');
    else {
      const arrivedMs = this.#ports.nowMs();
      holder.sequence = sequence;
      this.#take(holder)?.respond(Code.STALE, 'a later request has arrived');
      if (sync === undefined) {
        holder.release();
        respond(Code.OK, '');
      } else this.#hold(holder, { sync, origin, arrivedMs, isConfirmed: false, respond });
      this.#waits.check(arrivedMs, this.#inheritedMs);
    }
  }

  #hold(holder: LeaseHolder, held: HeldSync): void {
    const { arrivedMs, origin, sync } = held;
    holder.acknowledge(sync, this.#shard.access.authorizer(origin));
    this.#syncs.set(holder, held);
    const confirmed = (code: Code, message: string): void => {
      if (this.#syncs.get(holder) !== held) return;
      held.isConfirmed = code === Code.OK;
      if (held.isConfirmed) this.#serve(holder, held, this.#ports.nowMs());
      else this.#take(holder)?.respond(code, message);
    };
    if (!this.#shard.barrier(arrivedMs + LEASE_MS, confirmed, origin)) {
      confirmed(Code.BUSY, 'too many reads are waiting');
    }
  }

  #take(holder: LeaseHolder): HeldSync | undefined {
    const held = this.#syncs.get(holder);
    this.#syncs.delete(holder);
    return held;
  }

  /** Responds to the sync if it is time to. A lease is granted together with all changes so far. */
  #serve(holder: LeaseHolder, held: HeldSync, nowMs: number): void {
    const { arrivedMs, isConfirmed, origin, respond, sync } = held;
    if (!isConfirmed) return;
    const { members, reads } = this.#ports;
    const isPaused = nowMs < Math.max(this.#pausedUntilMs, holder.bannedUntilMs);
    const isRefused = isPaused || olderThan(members(), FeatureFormat.clientLeases) !== undefined;
    if (isRefused || nowMs >= arrivedMs + LEASE_MS) {
      this.#take(holder);
      respond(Code.RESOURCE_EXHAUSTED, 'the shard grants this client no lease now');
      return;
    }
    if (!this.#mark.use(nowMs) || !this.#isDue(holder, held, nowMs)) return;
    if (reads.isSyncHeld(sync)) return;
    this.#take(holder);
    const state = reads.changesFor(sync, origin);
    const hasLease = !state.hasGap && !state.hasMore;
    if (hasLease) holder.grant(arrivedMs, state.offset, nowMs);
    this.#endMs = Math.max(this.#endMs, holder.untilMs);
    respond(Code.OK, '', { ...state, hasLease });
  }

  #isDue(holder: LeaseHolder, { arrivedMs }: HeldSync, nowMs: number): boolean {
    const renewalMs = holder.untilMs - LEASE_WAIT_MS + 2 * HOLD_MS;
    if (nowMs >= Math.min(arrivedMs + HOLD_MS, renewalMs)) return true;
    if (this.#releases.left < 1) return false;
    if (!holder.isBehind(this.#ports.feed, this.#neededOffset)) return false;
    this.#releases.left -= 1;
    return true;
  }

  #need(offset: number): void {
    if (offset <= this.#neededOffset) return;
    this.#neededOffset = offset;
    this.#serveAll(this.#ports.nowMs());
  }

  #serveAll(nowMs: number): void {
    // A response may cause the next request at once, so this iterates over a copy.
    for (const [holder, held] of [...this.#syncs]) {
      if (this.#syncs.get(holder) === held) this.#serve(holder, held, nowMs);
    }
  }

  /**
   * Stops granting leases, because later invalidations of keys that leave the shard need not reach
   * it. Once all leases have ended, returns a function to call once the hand-off has an outcome.
   */
  beginHandOff(): (() => void) | undefined {
    const pause = (): void => {
      this.#pausedUntilMs = this.#ports.nowMs() + HAND_OFF_PAUSE_MS;
    };
    pause();
    if (this.leasedIndex !== undefined) return undefined;
    this.#pausedUntilMs = Number.POSITIVE_INFINITY;
    return pause;
  }

  /** Called after entries are applied. Holders learn of a tag before a wait for them arrives. */
  applied(): void {
    if (this.#isCurrent() && this.hasSyncs) this.#need(this.#ports.feed.tagEnd);
  }

  tick(nowMs: number): void {
    if (!this.#isCurrent()) return;
    if (this.#shard.store.hasLeaseMark) this.#mark.clearIfUnused(nowMs, this.#endMs);
    this.#waits.check(nowMs, this.#inheritedMs);
    if (this.#holders.size === 0) return;
    const { atMs, left } = this.#releases;
    const earned = (nowMs - atMs) * RELEASES_PER_MS;
    this.#releases = { left: Math.min(RELEASES_MAX, left + earned), atMs: nowMs };
    this.#serveAll(nowMs);
    for (const [name, holder] of this.#holders) {
      if (holder.checkDelay(nowMs)) this.#warn('a slow client gets no lease for a while', holder);
      if (!holder.isForgettable(nowMs) || this.#syncs.has(holder)) continue;
      this.#holders.delete(name);
      this.#quotas.give(holder.origin, 1);
    }
  }

  #warn(message: string, { id, origin: { address, principal } }: LeaseHolder): void {
    this.#ports.log.warn(message, { group: this.#shard.group, client: id, principal, address });
  }

  /** Forgets the holders, whose leases then count as those of an earlier leader. */
  abandon(): void {
    this.#term = 0;
    const syncs = [...this.#syncs.values()];
    this.#syncs.clear();
    for (const { origin } of this.#holders.values()) this.#quotas.give(origin, 1);
    this.#holders.clear();
    this.#waits.abandon();
    for (const { respond } of syncs) respond(Code.NOT_LEADER, NOT_LEADER);
  }
}

function isWithinLimits({ holder, sync, wait }: LeaseRequest): boolean {
  const { prefixes = [], usedKeys = [] } = sync ?? {};
  if (prefixes.length > NEAR_PREFIXES_MAX || usedKeys.length > NEAR_USED_KEYS_MAX) return false;
  if (prefixes.join('').length > PREFIXES_LENGTH_MAX) return false;
  return holder.length <= HOLDER_LENGTH_MAX && (wait?.tags.length ?? 0) <= LEASE_TAGS_MAX;
}
