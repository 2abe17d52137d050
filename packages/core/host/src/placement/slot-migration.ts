/**
 * Slot migration: moves the slots of a split or merge, a range at a time. It runs on the node that
 * leads both groups, so it reads one group's state and writes the other's log locally.
 * The next step is derived from the two groups' replicated state. Only the progress of a copy is
 * local, so a new leader aborts a copy that another leader began.
 *
 * The source keeps serving while keys are copied. Then it gives up the slots, the remaining changes
 * are copied, and the target opens the slots. They are unavailable only between those two steps.
 * See docs/internals/sharding.md#shards-and-slots.
 */
import { bytesOfBinary, Code, type ControlOp, encodeLibraries, type SlotStep } from '@cashe/codec';
import type { KeyWalk, NodeRecord, StateMachine } from '@cashe/store';
import { LruReorder } from './lru-reorder.js';
import { MemoryView } from './memory-view.js';
import { type Job, type MovingReplica, nextJob } from './migration-job.js';
import { MoveSize, type MoveSizePorts } from './move-size.js';
import { hostsOf } from './replica-hosts.js';
import type { Reports } from './shard-memory.js';
import { SplitBudget } from './split-budget.js';

interface MigrationParts extends MoveSizePorts {
  /** Returns this node's replica of a group. */
  readonly replicaOf: (group: number) => MovingReplica | undefined;
  /** The size of all log entries that this node has applied. */
  readonly appliedBytes: () => number;
}

interface Step {
  readonly attempt: number;
  readonly end: number;
  readonly first: number;
  readonly group: number;
  readonly reshard?: number | undefined;
  readonly revision?: number | undefined;
}

/** A scan in progress over one group's keys, to copy or delete them. */
interface Walk {
  readonly walk: KeyWalk;
  readonly from: MovingReplica;
  /** The replica whose log receives the scanned keys. */
  readonly into: MovingReplica;
  readonly store: StateMachine;
  readonly terms: readonly [number, number];
  /**
   * Identifies the migration attempt, by the index of the target's entry that began it. 0 for a
   * cleanup scan, which deletes keys of slots that the group does not own.
   */
  readonly attempt: number;
  readonly first: number;
  readonly end: number;
  /** When the source gave up the slots, which is when they became unavailable. */
  givenAtMs: number;
  portions: number;
  inFlight: number;
  hasFailed: boolean;
}

/** Limit on key chunks in flight, so that client writes are interleaved with them. */
const CHUNKS_IN_FLIGHT_MAX = 2;
/**
 * A busy node has few loop iterations, in each of which it may write more keys than one step
 * visits. So the walk gets an extra step for every so many keys that its shard has written, or
 * bytes that the node has, and more chunks in flight.
 */
const ARRIVALS_PER_STEP = 64;
const APPLIED_BYTES_PER_STEP = 64 * 1024;
const EXTRA_STEPS_MAX = 32;
const BUSY_CHUNKS_IN_FLIGHT_MAX = 24;
/** How long a split waits for a reused shard to move to the source's nodes. One may be down. */
const ALIGN_MS_MAX = 30_000;
/**
 * A command with thousands of keys starts over if slots move while it runs. So the next range waits
 * for a time without such commands, but only so long after the previous range. A part of a span
 * counts as such a command if it has more than 4,096 arguments.
 */
const MANY_KEYS_QUIET_MS = 2_000;
const YIELD_MS_MAX = 4_000;

/** Covers the revisions that no batch of a client takes, such as those of expiries. */
const REVISION_JUMP = 2 ** 18;

