/**
 * Divides the memory of a split's source between it and the new shard that slots are migrating to.
 * Data need not be spread evenly over slots, so each gets what its keys occupy plus a part of the
 * free memory. All amounts are counted in slots: the cache limits of a shard with that many slots.
 * See docs/internals/sharding.md#memory.
 *
 * The two budgets are set with log entries. An import evicts nothing, and neither does rounding
 * while the pair's nodes have room.
 *
 * While slots migrate, any shard that needs more takes unused memory from the others, which evict
 * nothing, so a node can exceed its limits until the next plan. During that time, a full node also
 * rejects a value that is larger than its shard's whole budget.
 */
import { Code, type ControlOp } from '@cashe/codec';
import type { GroupsState } from '@cashe/store';
import type { Replica } from '../replica/replica.js';
import { divideMemory, fixedShard } from './budget-plan.js';
import type { MemoryView } from './memory-view.js';

type Party = Pick<Replica, 'group' | 'store' | 'proposeControl' | 'memory'>;
type SetBudget = Extract<ControlOp, { kind: 'setBudget' }>;

interface Demand {
  /** The slots that the shard owns. */
  readonly slots: number;
  /** The memory that its keys occupy. */
  readonly used: number;
}

interface Memory {
  readonly budget: number;
  readonly used: number;
  /** Includes the writes that wait for memory. */
  readonly need: number;
  readonly isWaiting: boolean;
}

/** Two budgets are rounded to whole slots, so they hold all data only if this much is free. */
const FREE_SLOTS_MIN = 2;

/**
 * The planner gets this many periodic checks to correct an overbooked node. A node is overbooked if
 * a shard has taken free memory without a plan. After about 2 s, the other shards give up their
 * unused memory by themselves.
 */
const OVERBOOKED_CHECKS_MAX = 20;

export class SplitBudget {
  /** By shard, the consecutive checks that found one of its nodes overbooked. */
  readonly #overbooked: Map<number, number> = new Map();
  #inFlight = 0;
  /** Undefined until the first periodic check. */
  #view: MemoryView | undefined;
  /** The pair releases memory once for each view of the nodes' memory. */
  #hasResized = false;
  /** The view may lack the keys that the source has just given to its previous partner. */
  #isViewOld = false;

  observe(view: MemoryView): void {
    this.#view = view;
    this.#hasResized = this.#isViewOld = false;
  }

