/**
 * What watches ask a replica (R23): the changes of a range since a position, at once or as soon as
 * there are some. Each question stands for itself, so that a watch may ask another replica next,
 * and what it is told holds by the permissions of that moment. Only a replica in touch with its
 * group answers: silence would be taken for "nothing changed".
 */
import {
  type ChangePosition,
  type ChangesQuery,
  Code,
  CodecError,
  Consistency,
  type DecodedOp,
  decodeChangesQuery,
  encodeWatchPart,
  type GapReason,
  type Origin,
  type ReadResult,
} from '@cashe/codec';
import type { SlotState, StateMachine } from '@cashe/store';
import type { AccessGuard } from '../access/access-guard.js';
import type { ReplicaContext, ReplicaView } from '../replica/replica-context.js';
import { type BarrierDone, type QueuedRead, rejectedRead } from '../requests/reads.js';
import { type ChangeFeed, FIRST_POSITION, isBefore } from './change-feed.js';
import { ChangeHistory } from './change-history.js';
import { KEPT_MS, WatchRegistrations } from './watch-registrations.js';

/** The replica, as far as watches go. */
interface WatchedReplica extends ReplicaView {
  readonly access: Pick<AccessGuard, 'checkOps'>;
  ageMs(): number | undefined;
  barrier(deadlineMs: number, done: BarrierDone, origin?: Origin): boolean;
  readonly readRefusal: string;
}

interface Waiting {
  readonly read: QueuedRead;
  readonly after: ChangePosition;
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** Bytes of changes in one answer; one that is larger comes alone. */
const PART_BYTES_MAX: number = 256 * 1024;
/** Since when a replica that is asked has held all that is committed, at most. */
const AGE_MS_MAX = 2_000;
/** How long a replica may take to get to where a watch stands. */
const BEHIND_MS_MAX = 500;
const WAIT_MS_MAX = 30_000;
/** Then heartbeats have told it. */
const NEWS_MS_MAX = 100;
const GONE = 'the replica that was watched is gone from this node';
/** Between two looks at those who wait. */
const LOOK_TICKS = 10;

export class ChangeReads {
  readonly #replica: WatchedReplica;
  readonly #context: ReplicaContext;
  readonly #history: ChangeHistory;
  readonly #keepers: WatchRegistrations;
  readonly #waiting = new Map<ChangeFeed, Set<Waiting>>();
  /** The state machine that tells of its changes; undefined: nobody watches. */
  #followed: StateMachine | undefined;
  #ticks = 0;
  #isOver = false;
  /** Watched keys have changed, and the others do not know yet that it is committed. */
  #hasNews = false;
  #isSpreading = false;
  #slots: SlotState;

  /** `history`: what the replica recalled when it started. */
  constructor(replica: WatchedReplica, context: ReplicaContext, history?: ChangeHistory) {
    this.#replica = replica;
    this.#context = context;
    this.#history = history ?? new ChangeHistory(context.config.changeBytesMax);
    this.#history.recalled(context.clock.nowMs());
    this.#keepers = new WatchRegistrations(replica, context.transport);
    this.#slots = replica.store.slots.state;
    this.#history.restartIncomplete(this.#head());
    this.#follow();
  }

  /** What is remembered here, and who waits for more. */
  get bytes(): number {
    return this.#history.bytes;
  }

  get watched(): readonly ChangeFeed[] {
    return this.#history.watchedFeeds;
  }

  /** A batch that has ops of this kind. */
  read(read: QueuedRead): void {
    const queries = read.ops.map(queryOf);
    const [query] = queries;
    if (queries.length > 1 || query?.keep === true) this.#keep(read, queries);
    else if (query === undefined) this.#answer(read, [read.ops[0] ? notAQuery : refused]);
    else this.#question(read, query);
  }

