/**
 * Divides the memory of a split's source between it and the new shard that slots are migrating to.
 * Data need not be spread evenly over slots, so each gets what its keys occupy plus a part of the
 * free memory. All amounts are counted in slots: the cache limits of a shard with that many slots.
 * See docs/internals/sharding.md#memory-during-a-split.
 */
import { Code, type ControlOp } from '@cashe/codec';
import type { NodeRecord } from '@cashe/store';
import { outdatedMember } from '../context/version-gate.js';
import type { Replica } from '../replica/replica.js';

type Party = Pick<Replica, 'group' | 'store' | 'proposeControl'>;
type SetBudget = Extract<ControlOp, { kind: 'setBudget' }>;

interface Demand {
  /** The slots that the shard owns. */
  readonly slots: number;
  /** The memory that its keys occupy. */
  readonly used: number;
}

/** A cache counts as full if less than this fraction of it is free. */
const FULL_BELOW = 1 / 32;
/** Shards whose data differs from their share by at most this fraction count as evenly filled. */
const CHANCE_SKEW = 1 / 16;
/**
 * The fraction of its share that a shard of a full `lru` cache keeps. Such a cache stays full, so a
 * loan would never be returned, and the lender could cache next to nothing.
 */
const KEPT_WHEN_FULL = 1 / 4;

export class SplitBudget {
  #inFlight = 0;

  /**
   * Returns true if the next slots may move. Otherwise it is setting up the two budgets. While a
   * member is too old for budgets, the limits follow the slots.
   */
  prepare(source: Party, target: Party, members: readonly NodeRecord[]): boolean {
    if (this.#inFlight > 0) return false;
    if (!arePartners(source, target)) {
      const slots = budgetOf(source);
      const control = setBudget(slots, target.group, slots + budgetOf(target));
      if (outdatedMember(members, control) !== undefined) return true;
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
    const { pool } = grant;
    const granted = target.store.slots.state.grant?.slots ?? 0;
    const used = target.store.slotsNeeded();
    const free = pool - used - source.store.slotsNeeded();
    const fair = Math.round(free < 0 ? Math.min(used, budgetOf(target)) : used + free / 2);
    // Until the source has deleted the keys that have moved, both shards need room for them.
    const total = hasStrays ? Math.max(pool, grant.slots + granted) : pool;
    const wanted = within(total, hasStrays ? Math.max(fair, granted) : fair);
    const rest = Math.max(1, total - wanted);
    const isBalanced = Math.abs(wanted - granted) <= Math.max(1, free / 4);
    if (granted > 0 && isBalanced && grant.slots + granted === wanted + rest) return;
    this.#propose(source, setBudget(rest, target.group, pool));
    this.#propose(target, setBudget(wanted));
  }

  /** Sets the final budgets once the target has all its slots. The source's is set last. */
  finish(source: Party, target: Party): void {
    const { grant } = source.store.slots.state;
    if (grant === undefined || this.#inFlight > 0) return;
    const [rest, part] = [demandOf(source), demandOf(target)];
    const isEvicting = source.store.settings().eviction === 'lru';
    const budget = finalBudget(grant.pool, part, rest, isEvicting);
    const left = rest.slots === 0 ? 0 : Math.max(1, grant.pool - budget);
    this.#propose(target, setBudget(budget === part.slots ? 0 : budget), () => {
      this.#propose(source, setBudget(left === rest.slots ? 0 : left));
    });
  }

  #propose(replica: Party, control: SetBudget, done?: () => void): void {
    const isQueued = replica.proposeControl(control, Infinity, ({ code }) => {
      this.#inFlight -= 1;
      if (code === Code.OK) done?.();
    });
    if (isQueued) this.#inFlight += 1;
  }
}

/**
 * Returns the new shard's part of `pool`. It is in proportion to the slots if that leaves each
 * shard at least half of its proportional part of the free memory. Otherwise the emptier shard
 * keeps just that half, and lends the rest.
 */
export function finalBudget(pool: number, part: Demand, rest: Demand, isEvicting: boolean): number {
  // A pool of one slot cannot be divided, so each shard gets one.
  if (rest.slots === 0 || pool === 1) return pool;
  const fraction = part.slots / (part.slots + rest.slots);
  const bySlots = Math.round(pool * fraction);
  const byData = (pool * part.used) / (part.used + rest.used);
  const free = pool - part.used - rest.used;
  // A full cache evicts anyway, and one with evenly spread keys should get even shares.
  const isEven = Math.abs(byData - bySlots) <= Math.min(bySlots, pool - bySlots) * CHANCE_SKEW;
  if (isEvicting && free < pool * FULL_BELOW) {
    if (isEven) return within(pool, bySlots);
    const highest = pool - (pool - bySlots) * KEPT_WHEN_FULL;
    return within(pool, Math.round(Math.min(highest, Math.max(bySlots * KEPT_WHEN_FULL, byData))));
  }
  const least = Math.ceil(part.used + (free * fraction) / 2);
  const most = Math.floor(pool - rest.used - (free * (1 - fraction)) / 2);
  if (least > most) return within(pool, Math.round(byData));
  return within(pool, bySlots < least ? most : bySlots > most ? least : bySlots);
}

export function setBudget(slots: number, partner: number = 0, pool: number = 0): SetBudget {
  return { kind: 'setBudget', slots, partner, pool };
}

/** Limits a budget so that both shards have one; 0 would mean that it follows the slots. */
function within(total: number, budget: number): number {
  return Math.max(1, Math.min(total - 1, budget));
}

function arePartners(source: Party, target: Party): boolean {
  return source.store.slots.state.grant?.partner === target.group;
}

function budgetOf({ store }: Party): number {
  return store.slots.state.grant?.slots ?? store.slots.count;
}

function demandOf({ store }: Party): Demand {
  return { slots: store.slots.count, used: store.slotsNeeded() };
}
