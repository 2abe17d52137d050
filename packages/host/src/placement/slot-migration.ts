/**
 * Brings the slots of a group that is split to the groups that are to have them (R41), some at a
 * time, on the node that leads both groups: so it reads the state of the one and writes the log of
 * the other, and asks nobody. What comes next follows from what the two logs have; only a copy
 * under way is this node's own, and a leader that has none gives up what another one began.
 *
 * While keys are copied both groups serve as before. Then the slots are given away, what was left
 * is copied, and they are opened: only for that long nobody serves them.
 */
import { Code, type EntryCommand, type SlotStep } from '@cashe/codec';
import type { KeyWalk, SlotPart, StateMachine } from '@cashe/store';
import type { Clock, Logger } from '../ports.js';
import type { Replica } from '../replica/replica.js';
import { partUnderWay } from './split-leaders.js';

/** A replica as far as it matters here. */
type MovingReplica = Pick<
  Replica,
  'group' | 'term' | 'isSettled' | 'leads' | 'store' | 'command' | 'clusterClock'
>;

interface MigrationParts {
  readonly clock: Clock;
  readonly log: Logger;
  /** Of this node. */
  readonly replicaOf: (group: number) => MovingReplica | undefined;
}

interface Job {
  readonly source: MovingReplica;
  readonly target: MovingReplica;
  readonly part: SlotPart;
}

/** What this node does with one of the two states, until it has come past all of it. */
interface Walk {
  readonly walk: KeyWalk;
  readonly from: MovingReplica;
  /** Whose log gets what it finds. */
  readonly into: MovingReplica;
  readonly store: StateMachine;
  readonly terms: readonly [number, number];
  /** 0: it deletes keys of slots that the group does not have. */
  readonly attempt: number;
  readonly first: number;
  readonly end: number;
  /** Since when nobody serves the slots: until then the group that had them answered. */
  givenAtMs: number;
  portions: number;
  inFlight: number;
  hasFailed: boolean;
}

/**
 * Slots that go at a time. While they do, their keys are in both groups: a sixteenth of all,
 * beside what the limits say, where the two are on the same nodes (R48).
 */
const SLOTS_PER_MOVE = 64;
/** Portions on their way at a time: callers' entries go between them. */
const PORTIONS_MAX = 2;

export class SlotMigration {
  readonly #parts: MigrationParts;
  #walk: Walk | undefined;
  /** A step is on its way into a log. */
  #isWaiting = false;

  constructor(parts: MigrationParts) {
    this.#parts = parts;
  }