  #question(read: QueuedRead, query: ChangesQuery): void {
    const denied = this.#denialOf(read);
    if (denied !== undefined) {
      this.#answer(read, [denied]);
      return;
    }
    const feed = this.#feedOf(read, read.ops[0]!, query);
    if (feed === undefined || !this.#history.admit(read.origin)) {
      read.done(rejectedRead(read.batch, Code.RESOURCE_EXHAUSTED, this.#history.refusal));
      return;
    }
    this.#follow();
    feed.readAtMs = this.#context.clock.nowMs();
    if (query.after !== undefined) this.#readAfter(read, feed, query.after, query.waitMs);
    else this.#keepers.share(feed, feed.readAtMs, () => this.#tellHead(read));
  }

  /** Entries were applied. */
  applied(): void {
    if (this.#slots !== this.#replica.store.slots.state) this.#slotsMoved();
    if (this.#history.hasIncomplete) this.#history.restartIncomplete(this.#head());
    const nowMs = this.#context.clock.nowMs();
    for (const feed of this.#history.takeChanged()) {
      this.#hasNews ||= Math.max(feed.readAtMs, feed.keptAtMs) + KEPT_MS > nowMs;
      for (const one of this.#waiting.get(feed) ?? []) {
        const isTold = feed.has(one.after) || feed.gapAfter(one.after) !== undefined;
        if (isTold) this.#tell(feed, one);
      }
    }
    this.#follow();
    this.#spreadNews();
  }

  /**
   * Others hear with the leader's next message what is committed: when somebody may watch there, a
   * read of nothing lets that come at once, and not with the next heartbeat.
   */
  #spreadNews(): void {
    if (!this.#hasNews || this.#isSpreading) return;
    this.#hasNews = false;
    if (!this.#replica.leads) return;
    const deadlineMs = this.#context.clock.nowMs() + NEWS_MS_MAX;
    this.#isSpreading = this.#replica.barrier(deadlineMs, () => {
      this.#isSpreading = false;
      this.#spreadNews();
    });
  }

  tick(): void {
    this.#ticks += 1;
    if (this.#history.isEmpty || this.#ticks % LOOK_TICKS !== 0) return;
    const nowMs = this.#context.clock.nowMs();
    // A new replica has no changes from before it joined: watchers get the current position now,
    // while the replicas that can vouch for the time before are still there.
    const isReconfigured = this.#keepers.noteConfiguration(nowMs);
    for (const [feed, all] of this.#waiting) {
      // A copy, because a local watcher sends its next query from within the response.
      for (const one of [...all]) this.#look(feed, one, nowMs, isReconfigured);
      if (all.size === 0) this.#waiting.delete(feed);
    }
    this.#keepers.tick(this.#history.feeds, nowMs);
    this.#history.sweep(nowMs);
    this.#follow();
  }

  /** A peer may have just started, and under load it does not recall everything for long. */
  remind(): void {
    this.#keepers.tick(this.#history.feeds, this.#context.clock.nowMs(), 0);
  }

  /** The state machine is another one: what changed in between nobody knows here. */
  restart(): void {
    this.#history.restart(this.#recordedFrom());
    this.#follow();
    this.applied();
  }

  /** A group that imports slots records what their source records, before it serves them. */
  #slotsMoved(): void {
    const source = (this.#replica.store.slots.state.taking ?? this.#slots.taking)?.group;
    this.#slots = this.#replica.store.slots.state;
    if (source === undefined) return;
    const from = this.#recordedFrom();
    for (const feed of this.#context.watchedIn(source)) this.#history.inherit(feed, from);
  }

  /** From where a feed that starts now is complete. A shard without slots has had no changes. */
  #recordedFrom(): ChangePosition {
    const { group, store } = this.#replica;
    return group > 0 && !store.slots.state.map.includes(group) ? FIRST_POSITION : this.#head();
  }

  /** The replica ends. */
  end(): void {
    this.#isOver = true;
    for (const all of this.#waiting.values()) {
      for (const one of all) this.#refuse(one.read, Code.NOT_LEADER, GONE);
    }
    this.#waiting.clear();
  }

  /** Remembers changes of ranges for watches that ask elsewhere. */
  #keep(read: QueuedRead, queries: readonly (ChangesQuery | undefined)[]): void {
    const nowMs = this.#context.clock.nowMs();
    const { ops } = this.#replica.access.checkOps(read.origin, 'read', read);
    const results = queries.map((query, at) => {
      const op = ops[at];
      if (query?.keep !== true) return notAQuery;
      if (op === undefined) return refused;
      const feed = this.#feedOf(read, op, query);
      if (feed !== undefined) feed.keptAtMs = nowMs;
      return feed === undefined ? refused : done;
    });
    this.#follow();
    this.#answer(read, results);
  }

  /**
   * Where the group stands once everything committed before now is applied; leader only. From there
   * on a majority remembers what changes, since it was told before: whoever leads next can go on.
   */
  #tellHead(read: QueuedRead): void {
    if (this.#isOver) {
      this.#refuse(read, Code.NOT_LEADER, GONE);
      return;
    }
    const confirmed: BarrierDone = (code, message) => {
      if (code !== Code.OK) {
        this.#refuse(read, code, message);
        return;
      }
      this.#history.leave(read.origin);
      this.#answer(read, [this.#partAt(this.#head())]);
    };
    if (this.#replica.barrier(read.deadlineMs, confirmed, read.origin)) return;
    this.#refuse(read, Code.BUSY, this.#replica.readRefusal);
  }

  #readAfter(read: QueuedRead, feed: ChangeFeed, after: ChangePosition, waitMs = 0): void {
    const nowMs = this.#context.clock.nowMs();
    const untilMs = Math.min(nowMs + Math.min(waitMs, WAIT_MS_MAX), read.deadlineMs);
    const waiting = { read, after, sinceMs: nowMs, untilMs };
    const all = this.#waiting.get(feed) ?? new Set();
    this.#waiting.set(feed, all);
    all.add(waiting);
    if (feed.has(after) || feed.gapAfter(after) !== undefined) this.#tell(feed, waiting);
    else this.#look(feed, waiting, nowMs);
  }

  /** Ends a wait that is over, or in which nothing can be said of what is waited for. */
  #look(feed: ChangeFeed, waiting: Waiting, nowMs: number, endsEarly = false): void {
    const { after, read, sinceMs, untilMs } = waiting;
    const isBehind = isBefore(this.#head(), after);
    if (!this.#isInTouch()) {
      this.#leave(feed, waiting);
      this.#refuse(read, Code.UNAVAILABLE, 'this node is out of touch with the group');
    } else if (isBehind && nowMs >= Math.min(untilMs, sinceMs + BEHIND_MS_MAX)) {
      this.#leave(feed, waiting);
      this.#refuse(read, Code.RETRY, 'this node has yet to apply what the watch has seen');
    } else if (nowMs >= untilMs || (endsEarly && !isBehind)) {
      this.#tell(feed, waiting);
    }
  }

  #tell(feed: ChangeFeed, waiting: Waiting): void {
    this.#leave(feed, waiting);
    const { after, read } = waiting;
    const denied = this.#denialOf(read);
    const gap = feed.gapAfter(after);
    const isLastResort = read.batch.consistency !== Consistency.STALE;
    if (denied === undefined && gap === 'compacted' && isLastResort) {
      this.#tellFromPeers(feed, waiting);
      return;
    }
    this.#history.leave(read.origin);
    if (denied !== undefined) {
      this.#answer(read, [denied]);
    } else if (gap !== undefined || !feed.has(after)) {
      this.#answer(read, [this.#partAt(this.#head(), gap)]);
    } else {
      const { group } = this.#replica;
      const options = { group, head: this.#head(), bytesMax: PART_BYTES_MAX };
      this.#answer(read, [{ ...done, value: feed.partAfter(after, options) }]);
    }
  }

  /** A leader that joined the group recently lacks changes that older replicas still have. */
  #tellFromPeers({ range }: ChangeFeed, { after, read }: Waiting): void {
    this.#keepers.fetch(range, after, read.origin.principal, (part) => {
      this.#history.leave(read.origin);
      const result = part ? { ...done, value: part } : this.#partAt(this.#head(), 'compacted');
      this.#answer(read, [result]);
    });
  }

  /** By the permissions applied now. */
  #denialOf(read: QueuedRead): ReadResult | undefined {
    const [denied] = this.#replica.access.checkOps(read.origin, 'read', read).verdicts;
    return denied && { ...refused, code: denied.code, message: denied.message };
  }

  #leave(feed: ChangeFeed, waiting: Waiting): void {
    this.#waiting.get(feed)?.delete(waiting);
  }

  #isInTouch(): boolean {
    return (this.#replica.ageMs() ?? Infinity) <= AGE_MS_MAX;
  }

  #feedOf(read: QueuedRead, { key }: DecodedOp, query: ChangesQuery): ChangeFeed | undefined {
    const { end, isKey, previousValues = false, start } = query;
    const range = { prefix: key, isKey, start, end, previousValues };
    return this.#history.feedOf(range, read.origin, this.#recordedFrom());
  }

  /** Behind all that is applied: a revision has all its changes in one entry. */
  #head(): ChangePosition {
    return { revision: this.#replica.store.stats().revision + 1, ordinal: 0 };
  }

  #partAt(position: ChangePosition, reason?: GapReason): ReadResult {
    const { group } = this.#replica;
    const gap = reason && { group, reason };
    const positions = [{ group, ...position }];
    return { ...done, value: encodeWatchPart({ changes: [], positions, gap }) };
  }

  /** While nobody watches, nothing is to be told of what changes. */
  #follow(): void {
    const followed = this.#history.isEmpty ? undefined : this.#replica.store;
    if (followed === this.#followed) return;
    this.#followed?.watchChanges(undefined);
    this.#followed = followed;
    followed?.watchChanges(this.#history);
  }

  #refuse(read: QueuedRead, code: Code, message: string): void {
    this.#history.leave(read.origin);
    read.done(rejectedRead(read.batch, code, message));
  }

  #answer({ batch, done: answered, verdicts }: QueuedRead, results: ReadResult[]): void {
    for (const { code, index, message } of verdicts) results[index] = { ...refused, code, message };
    const { transmission } = batch;
    const { revision } = this.#replica.store.stats();
    const common = { code: Code.OK, message: '', revision, ageMs: 0 };
    answered({ kind: 'read', transmission, ...common, results });
  }
}

function queryOf(op: DecodedOp | undefined): ChangesQuery | undefined {
  if (op?.kind !== 'changes') return undefined;
  try {
    return decodeChangesQuery(op.value);
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}

const done: ReadResult = Object.freeze({
  found: true,
  value: new Uint8Array(0),
  revision: 0,
  version: 0,
  ttlMs: undefined,
  code: Code.UNSPECIFIED,
  message: '',
});
const refused: ReadResult = Object.freeze({
  ...done,
  found: false,
  code: Code.RESOURCE_EXHAUSTED,
  message: 'there is no room to remember what changes',
});
const notAQuery: ReadResult = Object.freeze({
  ...refused,
  code: Code.INVALID_ARGUMENT,
  message: 'the changes of one range are read by a batch of their own',
});
