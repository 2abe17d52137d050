/**
 * Serves one watch: merges the changes of all groups that own keys of the range into one stream. At
 * most one response per group is in flight to the watcher, and the unsent output of all watchers is
 * under a quota. A response that exceeds the quota is dropped and read again later from the change
 * history.
 *
 * A watch follows its keys through splits and merges. It reads a target from before the slots
 * arrive, and sends its changes only after everything that the sources had committed by then, which
 * keeps each key in order. A source that is left without watched keys is read to its end and
 * dropped.
 */
import {
  type ChangePosition,
  type ChangesQuery,
  Code,
  type Consistency,
  encodeWatchPart,
  type GapReason,
  type GroupPosition,
  INTEGER_MAX,
  type KeyGroups,
  noKeyGroups,
  OpsEncoder,
  type Origin,
  opFor,
  type ReadBatch,
  type ReadResponse,
  type WatchQuery,
} from '@cashe/codec';
import type { Quotas } from '../access/quotas.js';
import type { Clock, Scheduler } from '../ports.js';
import { BARRIER } from '../reads/reads.js';
import { type Changes, GroupWatch, type GroupWatchPorts, type Next } from './group-watch.js';
import type { Prerequisite, SlotHistory } from './slot-history.js';

export interface WatchSink {
  /** Sends an encoded WatchResponse, and calls `taken` once the watcher has accepted it. */
  send(part: Uint8Array, taken: () => void): void;
  /** Called once, when all groups have started and their positions have been sent. */
  established?(): void;
  /** Ends the watch with an error. Nothing is sent afterwards. */
  end(code: Code, message: string): void;
}

export interface WatchPorts {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** The groups that may currently own `slot`, or any slot if it is undefined. */
  groupsWith(slot: number | undefined): readonly number[];
  /** Without it, there are no key groups. */
  keyGroups?(): KeyGroups | undefined;
  slotHistory(): SlotHistory;
  /** Calls the listener when the groups may have changed; returns how to unsubscribe. */
  onTopology(listener: () => void): () => void;
  /** The quota on output that watchers have not accepted yet. */
  readonly unsent: Pick<Quotas, 'take' | 'give'>;
  read(batch: ReadBatch, origin: Origin, done: (response: ReadResponse) => void): void;
  /** Called when a gap is reported to the watcher. */
  onGap?(reason: GapReason): void;
}

/**
 * The position of a group that no longer owns any watched key has a revision above this one: that
 * of `INTEGER_MAX` minus the id of the move that took the keys. Positions that older
 * releases issued before a cluster's first merge have the id 0, for the first such move.
 */
const DRAINED_ABOVE: number = 2 ** 52;
/** Position updates within this time are coalesced into one response. */
const COALESCE_MS = 200;
/** Deadline of a query: the longest long poll plus the round trip. */
const REMAINING_MS = 6_000;

export class Watch {
  readonly #ports: WatchPorts;
  readonly #query: WatchQuery;
  readonly #origin: Origin;
  readonly #sink: WatchSink;
  readonly #groups = new Map<number, GroupWatch>();
  /** By group: the stage whose changes can be sent at once, because all earlier ones have been. */
  readonly #inOrder = new Map<number, number>();
  readonly #draining = new Set<number>();
  /** By group that is not being read: the id of a move up to which it has nothing more to send. */
  readonly #drained = new Map<number, number>();
  /** Where the watch stopped reading each drained group. */
  readonly #ends = new Map<number, ChangePosition | undefined>();
  /** The id of the latest move whose groups the watch has accounted for. */
  #followedId = 0;
  #watched: SlotHistory | undefined;
  #watchedSlot = 0;
  /** Whether `#pendingPositions` has the first position of a group. */
  #hasNewGroup = false;
  /** By group: position updates without changes that have not been sent to the watcher yet. */
  readonly #pendingPositions = new Map<number, ChangePosition>();
  #isCoalescing = false;
  /** Groups that have not reported their starting position yet. */
  readonly #awaited = new Set<number>();
  /** The watcher's positions in groups that this node does not know yet. */
  readonly #postponed = new Map<number, ChangePosition>();
  #isAskingAll = false;
  #unsubscribe: (() => void) | undefined;
  #isOver = false;

  constructor(ports: WatchPorts, query: WatchQuery, origin: Origin, sink: WatchSink) {
    this.#ports = ports;
    this.#query = query;
    this.#origin = origin;
    this.#sink = sink;
  }

  start(): void {
    this.#unsubscribe = this.#ports.onTopology(() => this.#follow());
    this.#begin();
  }