export class SlotMigration {
  readonly #parts: MigrationParts;
  readonly #budget: SplitBudget = new SplitBudget();
  readonly #reorder: LruReorder = new LruReorder();
  readonly #size: MoveSize;
  #walk: Walk | undefined;
  /** Whether a migration control op is in flight. */
  #isWaiting = false;
  #extraSteps = 0;
  /** `appliedBytes` at the last step, plus the migration's own chunks since. */
  #seenBytes = 0;
  #aligning = { reshard: 0, untilMs: 0 };
  /** The id of the move of a transit slot that this node last attempted. */
  #keyMove: number | undefined;
  #movedAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: MigrationParts) {
    this.#parts = parts;
    this.#size = new MoveSize(parts);
  }

  /**
   * Advances the migration, once per main loop iteration. Returns true if it can continue
   * immediately.
   */
  step(): boolean {
    const job = nextJob(this.#parts.replicaOf);
    const isReordering = this.#reorder.step(job, this.#parts.clock.nowMs());
    return this.#migrate(job) || isReordering;
  }

  get isIdle(): boolean {
    return this.#walk === undefined && nextJob(this.#parts.replicaOf) === undefined;
  }

  #migrate(job: Job | undefined): boolean {
    const writtenBytes = Math.max(0, this.#parts.appliedBytes() - this.#seenBytes);
    this.#seenBytes += writtenBytes;
    if (this.#walk !== undefined && !(isWanted(this.#walk, job) && isGoingOn(this.#walk)))
      this.#stop();
    if (job === undefined || this.#isWaiting) return false;
    if (this.#walk === undefined) return this.#begin(job);
    const walk = this.#walk;
    // Returned keys are in both shards until they are swept, and would be counted twice.
    if (job.kind === 'move' || walk.attempt !== 0) this.#budget.rebalance(...partnersOf(job));
    const earned =
      walk.walk.takeArrivals() / ARRIVALS_PER_STEP +
      Math.floor(writtenBytes / APPLIED_BYTES_PER_STEP);
    this.#extraSteps = Math.min(EXTRA_STEPS_MAX, this.#extraSteps + earned);
    for (; this.#proceed(walk, job); this.#extraSteps -= 1) {
      const isWalking = this.#walk === walk && !this.#isWaiting && isGoingOn(walk);
      if (this.#extraSteps < 1 || !isWalking) return true;
    }
    return false;
  }

  /**
   * Called periodically. Adjusts the budgets that the planner cannot: during a migration, and
   * those that a finished split left behind. Also starts restoring LRU orders.
   */
  tend(replicas: readonly MovingReplica[], reported: Reports): void {
    const meta = this.#parts.replicaOf(0)!.store;
    const leaders = replicas.filter(({ isSettled }) => isSettled);
    this.updateReach(replicas, reported);
    for (const replica of leaders) {
      this.#budget.resize(replica, meta.groups().split !== undefined);
      this.#budget.release(replica, meta.groups());
    }
    this.#reorder.start(leaders, nextJob(this.#parts.replicaOf));
  }

  /** Lets the leaders among the replicas know how much memory their writes may wait for. */
  updateReach(replicas: Iterable<MovingReplica>, reported: Reports): void {
    const { replicaOf } = this.#parts;
    const meta = replicaOf(0)!.store;
    const view = new MemoryView(meta, reported, replicaOf);
    for (const { group, leads, memory, store } of replicas) {
      if (leads) memory.wait.reach = view.reachOf(group, store.slotsPerNode());
    }
    this.#budget.observe(view);
  }

  /** Cleans up after any earlier attempt, then starts migrating the next range. */
  #begin(job: Job): boolean {
    const { part, reshard, source, target } = job;
    const { giving, hasStrays, map } = source.store.slots.state;
    const { hasStrays: hasOthers, map: theirs, taking } = target.store.slots.state;
    if (taking !== undefined) return this.#take(target, 'drop', taking);
    if (giving !== undefined) {
      // Only the target's state shows whether the last migration attempt succeeded, so wait until
      // the target has applied the entry that began it.
      if (target.store.appliedIndex < giving.attempt) return false;
      const isOpen = target.store.slots.owns(giving.first);
      return this.#take(source, isOpen ? 'gone' : 'keep', giving);
    }
    if (hasOthers) return this.#sweep(target);
    if (hasStrays) return this.#sweep(source);
    if (job.kind === 'stop') {
      this.#size.reset();
      return this.#take(source, 'stop', { ...nothing, reshard });
    }
    if (job.kind === 'tidy') return false;
    // Wait until the source has counted its keys. After a slot has left, DBSIZE would have to
    // finish that count in one long step.
    if (source.store.changingKeys() === undefined) return false;
    // The source decides by its own key groups which keys a slot has.
    if (this.#isBehind(source) || this.#isBehind(target) || this.#awaitsReplicas(job)) return false;
    if (job.kind === 'regroup') return this.#beginKeyMove(job);
    const first = map.indexOf(source.group, part.first);
    if (first < 0 || first >= part.end) {
      this.#budget.finish(...partnersOf(job));
      return false;
    }
    if (theirs[first] === target.group) {
      // The target already owns this slot, but single-node recovery truncated the source's entry
      // that gave it away. Give it away again, because the target's data is newer.
      const again = { group: target.group, first, end: first + 1, attempt: 0, reshard };
      return this.#take(source, 'give', again);
    }
    if (!this.#budget.prepare(...partnersOf(job))) return false;
    const slots = this.#yields(job) ? 0 : this.#size.begin(target.store);
    if (slots === 0) return false;
    const last = theirs.indexOf(target.group, first);
    const end = Math.min(first + slots, part.end, last < 0 ? part.end : last);
    return this.#copy(job, first, end);
  }

  #beginKeyMove(job: Job): boolean {
    const { part, reshard, target } = job;
    const { store } = target;
    if (store.slots.owns(part.first) || store.changingKeys() === undefined) return false;
    if (this.#keyMove !== reshard) this.#size.reset();
    this.#keyMove = reshard;
    if (!this.#budget.grant(target) || this.#size.begin(store) === 0) return false;
    return this.#copy(job, part.first, part.end);
  }

  #copy({ reshard, source, target }: Job, first: number, end: number): boolean {
    const { moves } = this.#parts.replicaOf(0)?.store.groups() ?? {};
    const revision = moves?.findLast((one) => one.target === target.group)?.revision;
    const move = { group: source.group, first, end, attempt: 0, reshard, revision };
    return this.#take(target, 'take', move, (attempt) => {
      this.#start(source, target, { first, end, attempt });
    });
  }

  /**
   * Whether the shard lacks the latest policy or settings. It must not serve keys under revoked
   * permissions.
   */
  #isBehind({ store }: MovingReplica): boolean {
    const meta = this.#parts.replicaOf(0)?.store;
    if (meta === undefined) return true;
    const isUpToDate = store.accessRevision() >= meta.accessRevision();
    return !isUpToDate || store.settingsRevision() < meta.settingsRevision();
  }

  /** Whether a reused shard is still on other nodes than the source, which have no room for it. */
  #awaitsReplicas({ kind, reshard, source, target }: Job): boolean {
    if (kind === 'return') return false;
    const meta = this.#parts.replicaOf(0)?.store;
    if (reshard === undefined || meta === undefined || target.store.slots.count > 0) return false;
    const nowMs = this.#parts.clock.nowMs();
    if (this.#aligning.reshard !== reshard) {
      this.#aligning = { reshard, untilMs: nowMs + ALIGN_MS_MAX };
    }
    const [sources, targets] = [hostsOf(meta, source.group), hostsOf(meta, target.group)];
    const outside = (hosts: readonly NodeRecord[], others: readonly NodeRecord[]) =>
      hosts.filter(({ nodeUid }) => !others.some((other) => other.nodeUid === nodeUid));
    // A cordoned node takes no replica, so waiting for it would be in vain.
    const canMove = outside(sources, targets).some(({ cordoned }) => !cordoned);
    const isApart = outside(targets, sources).some(({ leaving }) => leaving || canMove);
    return isApart && nowMs < this.#aligning.untilMs;
  }

  #yields({ source, target }: Job): boolean {
    const busyAtMs = Math.max(source.executor.manyKeysAtMs, target.executor.manyKeysAtMs);
    const untilMs = Math.min(busyAtMs + MANY_KEYS_QUIET_MS, this.#movedAtMs + YIELD_MS_MAX);
    const nowMs = this.#parts.clock.nowMs();
    const restMs = Math.max(source.executor.restMs(nowMs), target.executor.restMs(nowMs));
    return nowMs < Math.max(untilMs, this.#movedAtMs + restMs);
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
    const { slots } = from.store;
    const isWalked =
      attempt === 0
        ? (slot: number) => !slots.owns(slot)
        : (slot: number) => slot >= first && slot < end;
    const walk = from.store.walkKeys({
      isWanted: isWalked,
      keysOnly: attempt === 0,
      withAges: true,
    });
    const terms = [from.term, into.term] as const;
    const begun = { walk, from, into, store: from.store, terms, attempt, first, end };
    this.#walk = { ...begun, givenAtMs: 0, portions: 0, inFlight: 0, hasFailed: false };
  }

  #proceed(walk: Walk, { reshard, source, target }: Job): boolean {
    const chunksMax = this.#extraSteps < 1 ? CHUNKS_IN_FLIGHT_MAX : BUSY_CHUNKS_IN_FLIGHT_MAX;
    if (walk.inFlight >= chunksMax) return false;
    const nowMs = walk.from.clusterClock.stamp(this.#parts.clock.nowMs());
    const keys = walk.walk.next(nowMs);
    if (keys === 'more') return true;
    if (keys !== 'end' && !this.#send(walk, keys)) {
      // The proposal queue is full and this chunk is lost, so the attempt must restart.
      walk.hasFailed = true;
      return true;
    }
    if (!walk.walk.isAtEnd) {
      walk.hasFailed ||= walk.attempt !== 0 && this.#size.isTooLarge(target.store, walk);
      return true;
    }
    if (walk.attempt === 0) {
      if (keys !== 'end' || walk.inFlight > 0) return false;
      this.#stop();
      return this.#take(walk.from, 'clean', nothing);
    }
    const { attempt, end, first } = walk;
    const isGiven = source.store.slots.state.giving?.attempt === attempt;
    if (!isGiven) {
      return this.#take(
        source,
        'give',
        { group: target.group, first, end, attempt, reshard },
        () => {
          walk.givenAtMs = this.#parts.clock.nowMs();
        },
      );
    }
    // Let the target start serving the slots without waiting for the last chunk to commit, so that
    // both entries share one message and one fsync.
    return this.#take(target, 'open', { group: source.group, first, end, attempt }, () => {
      const [from, to] = [source.group, target.group];
      this.#movedAtMs = this.#parts.clock.nowMs();
      const outOfServiceMs = Math.ceil(this.#movedAtMs - walk.givenAtMs);
      this.#parts.log.info('slots moved', { from, to, first, end, outOfServiceMs });
      this.#stop();
    });
  }

  #send(walk: Walk, keys: Uint8Array): boolean {
    const { attempt, into, portions } = walk;
    const control = { kind: 'moveKeys', attempt, portion: portions, keys } as const;
    const isQueued = into.proposeControl(control, Infinity, ({ code }) => {
      walk.inFlight -= 1;
      if (code === Code.OK) this.#seenBytes += keys.length;
      else walk.hasFailed = true;
    });
    if (!isQueued) return false;
    walk.inFlight += 1;
    if (attempt !== 0) walk.portions += 1;
    return true;
  }

  /** Proposes one migration step to the replica. On success, `done` gets the entry's index. */
  #take(
    replica: MovingReplica,
    step: SlotStep,
    move: Step,
    done?: (index: number) => void,
  ): boolean {
    const endHandOff = step === 'give' ? replica.caching.leases.beginHandOff() : undefined;
    if (step === 'give' && endHandOff === undefined) return false;
    const { attempt, end, first, group, reshard } = move;
    const walk = this.#walk;
    // When the target starts serving the slots, its revision jumps above both groups' revisions. So
    // a key's revision never decreases, and a watch gap reported at this point lies after every
    // watcher's position.
    const latest = Math.max(walk?.store.stats().revision ?? 0, replica.store.stats().revision);
    // Pending writes may be applied first. Each takes one revision, and has at least one byte.
    const unused = latest + replica.memory.pendingBytes + REVISION_JUMP;
    const [portions, revision] =
      step === 'open' ? [walk?.portions ?? 0, unused] : [0, move.revision ?? 0];
    const slots = { group, first, end, attempt, portions, revision };
    const libraries = step === 'open' ? newerLibraries(walk?.store, replica.store) : undefined;
    const control: ControlOp = { kind: 'moveSlots', step, ...slots, libraries, reshard };
    this.#isWaiting = replica.proposeControl(control, Infinity, ({ code, index, message }) => {
      this.#isWaiting = false;
      endHandOff?.();
      if (code === Code.OK) done?.(index);
      else {
        if (walk !== undefined) walk.hasFailed = true;
        this.#parts.log.debug('slot migration delayed', {
          group: replica.group,
          step,
          code,
          message,
        });
      }
    });
    if (!this.#isWaiting) endHandOff?.();
    return false;
  }

  #stop(): void {
    this.#walk?.walk.stop();
    this.#walk = undefined;
  }
}

/** A change of functions that reached the source before it gave up the slots must go with them. */
function newerLibraries(source: StateMachine | undefined, target: StateMachine) {
  const table = source?.keyView(0).libraries;
  const isNewer = table !== undefined && table.version > target.keyView(0).libraries.version;
  return isNewer ? bytesOfBinary(encodeLibraries(table)) : undefined;
}

/** The source of the split or merge keeps the account of both budgets, also while slots return. */
function partnersOf({ kind, source, target }: Job): [MovingReplica, MovingReplica] {
  return kind === 'return' ? [target, source] : [source, target];
}

/** A cancellation ends a copy, but not the deletion of keys. */
function isWanted({ attempt }: Walk, job: Job | undefined): boolean {
  return job !== undefined && (attempt === 0 || (job.kind !== 'stop' && job.kind !== 'tidy'));
}

const nothing = { attempt: 0, end: 0, first: 0, group: 0 };

/**
 * Whether both replicas still lead in the same terms as when the scan began, and no chunk was lost.
 */
function isGoingOn({ from, hasFailed, into, store, terms, walk }: Walk): boolean {
  const isSame = from.leads && into.leads && from.term === terms[0] && into.term === terms[1];
  return isSame && from.store === store && !hasFailed && !walk.isBroken;
}
