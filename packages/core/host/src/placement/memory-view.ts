/**
 * One node's view of the memory of all shards. It tells a leader how much its writes may wait for,
 * and how much it may take without the planner. See docs/internals/sharding.md#memory.
 *
 * Without plans, a shard or pair that needs more raises its own budget into memory that its nodes'
 * other shards do not use. Those see their node overbooked in the next heartbeat, and give up
 * unused memory. They evict nothing for it.
 */
import { noReach, type Reach } from '../replica/loan-wait.js';
import type { MovingReplica } from './migration-job.js';
import {
  leastPart,
  type Meta,
  nodeBudget,
  type Reports,
  ROUNDING_SLOTS,
  shardsByNode,
} from './shard-memory.js';

/**
 * A shard's memory in parts of a node. Slots could not be added up, because shards apply a new
 * `cluster.slots_per_node` at different times.
 */
interface Holding {
  /** Includes the budget of `partner`, unless that is 0. */
  readonly budget: number;
  readonly partner: number;
  readonly used: number;
  readonly pinned: number;
  /** The budget that its waiting writes ask for. */
  readonly waiting: number;
}

/** A borrower also takes this part of the remaining free memory, so that it seldom has to wait. */
const HEADROOM_PART = 1 / 4;

export class MemoryView {
  readonly #meta: Meta;
  readonly #least: number;
  readonly #nodes: readonly number[][];
  readonly #holdings: Map<number, Holding> = new Map();

  constructor(
    meta: Meta,
    reported: Reports,
    replicaOf: (group: number) => MovingReplica | undefined,
  ) {
    this.#meta = meta;
    this.#least = leastPart(meta);
    // The meta group has keys during the first split. It sends no reports, but is on every node.
    this.#nodes = shardsByNode(meta).map((groups) => [0, ...groups]);
    for (const group of new Set(this.#nodes.flat())) {
      const replica = replicaOf(group);
      const isCurrent = replica !== undefined && (group === 0 || replica.isSettled);
      this.#holdings.set(
        group,
        isCurrent ? holdingOf(replica) : reportedHolding(meta, group, reported),
      );
    }
  }

  /**
   * A member's removal lowers the limits, for which the planner needs every shard's report. A shard
   * that must first restore its LRU order delays that by seconds.
   */
  get mayPlansWait(): boolean {
    const meta = this.#meta;
    return meta.settings().eviction !== 'noeviction' && meta.nodes().some(({ leaving }) => leaving);
  }

  /** Whether the shard shares a budget with another, which `SplitBudget` divides. */
  isPaired(group: number): boolean {
    return [...this.#holdings].some(
      ([source, { partner }]) => partner !== 0 && (source === group || partner === group),
    );
  }

  reachOf(group: number, perNode: number): Reach {
    const meta = this.#meta;
    const leftBy = (amount: 'used' | 'pinned'): number =>
      perNode *
      this.#leftFor([group], (other) =>
        Math.max(this.#floorOf(other), this.#holdings.get(other)![amount]),
      );
    const [free, evictable] = [leftBy('used'), leftBy('pinned')];
    const unclaimed = perNode * this.#leftFor([group]);
    // Only a plan makes other shards evict, and there is none during a migration.
    if (meta.groups().split !== undefined) return { free, unclaimed, evictable: free, perNode };
    return group === 0 ? noReach : { free, unclaimed, evictable, perNode };
  }

  /** Returns the next budget of a shard, or of a pair, that has `budget` and needs `need`. */
  resize(groups: readonly number[], budget: number, need: number, perNode: number): number {
    if (need > budget) {
      const free = perNode * this.#leftFor(groups);
      const wanted = Math.ceil(need + (free - need) * HEADROOM_PART);
      return Math.max(budget, Math.min(Math.floor(free), wanted));
    }
    const unused = Math.floor(budget - Math.max(need + 1, this.#least * perNode));
    const parts = this.#nodesOf(groups).map((node) => this.#overbookedPart(node, perNode));
    return budget - Math.ceil(Math.max(0, unused) * Math.max(0, ...parts));
  }

  /** The part of their unused memory that the node's shards must give up. */
  #overbookedPart(node: readonly number[], perNode: number): number {
    const budgets = sumOf(node, (group) => this.#budgetOf(group));
    const excess = budgets - 1;
    if (Math.round(excess * perNode) <= ROUNDING_SLOTS) return 0;
    return excess / Math.max(excess, budgets - sumOf(node, (group) => this.#keptBy(group)));
  }

  /** What the other shards leave on the fullest node of these. */
  #leftFor(groups: readonly number[], amountOf = (one: number) => this.#keptBy(one)): number {
    const others = this.#nodesOf(groups).map((node) => node.filter((one) => !groups.includes(one)));
    return 1 - Math.max(0, ...others.map((node) => sumOf(node, amountOf)));
  }

  #nodesOf(groups: readonly number[]): number[][] {
    return this.#nodes.filter((node) => groups.some((group) => node.includes(group)));
  }

  #budgetOf(group: number): number {
    const { budget, partner } = this.#holdings.get(group)!;
    return partner === 0 ? budget : budget - (this.#holdings.get(partner)?.budget ?? 0);
  }

  #floorOf(group: number, waiting = 0): number {
    return Math.min(this.#budgetOf(group), Math.max(this.#least, waiting));
  }

  #keptBy(group: number): number {
    const { used, waiting } = this.#holdings.get(group)!;
    return Math.max(used, this.#floorOf(group, waiting));
  }
}

function holdingOf({ memory, store }: MovingReplica): Holding {
  const { partner = 0, pool = 0 } = store.slots.state.grant ?? {};
  const perNode = store.slotsPerNode();
  return {
    budget: (pool || store.slots.budget) / perNode,
    partner,
    used: store.slotsNeeded() / perNode,
    pinned: Math.ceil(store.slotsPinned()) / perNode,
    waiting: memory.waitingSlots / perNode,
  };
}

/** Writes wait for the memory of a shard that has not reported, but none is taken from it. */
function reportedHolding(meta: Meta, group: number, reported: Reports): Holding {
  const report = reported(group);
  const perNode = report?.demand?.slotsPerNode ?? nodeBudget(meta);
  if (report === undefined) {
    const share = meta.groups().slots.filter((owner) => owner === group).length / perNode;
    return { budget: share, partner: 0, used: 0, pinned: 0, waiting: share };
  }
  const { budgetSlots, demand, partner = 0, slots, usedSlots } = report;
  return {
    budget: (budgetSlots || slots) / perNode,
    partner,
    used: usedSlots / perNode,
    pinned: (demand?.pinnedSlots ?? usedSlots) / perNode,
    waiting: (demand?.waitingSlots ?? 0) / perNode,
  };
}

function sumOf(groups: readonly number[], amountOf: (group: number) => number): number {
  return groups.reduce((sum, group) => sum + amountOf(group), 0);
}