  stop(): void {
    this.#isOver = true;
    this.#unsubscribe?.();
    for (const group of this.#groups.values()) group.stop();
  }

  /**
   * Calls `done` once the watcher has accepted every change that was committed before this call.
   * The watch must be established.
   */
  catchUp(done: () => void): void {
    const asked = new Map(this.#groups);
    const sources = Array.from(asked.keys(), (group) => ({ group, id: Infinity }));
    this.#afterSources(sources, () => {
      // Keys may have moved to a group that this node has learned of only meanwhile.
      this.#follow();
      const hasNew = [...this.#groups].some(([group, watch]) => asked.get(group) !== watch);
      if (hasNew) this.catchUp(done);
      else done();
    });
  }

  /** The history of the watched slots. */
  get #history(): SlotHistory {
    const all = this.#ports.slotHistory();
    const slot = this.#slot;
    if (slot === undefined) return all;
    if (this.#watched?.groups !== all.groups || slot !== this.#watchedSlot) {
      this.#watched = all.ofKey(this.#query.prefix, slot);
      this.#watchedSlot = slot;
    }
    return this.#watched;
  }

  #begin(): void {
    const history = this.#history;
    const current = this.#groupsNow();
    if (this.#query.positions.length > 0) this.#resume(history, current);
    else {
      for (const group of current) {
        this.#add(group, undefined, undefined);
        if (!history.isReceiving(group)) this.#inOrder.set(group, history.stageOf(group, Infinity));
      }
      this.#markFollowed(history, history.lastId);
    }
    for (const group of this.#groups.keys()) this.#awaited.add(group);
    this.#askForPositions();
  }

  /**
   * A target must start no later than its source. Otherwise the watcher could get a key's change in
   * the source, but not its next one. So targets go first, from the newest, and then all others.
   */
  #askForPositions(): void {
    const history = this.#history;
    const targets = [...this.#awaited].filter((group) => history.isReceiving(group));
    const asked = targets.length > 0 ? [Math.max(...targets)] : [...this.#awaited];
    this.#isAskingAll = targets.length === 0;
    for (const watch of asked.map((group) => this.#groups.get(group))) watch?.go();
  }

  /** Chooses the groups again, after this node has learned of more moves. */
  #beginAgain(): void {
    for (const group of this.#groups.values()) group.stop();
    for (const all of [this.#groups, this.#drained, this.#awaited, this.#pendingPositions]) {
      all.clear();
    }
    this.#inOrder.clear();
    this.#begin();
  }

  /** Each position speaks for its own group alone, because a watcher saves them independently. */
  #resume(history: SlotHistory, current: readonly number[]): void {
    for (const { group, ...position } of this.#query.positions) {
      if (position.revision > DRAINED_ABOVE) {
        this.#drained.set(group, INTEGER_MAX - position.revision);
      } else if (history.knows(group) || current.includes(group)) {
        this.#add(group, position, undefined);
      } else {
        this.#postponed.set(group, position);
      }
    }
    this.#addTargets(history, current);
  }

  /**
   * Follows the moves from the oldest. A group without a position is read from the first move into
   * it that the watcher's positions do not cover.
   */
  #addTargets(history: SlotHistory, current: readonly number[]): void {
    const isCovered = (group: number, id: number): boolean =>
      this.#groups.has(group) ||
      ((this.#drained.get(group) ?? -1) || history.firstEmptied(group)) >= id;
    for (const { id, revision, source, target } of history.moves) {
      if (id === history.createdBy(target)) {
        // Without any position in its source, the split is older than the watch.
        if (!isCovered(source, 0)) continue;
      } else if (!isCovered(source, id)) this.#add(source, undefined, 'compacted');
      if (!isCovered(target, id)) this.#add(target, this.#startOf(target, revision), undefined);
    }
    for (const group of current) {
      // The watcher may have seen the end of a move that this node still lists as running.
      if (isCovered(group, history.runningId || Infinity)) continue;
      if (history.knows(group)) this.#add(group, undefined, 'compacted');
      else if (!this.#drained.has(group)) this.#add(group, this.#startOf(group, 0), undefined);
    }
    this.#markFollowed(history, history.lastId);
  }

  /** Once slots can return, earlier owners need a position, or they would pass for missed ones. */
  #markFollowed({ hasMerged, moves }: SlotHistory, lastId: number): void {
    this.#followedId = lastId;
    for (const { id, source, target } of hasMerged ? moves : []) {
      if (id > lastId) break;
      for (const group of [source, target]) {
        if (this.#groups.has(group)) continue;
        this.#drained.set(group, Math.max(id, this.#drained.get(group) ?? 0));
      }
    }
  }

  /** The position after `revision`, unless the watcher has already reached a later one. */
  #startOf(group: number, revision: number): ChangePosition {
    const reached =
      this.#ends.get(group) ?? this.#query.positions.find((one) => one.group === group);
    const isLater = reached && reached.revision > revision && reached.revision <= DRAINED_ABOVE;
    return isLater ? reached : { revision: revision + 1, ordinal: 0 };
  }

  /**
   * Follows a topology change: starts watching groups that have received watched keys, and reads
   * groups that have none left to their end.
   */
  #follow(): void {
    if (this.#isOver || this.#awaited.size > 0) return;
    const history = this.#history;
    const current = this.#groupsNow();
    const known = new Set(this.#groups.keys());
    const hasNewMoves = history.lastId > this.#followedId;
    // A key group may have given the key a slot with other earlier moves.
    this.#markFollowed(history, this.#followedId);
    for (const [group, position] of this.#postponed) {
      if (history.knows(group)) this.#add(group, position, undefined);
    }
    this.#addTargets(history, current);
    for (const [group, watch] of [...this.#groups]) {
      if (!known.has(group)) watch.go();
      else if (hasNewMoves) watch.recheck();
      if (current.includes(group) || this.#draining.has(group)) continue;
      this.#draining.add(group);
      const id = history.moves.findLast(({ source }) => source === group)?.id ?? 0;
      watch.catchUp(Infinity, () => this.#drop(group, watch, id));
    }
  }

  /** Follows moves that this node has applied, in case their notification is still to come. */
  #keepUp(): void {
    if (this.#history.lastId > this.#followedId) this.#follow();
  }

  /** Stops reading a group whose changes up to the move `id` have been sent. */
  #drop(group: number, watch: GroupWatch, id: number): void {
    this.#draining.delete(group);
    // Watched keys may have returned to the group meanwhile.
    if ((this.#history.lastInto(group)?.id ?? 0) > id) {
      this.#follow();
      return;
    }
    this.#groups.delete(group);
    this.#drained.set(group, id);
    this.#ends.set(group, watch.position);
    watch.finish();
    this.#queuePosition(group, drainedAt(id));
  }

  /**
   * Calls `done` once the watcher has those of the changes that were committed before this call.
   */
  #afterSources(sources: readonly Prerequisite[], done: () => void): void {
    let awaited = sources.length;
    if (awaited === 0) done();
    for (const { group, id } of sources) {
      this.#groups.get(group)?.catchUp(id, () => {
        awaited -= 1;
        if (awaited === 0 && !this.#isOver) done();
      });
    }
  }

  #onChanges(group: number, { gap, part, revision }: Changes, next: Next): void {
    const send = (): void => {
      if (gap !== undefined) this.#ports.onGap?.(gap);
      if (this.#hasNewGroup) this.#sink.send(this.#takePositions(), () => undefined);
      // Drop the group's pending position update, which is older and would arrive after these
      // changes.
      this.#pendingPositions.delete(group);
      this.#send(part, next);
    };
    const history = this.#history;
    const stage = history.stageOf(group, revision);
    if (this.#inOrder.get(group) === stage) {
      send();
      return;
    }
    const sources = history.before(group, stage).filter((one) => this.#groups.has(one.group));
    if (!history.knows(group) || (stage > 0 && stage === history.runningId)) {
      this.#afterSources(sources, send);
    } else if (sources.length > 0) {
      // The move has ended, so waiting for the source groups once is enough. Drop this response
      // and read it again afterwards, instead of keeping it in memory.
      this.#afterSources(sources, () => {
        this.#inOrder.set(group, stage);
        next(false);
      });
    } else {
      this.#inOrder.set(group, stage);
      send();
    }
  }

  /**
   * Adds a group to the watch, starting at `position`, or at its latest if undefined. If `gap` is
   * set, it is reported once the group has started.
   */
  #add(group: number, position: ChangePosition | undefined, gap: GapReason | undefined): void {
    const { clock, scheduler } = this.#ports;
    const events = {
      begun: (position: ChangePosition, unknown: GapReason | undefined) => {
        if (this.#awaited.size > 0 && this.#history.lastId > this.#followedId) {
          this.#beginAgain();
          return;
        }
        const reason = unknown ?? gap;
        if (reason !== undefined) this.#sendGap({ group, ...position }, reason);
        if (this.#awaited.delete(group)) {
          this.#pendingPositions.set(group, position);
          if (this.#awaited.size === 0) this.#proceed();
          else if (!this.#isAskingAll) this.#askForPositions();
        } else {
          this.#queuePosition(group, position);
          watch.go();
        }
      },
      quiet: (position: ChangePosition) => {
        if (this.#endsForSilence()) return;
        this.#keepUp();
        this.#queuePosition(group, position);
      },
      onChanges: (changes: Changes, next: Next) => {
        if (this.#endsForSilence()) return;
        this.#keepUp();
        this.#onChanges(group, changes, next);
      },
      failed: (code: Code, message: string) => this.#end(code, message),
    };
    const send: GroupWatchPorts['send'] = (query, consistency, done) => {
      this.#ports.read(this.#batch(group, query, consistency), this.#origin, done);
    };
    const { isKey = false } = this.#query;
    const ports = { clock, scheduler, group, isKey, send, history: () => this.#history };
    const watch = new GroupWatch(ports, events, position);
    this.#groups.set(group, watch);
    this.#drained.delete(group);
    this.#postponed.delete(group);
    this.#pendingPositions.delete(group);
    if (position === undefined) return;
    this.#pendingPositions.set(group, position);
    this.#hasNewGroup = true;
  }

  /** Watchers take any response as a sign of life, so one group must not cover up for another. */
  #endsForSilence(): boolean {
    const nowMs = this.#ports.clock.nowMs();
    for (const [group, watch] of this.#groups) {
      if (!watch.isOverdue(nowMs)) continue;
      this.#end(Code.UNAVAILABLE, `shard ${group} has stopped responding`);
      return true;
    }
    return false;
  }

  #batch(group: number, query: ChangesQuery, consistency: Consistency): ReadBatch {
    const { end, isKey, prefix, previousValues, start } = this.#query;
    const encoder = new OpsEncoder();
    encoder.add(opFor.changes(prefix, { isKey, start, end, previousValues, ...query }));
    const ops = encoder.finish(undefined);
    return { ...BARRIER, group, consistency, remainingMs: REMAINING_MS, ops };
  }

  /**
   * Called once all groups have reported their starting positions. No change is missed from here
   * on.
   */
  #proceed(): void {
    this.#sendPositions();
    for (const group of [...this.#groups.values()]) group.go();
    this.#follow();
    this.#sink.established?.();
  }

  #queuePosition(group: number, position: ChangePosition): void {
    this.#pendingPositions.set(group, position);
    if (this.#isCoalescing) return;
    this.#isCoalescing = true;
    this.#ports.scheduler.after(COALESCE_MS, () => this.#sendPositions());
  }

  /**
   * Sends the pending position updates. Only one such response is in flight, and newer updates
   * replace older ones meanwhile.
   */
  #sendPositions(): void {
    if (this.#isOver || this.#pendingPositions.size === 0) {
      this.#isCoalescing = false;
      return;
    }
    this.#isCoalescing = true;
    this.#sink.send(this.#takePositions(), () => this.#sendPositions());
  }

  #takePositions(): Uint8Array {
    // Resend the final positions of dropped groups every time, because the SDK ignores a group's
    // position while it still has undelivered changes from that group.
    for (const [group, id] of this.#drained) this.#pendingPositions.set(group, drainedAt(id));
    const positions = Array.from(this.#pendingPositions, ([group, position]) => ({
      group,
      ...position,
    }));
    this.#pendingPositions.clear();
    this.#hasNewGroup = false;
    return encodeWatchPart({ changes: [], positions, gap: undefined });
  }

  #groupsNow(): readonly number[] {
    return [...new Set([...this.#ports.groupsWith(this.#slot), ...this.#history.regrouping])];
  }

  /** The slot of a single watched key. */
  get #slot(): number | undefined {
    const { isKey, prefix } = this.#query;
    return isKey ? (this.#ports.keyGroups?.() ?? noKeyGroups).slotOfText(prefix) : undefined;
  }

  #end(code: Code, message: string): void {
    if (this.#isOver) return;
    this.stop();
    this.#sink.end(code, message);
  }

  #sendGap(position: GroupPosition, reason: GapReason): void {
    this.#ports.onGap?.(reason);
    const gap = { group: position.group, reason };
    this.#sink.send(encodeWatchPart({ changes: [], positions: [position], gap }), () => undefined);
  }

  #send(part: Uint8Array, next: Next): void {
    const { unsent } = this.#ports;
    if (!unsent.take(this.#origin, part.length)) {
      next(false);
      return;
    }
    this.#sink.send(part, () => {
      unsent.give(this.#origin, part.length);
      next(true);
    });
  }
}

function drainedAt(id: number): ChangePosition {
  return { revision: INTEGER_MAX - id, ordinal: 0 };
}
