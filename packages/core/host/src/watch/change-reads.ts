/**
 * Serves watch queries on a replica: long polls for a range's changes after a position. Queries are
 * stateless, so a watch can move to another replica, and each response is checked against the
 * current permissions. A replica that has lost contact with its leader rejects queries, because an
 * empty response would wrongly mean "nothing changed".
 */
import {
  type ChangePosition,
  type ChangesQuery,
  Code,
  Consistency,
  type DecodedOp,
  decodeChangesQuery,
  encodeWatchPart,
  type GapReason,
  type KeySpan,
  missedRead,
  type Origin,
  type ReadResult,
  unlessMalformed,
} from '@cashe/codec';
import type { SlotState } from '@cashe/store';
import type { AccessGuard } from '../access/access-guard.js';
import {
  type ChangeFeed,
  type FeedRange,
  FIRST_POSITION,
  isBefore,
} from '../context/change-feed.js';
import type { ReplicaContext, ReplicaView, StoreView } from '../context/replica-context.js';
import { type BarrierDone, type QueuedRead, rejectedRead } from '../reads/reads.js';
import { ChangeHistory } from './change-history.js';
import { KEPT_MS, WatchRegistrations } from './watch-registrations.js';

export interface WatchCallbacks {
  /** The key ranges being watched on this node's replica of `group`, with their recent changes. */
  watchedIn(group: number): readonly ChangeFeed[];
}

type Context = WatchCallbacks &
  Pick<ReplicaContext, 'clock' | 'config' | 'pauses' | 'transport' | 'wake'>;

/** The part of Replica that this module uses. */
interface WatchedReplica extends ReplicaView<'announceCommit', 'watchChanges'> {
  readonly access: Pick<AccessGuard, 'checkOps'>;
  barrier(deadlineMs: number, done: BarrierDone, origin?: Origin): boolean;
  readonly readQuotaMessage: string;
}

interface Waiting {
  readonly read: QueuedRead;
  readonly after: ChangePosition;
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** Size limit of the changes in one response. A single larger change is sent alone. */
const PART_BYTES_MAX: number = 256 * 1024;
/** The greatest staleness at which a replica still serves watches. */
const AGE_MS_MAX = 2_000;
/** How long a query waits for a lagging replica to reach the watch's position. */
const BEHIND_MS_MAX = 500;
const WAIT_MS_MAX = 30_000;
const GONE = 'the watched replica is no longer running on this node';
/** Interval between checks of the waiting queries. */
const CHECK_TICKS = 10;

export class ChangeReads {
  readonly #replica: WatchedReplica;
  readonly #context: Context;
  readonly #history: ChangeHistory;
  readonly #registrations: WatchRegistrations;
  readonly #waiting = new Map<ChangeFeed, Set<Waiting>>();
  /** When the replica would be too stale even without pauses, on the unpaused clock. */
  #staleAtMs = Number.NEGATIVE_INFINITY;
  /** The state machine whose changes are being recorded. Undefined if nothing is watched. */
  #followed: StoreView<'watchChanges'> | undefined;
  #ticks = 0;
  #isOver = false;
  #slots: SlotState;

  /** `history` holds the changes rebuilt from the log at startup. */
  constructor(replica: WatchedReplica, context: Context, history?: ChangeHistory) {
    this.#replica = replica;
    this.#context = context;
    this.#history = history ?? new ChangeHistory(context.config.changeBytesMax);
    this.#history.recalled(context.clock.nowMs());
    this.#registrations = new WatchRegistrations(replica, context.transport);
    this.#slots = replica.store.slots.state;
    this.#history.followKeyGroups(replica.store.slots, replica.group);
    this.#history.restartIncomplete(this.#head());
    this.#follow();
  }

  /**
   * The bytes that the change history and the waiting queries count against the watch memory quota.
   */
  get bytes(): number {
    return this.#history.bytes;
  }

  get watched(): readonly ChangeFeed[] {
    return this.#history.watchedFeeds;
  }

  /** Whether a watch on any replica covers the key, or without one, whether there is a watch. */
  awaitsExpiry(key: KeySpan | undefined): boolean {
    return key === undefined ? !this.#history.isEmpty : this.#history.wants(key) !== 'nothing';
  }