  /** Once per turn; true: it can go on at once. */
  step(): boolean {
    const job = this.#job();
    if (this.#walk !== undefined && (job === undefined || !isGoingOn(this.#walk))) this.#stop();
    if (job === undefined || this.#isWaiting) return false;
    return this.#walk === undefined ? this.#begin(job) : this.#goOn(this.#walk, job);
  }

  /** The part of a split that is still to come about, if this node leads both groups. */
  #job(): Job | undefined {
    const { replicaOf } = this.#parts;
    const split = replicaOf(0)?.store.groups().split;
    const source = split && replicaOf(split.group);
    if (split === undefined || source?.isSettled !== true) return undefined;
    const part = partUnderWay(split, source.store.slots.state);
    const target = part && replicaOf(part.group);
    return part && target?.isSettled === true ? { source, target, part } : undefined;
  }

  /** What is left of before comes first. */
  #begin({ part, source, target }: Job): boolean {
    const { giving, hasStrays, map } = source.store.slots.state;
    const { hasStrays: hasOthers, map: theirs, taking } = target.store.slots.state;
    if (taking !== undefined) return this.#take(target, 'drop', taking);
    if (giving !== undefined) {
      // Its end is known once the entry that began it has been applied here.
      if (target.store.appliedIndex < giving.attempt) return false;
      const isOpen = theirs[giving.first] === target.group;
      return this.#take(source, isOpen ? 'gone' : 'keep', giving);
    }
    if (hasOthers) return this.#sweep(target);
    if (hasStrays) return this.#sweep(source);
    if (this.#isBehind(target)) return false;
    const first = map.indexOf(source.group, part.first);
    if (theirs[first] === target.group) {
      // The log that gave it was cut off when one node went on alone (R47): theirs is newer.
      return this.#take(source, 'give', { group: target.group, first, end: first + 1, attempt: 0 });
    }
    const last = theirs.indexOf(target.group, first);
    const end = Math.min(first + SLOTS_PER_MOVE, part.end, last < 0 ? part.end : last);
    const move = { group: source.group, first, end, attempt: 0 };
    return this.#take(target, 'take', move, (attempt) => {
      this.#start(source, target, { first, end, attempt });
    });
  }

  /** Nobody may read there by permissions that were taken away (R49). */
  #isBehind({ store }: MovingReplica): boolean {
    const meta = this.#parts.replicaOf(0)?.store;
    if (meta === undefined) return true;
    const isTold = store.accessRevision() >= meta.accessRevision();
    return !isTold || store.settingsRevision() < meta.settingsRevision();
  }

  #sweep(replica: MovingReplica): boolean {
    const { map } = replica.store.slots.state;
    this.#start(replica, replica, { first: 0, end: map.length, attempt: 0 });
    return true;
  }

  #start(
    from: MovingReplica,
    into: MovingReplica,
    { attempt, end, first }: { attempt: number; end: number; first: number },
  ): void {
    const { map } = from.store.slots.state;
    const isWanted =
      attempt === 0
        ? (slot: number) => map[slot] !== from.group
        : (slot: number) => slot >= first && slot < end;
    const walk = from.store.walkKeys({ isWanted, keysOnly: attempt === 0 });
    const terms = [from.term, into.term] as const;
    const begun = { walk, from, into, store: from.store, terms, attempt, first, end };
    this.#walk = { ...begun, givenAtMs: 0, portions: 0, inFlight: 0, hasFailed: false };
  }

  #goOn(walk: Walk, { source, target }: Job): boolean {
    if (walk.inFlight >= PORTIONS_MAX) return false;
    const nowMs = walk.from.clusterClock.stamp(this.#parts.clock.nowMs());
    const keys = walk.walk.next(nowMs);
    if (keys === 'more') return true;
    if (keys !== 'end' && !this.#send(walk, keys)) {
      // What was read is lost: the log takes nothing now.
      walk.hasFailed = true;
      return true;
    }
    if (!walk.walk.isAtEnd) return true;
    if (walk.attempt === 0) {
      if (keys !== 'end' || walk.inFlight > 0) return false;
      this.#stop();
      return this.#take(walk.from, 'clean', nothing);
    }
    const { attempt, end, first } = walk;
    const isGiven = source.store.slots.state.giving?.attempt === attempt;
    if (!isGiven) {
      return this.#take(source, 'give', { group: target.group, first, end, attempt }, () => {
        walk.givenAtMs = this.#parts.clock.nowMs();
      });
    }
    // In one turn with what was left: one message to each follower, and one sync.
    return this.#take(target, 'open', { group: source.group, first, end, attempt }, () => {
      const [from, to] = [source.group, target.group];
      const outOfServiceMs = Math.ceil(this.#parts.clock.nowMs() - walk.givenAtMs);
      this.#parts.log.info('slots moved', { from, to, first, end, outOfServiceMs });
      this.#stop();
    });
  }

  #send(walk: Walk, keys: Uint8Array): boolean {
    const { attempt, into, portions } = walk;
    const command = { kind: 'moveKeys', attempt, portion: portions, keys } as const;
    const isQueued = into.command(command, Infinity, ({ code }) => {
      walk.inFlight -= 1;
      if (code !== Code.OK) walk.hasFailed = true;
    });
    if (!isQueued) return false;
    walk.inFlight += 1;
    if (attempt !== 0) walk.portions += 1;
    return true;
  }

  /** One step into the log of the replica; `done` hears of the entry's index. */
  #take(
    replica: MovingReplica,
    step: SlotStep,
    move: { attempt: number; end: number; first: number; group: number },
    done?: (index: number) => void,
  ): boolean {
    const { attempt, end, first, group } = move;
    const walk = this.#walk;
    // Opening takes a revision of its own, so that a gap there lies after every watcher's position.
    const latest = Math.max(walk?.store.stats().revision ?? 0, replica.store.stats().revision);
    const [portions, revision] = step === 'open' ? [walk?.portions ?? 0, latest + 1] : [0, 0];
    const slots = { group, first, end, attempt, portions, revision };
    const command: EntryCommand = { kind: 'moveSlots', step, ...slots };
    this.#isWaiting = replica.command(command, Infinity, ({ code, index, message }) => {
      this.#isWaiting = false;
      if (code === Code.OK) done?.(index);
      else {
        if (walk !== undefined) walk.hasFailed = true;
        this.#parts.log.debug('slots have to wait', { group: replica.group, step, code, message });
      }
    });
    return false;
  }

  #stop(): void {
    this.#walk?.walk.stop();
    this.#walk = undefined;
  }
}

const nothing = { attempt: 0, end: 0, first: 0, group: 0 };

/** Both still lead as they did when it began, and nothing of it was lost. */
function isGoingOn({ from, hasFailed, into, store, terms, walk }: Walk): boolean {
  const isSame = from.leads && into.leads && from.term === terms[0] && into.term === terms[1];
  return isSame && from.store === store && !hasFailed && !walk.isBroken;
}