  /**
   * Lets a shard take free memory, or give up unused memory of an overbooked node. It first leaves
   * time for the planner or for `rebalance`, if one of them is in charge of it.
   */
  resize(shard: Party, isMigrating: boolean): void {
    const { group, memory, store } = shard;
    const { budget, count, state } = store.slots;
    if (this.#view === undefined || count === 0 || memory.isResizing) return;
    if (group === 0 && !isMigrating) return;
    const { isWaiting, need, used } = this.#memoryOf(shard);
    const slots = this.#view.resize([group], budget, need, store.slotsPerNode());
    const isPaired = this.#view.isPaired(group);
    const checks = slots < budget && !isPaired ? (this.#overbooked.get(group) ?? 0) + 1 : 0;
    this.#overbooked.set(group, checks);
    const mayTake =
      isWaiting && memory.wait.isOverdue(Math.min(used, budget), this.#view.mayPlansWait);
    const isOverdue = mayTake || checks > OVERBOOKED_CHECKS_MAX;
    if (slots === budget || !(isOverdue || (isMigrating && !isPaired))) return;
    const { partner, pool } = state.grant ?? {};
    this.#propose(shard, { ...setBudget(slots, partner, pool), isSoft: true });
  }

  /** Returns true if the next slots may move. Otherwise it is setting up the two budgets. */
  prepare(source: Party, target: Party): boolean {
    if (this.#inFlight > 0) return false;
    if (source.store.slots.state.grant?.partner !== target.group) {
      const slots = source.store.slots.budget;
      const pool = slots + target.store.slots.budget;
      // A source that has given up everything gets slots back if that is cancelled.
      const control = setBudget(Math.max(1, slots), target.group, pool);
      this.#isViewOld = true;
      this.#propose(source, control);
      return false;
    }
    const isGranted = target.store.slots.state.grant !== undefined;
    this.rebalance(source, target);
    return isGranted;
  }

  /**
   * Gives each shard half of the free memory whenever one has used up half of its part, so that
   * either can grow until both together are full. Must not be called while a migration step is in
   * flight, because the end of an import changes the target's budget.
   */
  rebalance(source: Party, target: Party): void {
    const { giving, grant, hasStrays } = source.store.slots.state;
    if (grant?.partner !== target.group || giving !== undefined || this.#inFlight > 0) return;
    const granted = target.store.slots.state.grant?.slots ?? 0;
    const [from, to] = [this.#memoryOf(source), this.#memoryOf(target)];
    const isWaiting = from.isWaiting || to.isWaiting;
    // Until the source has deleted the keys that have moved, both shards need room for them.
    const held = hasStrays ? Math.max(grant.pool, grant.slots + granted) : grant.pool;
    const need = from.need + to.need;
    const total = hasStrays && !isWaiting ? held : this.#resized(source, target, held, need);
    const pool = Math.max(1, grant.pool + total - held);
    const wanted = within(total, Math.round(fairPart(total, to, from)));
    const rest = Math.max(1, total - wanted);
    const isBalanced =
      Math.abs(wanted - granted) <= (isWaiting ? 0 : Math.max(1, (total - need) / 4));
    if (granted > 0 && isBalanced && pool === grant.pool && grant.slots + granted === wanted + rest)
      return;
    const isSoft = this.#isSoft(source, target, wanted >= to.used && rest >= from.used);
    // Soft budgets stay above the data, so proposing lower ones again would change nothing.
    const isKept = (slots: number, { budget, used }: Memory): boolean =>
      budget === Math.max(slots, Math.min(budget, Math.ceil(used)));
    if (isSoft && granted > 0 && pool === grant.pool && isKept(wanted, to) && isKept(rest, from))
      return;
    this.#propose(source, { ...setBudget(rest, target.group, pool), isSoft });
    this.#propose(target, { ...setBudget(wanted), isSoft });
  }

  #resized(source: Party, target: Party, total: number, need: number): number {
    const mayRelease = need + FREE_SLOTS_MIN <= total;
    if (!this.#view || this.#isViewOld || (mayRelease && this.#hasResized)) return total;
    this.#hasResized = true;
    const groups = [source.group, target.group];
    return this.#view.resize(groups, total, need + FREE_SLOTS_MIN, source.store.slotsPerNode());
  }

  #memoryOf({ memory, store }: Party): Memory {
    const { budget } = store.slots;
    const used = store.slotsNeeded();
    const waiting = this.#view === undefined ? 0 : memory.waitingSlots;
    return { budget, used, need: Math.max(used, waiting), isWaiting: waiting > budget };
  }

  /**
   * Budgets evict only if the data exceeds one of them and the pair's nodes have no more memory for
   * it. A pair can be full, or lose a slot to rounding, before it may take that memory.
   */
  #isSoft(source: Party, target: Party, fits: boolean): true | undefined {
    if (this.#view === undefined) return undefined;
    if (fits) return true;
    const need = demandOf(source).used + demandOf(target).used + FREE_SLOTS_MIN;
    const groups = [source.group, target.group];
    return this.#view.resize(groups, 0, need, source.store.slotsPerNode()) >= need || undefined;
  }

  /**
   * Returns true once the shard has a grant, which an import raises by what it adds. After the move
   * of a transit slot, the planner takes that memory from the source.
   */
  grant(target: Party): boolean {
    if (this.#inFlight > 0) return false;
    if (target.store.slots.state.grant !== undefined) return true;
    this.#propose(target, setBudget(target.store.slots.budget));
    return false;
  }

  /** Sets the final budgets once the target has all its slots. The source's is set last. */
  finish(source: Party, target: Party): void {
    const { grant } = source.store.slots.state;
    if (grant === undefined || this.#inFlight > 0) return;
    const [rest, part] = [demandOf(source), demandOf(target)];
    // A cancelled first split returns all memory to group 0, even if the pool has shrunk.
    const isAlone = target.group === 0 && part.slots === target.store.slots.state.map.length;
    const budget = isAlone ? part.slots : finalBudget(grant.pool, part, rest);
    const left = rest.slots === 0 ? 0 : Math.max(1, grant.pool - budget);
    const isSoft = this.#isSoft(source, target, budget >= part.used && left >= rest.used);
    this.#propose(target, { ...setBudget(budget === part.slots ? 0 : budget), isSoft }, () => {
      this.#propose(source, { ...setBudget(left === rest.slots ? 0 : left), isSoft });
    });
  }

  /**
   * Ends the partnership of a source whose split is over, which remains if single-node recovery
   * lost its last entry. The shard would seem to migrate for ever.
   */
  release(source: Party, { slots, split }: GroupsState): void {
    const { grant } = source.store.slots.state;
    if (grant === undefined || split !== undefined || this.#inFlight > 0) return;
    if (grant.partner && slots.includes(grant.partner)) {
      this.#propose(source, setBudget(grant.slots));
    } else if (source.group === 0 && slots.every((owner) => owner === 0)) {
      // No plan covers group 0, which gets all memory back after a cancelled first split.
      this.#propose(source, setBudget(0));
    }
  }

  #propose(replica: Party, control: SetBudget, done?: () => void): void {
    const isQueued = replica.proposeControl(control, Infinity, ({ code }) => {
      this.#inFlight -= 1;
      if (code === Code.OK) done?.();
    });
    if (isQueued) this.#inFlight += 1;
  }
}

/** One shard's part of `total`. Data comes first, then waiting writes, and the rest is halved. */
function fairPart(total: number, one: Memory, other: Memory): number {
  const free = total - one.used - other.used;
  if (free < 0) return Math.min(one.used, one.budget);
  const margin = Math.min(free, FREE_SLOTS_MIN) / 2;
  const part = one.need + Math.max(0, total - one.need - other.need) / 2;
  return Math.max(one.used + margin, Math.min(part, total - other.used - margin));
}

/** Returns the new shard's part of `pool`. The planner divides it as if no key could be evicted. */
export function finalBudget(pool: number, part: Demand, rest: Demand): number {
  if (part.slots === 0) return 0;
  // A pool of one slot cannot be divided, so each shard gets one.
  if (rest.slots === 0 || pool === 1) return pool;
  const bySlots = Math.round((pool * part.slots) / (part.slots + rest.slots));
  const shards = [fixedShard(part.used, bySlots), fixedShard(rest.used, pool - bySlots)];
  return within(pool, divideMemory(shards, [{ shards: [0, 1], slots: pool }])[0]!);
}

export function setBudget(slots: number, partner: number = 0, pool: number = 0): SetBudget {
  return { kind: 'setBudget', slots, partner, pool };
}

/** Limits a budget so that both shards have one; 0 would mean that it follows the slots. */
function within(total: number, budget: number): number {
  return Math.max(1, Math.min(total - 1, budget));
}

function demandOf({ store }: Party): Demand {
  return { slots: store.slots.count, used: store.slotsNeeded() };
}