  /** Handles a read batch that contains `changes` ops. */
  read(read: QueuedRead): void {
    const queries = read.ops.map(queryOf);
    const [query] = queries;
    if (queries.length > 1 || query?.keep === true) this.#register(read, queries);
    else if (query === undefined) this.#respond(read, [read.ops[0] ? notAQuery : rejected]);
    else this.#handleQuery(read, query);
  }

  #handleQuery(read: QueuedRead, query: ChangesQuery): void {
    const denied = this.#denialOf(read);
    if (denied !== undefined) {
      this.#respond(read, [denied]);
      return;
    }
    const feed = this.#feedOf(read, read.ops[0]!, query);
    if (feed === undefined || !this.#history.admit(read.origin)) {
      read.done(rejectedRead(read.batch, Code.RESOURCE_EXHAUSTED, this.#history.rejection));
      return;
    }
    this.#follow();
    feed.readAtMs = this.#context.clock.nowMs();
    if (query.after !== undefined) {
      this.#registrations.polled(feed, feed.readAtMs);
      this.#readAfter(read, feed, query.after, query.waitMs);
      return;
    }
    this.#registrations.share(feed, feed.readAtMs, () => this.#respondWithHead(read));
  }

  /** Called after entries are applied. Responds to the queries that have new changes. */
  applied(): void {
    if (this.#slots !== this.#replica.store.slots.state) this.#slotsMoved();
    this.#history.followKeyGroups(this.#replica.store.slots, this.#replica.group);
    if (this.#history.hasIncomplete) this.#history.restartIncomplete(this.#head());
    const nowMs = this.#context.clock.nowMs();
    for (const feed of this.#history.takeChanged()) {
      // A watch on a follower would otherwise wait for the next heartbeat.
      if (feed.keptAtMs + KEPT_MS > nowMs) this.#replica.raft.announceCommit();
      for (const one of this.#waiting.get(feed) ?? []) {
        const hasResponse = feed.has(one.after) || feed.gapAfter(one.after) !== undefined;
        if (hasResponse) this.#respondWithChanges(feed, one);
      }
    }
    this.#follow();
  }

  tick(ticks: number): void {
    this.#ticks += ticks;
    if (this.#history.isEmpty || this.#ticks % CHECK_TICKS >= ticks) return;
    this.#noteAge();
    const nowMs = this.#context.clock.nowMs();
    // After a membership change, end the waiting polls early so that watchers advance to the
    // current position. A new replica has no history from before it joined, so resuming there from
    // an older position would report a gap.
    const isReconfigured = this.#registrations.noteConfiguration(nowMs);
    for (const [feed, all] of this.#waiting) {
      // Iterate over a copy, because a local watcher sends its next query from within the response
      // callback.
      for (const one of [...all]) this.#checkWaiting(feed, one, nowMs, isReconfigured);
      if (all.size === 0) this.#waiting.delete(feed);
    }
    this.#registrations.tick(this.#history.feeds, nowMs);
    this.#history.sweep(nowMs);
    this.#follow();
  }

  /**
   * Resends the ranges that are watched here to the other replicas. A peer that has just restarted
   * has forgotten them. It records the changes of all keys meanwhile, but under load only briefly.
   */
  remind(): void {
    this.#registrations.tick(this.#history.feeds, this.#context.clock.nowMs(), 0);
  }

  /**
   * Called after a snapshot replaced the state machine. Discards the change history, because this
   * replica never saw the changes that the snapshot skipped.
   */
  restart(): void {
    this.#history.restart(this.#recordedFrom());
    this.#follow();
    this.applied();
  }

  /**
   * Called when the group's slots have changed. A group that imports slots starts recording the
   * ranges watched in the source group, before it serves those slots.
   */
  #slotsMoved(): void {
    const source = (this.#replica.store.slots.state.taking ?? this.#slots.taking)?.group;
    this.#slots = this.#replica.store.slots.state;
    if (source === undefined) return;
    for (const feed of this.#context.watchedIn(source)) {
      this.#history.inherit(feed, this.#recordedFrom(feed.range));
    }
    if (this.#slots.reshard === undefined) return;
    for (const feed of this.#history.feeds) feed.extendBack(this.#recordedFrom(feed.range));
  }

  /**
   * The position from which a feed created now misses no change. If the shard owns none of the
   * range's slots, that is when it last lost one, or for a new shard the very beginning.
   */
  #recordedFrom(range?: FeedRange): ChangePosition {
    const { group, store } = this.#replica;
    const { map, reshard } = store.slots.state;
    const isEmpty = group > 0 && store.slots.count === 0;
    if (reshard === undefined) return isEmpty ? FIRST_POSITION : this.#head();
    const isAbsent =
      isEmpty ||
      (range?.isKey === true && map[store.slots.keys.groups.slotOfText(range.prefix)] !== group);
    return isAbsent ? { revision: reshard.revision + 1, ordinal: 0 } : this.#head();
  }

  /** Fails all waiting queries, because the replica is stopping. */
  end(): void {
    this.#isOver = true;
    for (const all of this.#waiting.values()) {
      for (const one of all) this.#reject(one.read, Code.NOT_LEADER, GONE);
    }
    this.#waiting.clear();
  }

  /**
   * Registers ranges that are watched on other replicas, so that this one records their changes
   * too.
   */
  #register(read: QueuedRead, queries: readonly (ChangesQuery | undefined)[]): void {
    const nowMs = this.#context.clock.nowMs();
    const { ops } = this.#replica.access.checkOps(read.origin, 'read', read);
    const results = queries.map((query, at) => {
      const op = ops[at];
      if (query?.keep !== true) return notAQuery;
      if (op === undefined) return rejected;
      const feed = this.#feedOf(read, op, query);
      if (feed !== undefined) feed.keptAtMs = nowMs;
      return feed === undefined ? rejected : done;
    });
    // The other replica's watch may already wait for a change that has been committed.
    this.#context.wake();
    this.#replica.raft.announceCommit();
    this.#follow();
    this.#respond(read, results);
  }

  /**
   * Leader only: responds with the group's position after a read barrier. The range is already
   * registered on a majority, so the next leader can continue the watch from that position.
   */
  #respondWithHead(read: QueuedRead): void {
    if (this.#isOver) {
      this.#reject(read, Code.NOT_LEADER, GONE);
      return;
    }
    const confirmed: BarrierDone = (code, message) => {
      if (code !== Code.OK) {
        this.#reject(read, code, message);
        return;
      }
      this.#history.leave(read.origin);
      this.#respond(read, [this.#partAt(this.#head())]);
    };
    if (this.#replica.barrier(read.deadlineMs, confirmed, read.origin)) return;
    this.#reject(read, Code.BUSY, this.#replica.readQuotaMessage);
  }

  #readAfter(read: QueuedRead, feed: ChangeFeed, after: ChangePosition, waitMs = 0): void {
    const nowMs = this.#context.clock.nowMs();
    const untilMs = Math.min(nowMs + Math.min(waitMs, WAIT_MS_MAX), read.deadlineMs);
    const waiting = { read, after, sinceMs: nowMs, untilMs };
    const all = this.#waiting.get(feed) ?? new Set();
    this.#waiting.set(feed, all);
    all.add(waiting);
    if (feed.has(after) || feed.gapAfter(after) !== undefined)
      this.#respondWithChanges(feed, waiting);
    else this.#checkWaiting(feed, waiting, nowMs);
  }

  #noteAge(): void {
    const leftMs = AGE_MS_MAX - (this.#replica.ageMs() ?? Infinity);
    this.#staleAtMs = Math.max(this.#staleAtMs, this.#context.pauses.unpausedClockMs() + leftMs);
  }

  /** Ends a long poll that has timed out, or that this replica is too stale to serve. */
  #checkWaiting(feed: ChangeFeed, waiting: Waiting, nowMs: number, endsEarly = false): void {
    const { after, read, sinceMs, untilMs } = waiting;
    const isBehind = isBefore(this.#head(), after);
    if (!this.#isCurrent()) {
      // While a pause explains the staleness, the poll gets neither a response nor an error.
      if (this.#context.pauses.unpausedClockMs() < this.#staleAtMs) return;
      this.#leave(feed, waiting);
      this.#reject(read, Code.UNAVAILABLE, 'this node has lost contact with the shard leader');
    } else if (isBehind && nowMs >= Math.min(untilMs, sinceMs + BEHIND_MS_MAX)) {
      this.#leave(feed, waiting);
      this.#reject(read, Code.RETRY, 'this node has not caught up to the watch position yet');
    } else if (nowMs >= untilMs || (endsEarly && !isBehind)) {
      this.#respondWithChanges(feed, waiting);
    }
  }

  #respondWithChanges(feed: ChangeFeed, waiting: Waiting): void {
    this.#leave(feed, waiting);
    const { after, read } = waiting;
    const denied = this.#denialOf(read);
    const gap = feed.gapAfter(after);
    const isLastResort = read.batch.consistency !== Consistency.STALE;
    if (denied === undefined && gap === 'compacted' && isLastResort) {
      this.#respondFromPeers(feed, waiting);
      return;
    }
    this.#history.leave(read.origin);
    if (denied !== undefined) {
      this.#respond(read, [denied]);
    } else if (gap !== undefined || !feed.has(after)) {
      this.#respond(read, [this.#partAt(this.#head(), gap)]);
    } else {
      const { group } = this.#replica;
      const options = { group, head: this.#head(), bytesMax: PART_BYTES_MAX };
      this.#respond(read, [{ ...done, value: feed.partAfter(after, options) }]);
    }
  }

  /**
   * Fetches the changes from another replica, because a leader that joined the group recently lacks
   * history that older replicas still have. Reports a gap if none has them.
   */
  #respondFromPeers({ range }: ChangeFeed, { after, read }: Waiting): void {
    this.#registrations.fetch(range, after, read.origin.principal, (part) => {
      this.#history.leave(read.origin);
      const result = part ? { ...done, value: part } : this.#partAt(this.#head(), 'compacted');
      this.#respond(read, [result]);
    });
  }

  /** Checks the query against the current access policy. */
  #denialOf(read: QueuedRead): ReadResult | undefined {
    const [denied] = this.#replica.access.checkOps(read.origin, 'read', read).rejections;
    return denied && { ...rejected, code: denied.code, message: denied.message };
  }

  #leave(feed: ChangeFeed, waiting: Waiting): void {
    this.#waiting.get(feed)?.delete(waiting);
  }

  #isCurrent(): boolean {
    return (this.#replica.ageMs() ?? Infinity) <= AGE_MS_MAX;
  }

  #feedOf(read: QueuedRead, { key }: DecodedOp, query: ChangesQuery): ChangeFeed | undefined {
    const { end, isKey, previousValues = false, start } = query;
    const range = { prefix: key, isKey, start, end, previousValues };
    return this.#history.feedOf(range, read.origin, this.#recordedFrom(range));
  }

  /** The position after all applied changes. All changes of a revision are in one entry. */
  #head(): ChangePosition {
    return { revision: this.#replica.store.stats().revision + 1, ordinal: 0 };
  }

  #partAt(position: ChangePosition, reason?: GapReason): ReadResult {
    const { group } = this.#replica;
    const gap = reason && { group, reason };
    const positions = [{ group, ...position }];
    return { ...done, value: encodeWatchPart({ changes: [], positions, gap }) };
  }

  /** Subscribes to the state machine's changes only while something is watched. */
  #follow(): void {
    const followed = this.#history.isEmpty ? undefined : this.#replica.store;
    if (followed === this.#followed) return;
    this.#followed?.watchChanges(undefined);
    this.#followed = followed;
    followed?.watchChanges(this.#history);
  }

  #reject(read: QueuedRead, code: Code, message: string): void {
    this.#history.leave(read.origin);
    read.done(rejectedRead(read.batch, code, message));
  }

  #respond({ batch, done: onResponse, rejections }: QueuedRead, results: ReadResult[]): void {
    for (const { code, index, message } of rejections)
      results[index] = { ...rejected, code, message };
    const { transmission } = batch;
    const { revision, slots } = this.#replica.store;
    // `version` is otherwise unused here. It tells the watch which split or merge it must know of.
    const version = slots.state.reshard?.id;
    if (version !== undefined && results[0]?.found) results[0] = { ...results[0], version };
    const common = { code: Code.OK, message: '', revision, ageMs: 0 };
    onResponse({ kind: 'read', transmission, ...common, results });
  }
}

function queryOf(op: DecodedOp | undefined): ChangesQuery | undefined {
  if (op?.kind !== 'changes') return undefined;
  return unlessMalformed(() => decodeChangesQuery(op.value));
}

const done: ReadResult = Object.freeze({ ...missedRead, found: true });
const rejected: ReadResult = Object.freeze({
  ...missedRead,
  code: Code.RESOURCE_EXHAUSTED,
  message: 'the memory quota for watch history is exhausted',
});
const notAQuery: ReadResult = Object.freeze({
  ...rejected,
  code: Code.INVALID_ARGUMENT,
  message: 'a changes op must have a valid query and be the only op in its batch',
});
