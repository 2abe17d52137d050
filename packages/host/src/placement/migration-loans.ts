/**
 * Moves free memory between shards while a migration or a failure suspends the planner. A leader
 * raises its own budget into what its nodes' other shards do not use, and they lower theirs when
 * they see their node overbooked. See docs/internals/sharding.md#during-a-migration.
 */
import type { Reach } from '../replica/loan-wait.js';
import type { MovingReplica } from './migration-job.js';
import { leastBudget, type Meta, nodeBudget, type Reports, shardsByNode } from './shard-memory.js';

/** A shard's memory, in slots. */
interface Holding {
  /** Includes the budget of `partner`, unless that is 0. */
  readonly budget: number;
  readonly partner: number;
  readonly used: number;
  readonly waiting: number;
}

/** A borrower also takes this part of the remaining free memory, so that it seldom has to wait. */
const HEADROOM_PART = 1 / 4;
/** Rounding overbooks a node by up to this many slots. */
const ROUNDING_SLOTS = 2;

/** The memory of all shards at one moment. */
export class MigrationLoans {
  readonly #perNode: number;
  readonly #least: number;
  readonly #nodes: readonly number[][];
  readonly #holdings: Map<number, Holding> = new Map();

  constructor(
    meta: Meta,
    reported: Reports,
    replicaOf: (group: number) => MovingReplica | undefined,
  ) {
    this.#perNode = nodeBudget(meta);
    this.#least = leastBudget(meta.settings(), this.#perNode);
    // The meta group has keys during the first split. It sends no reports, but is on every node.
    this.#nodes = shardsByNode(meta).map((groups) => [0, ...groups]);
    for (const group of new Set(this.#nodes.flat())) {
      const replica = replicaOf(group);
      const isCurrent = replica !== undefined && (group === 0 || replica.isSettled);
      const slots = (): number =>
        group === 0 ? 0 : meta.groups().slots.filter((owner) => owner === group).length;
      this.#holdings.set(
        group,
        isCurrent ? holdingOf(replica) : reportedHolding(reported(group), slots),
      );
    }
  }

  /** Whether the shard shares a budget with another, which `SplitBudget` divides. */
  isPaired(group: number): boolean {
    return [...this.#holdings].some(
      ([source, { partner }]) => partner !== 0 && (source === group || partner === group),
    );
  }

  reachOf(group: number): Reach {
    const free = this.#freeFor([group]);
    return { free, evictable: free, perNode: this.#perNode };
  }

  /** Returns the next budget of a shard, or of a pair, that has `budget` and needs `need`. */
  resize(groups: readonly number[], budget: number, need: number): number {
    if (need > budget) {
      const free = this.#freeFor(groups);
      const wanted = Math.ceil(need + (free - need) * HEADROOM_PART);
      return Math.max(budget, Math.min(Math.floor(free), wanted));
    }
    const kept = Math.max(need + 1, this.#least);
    const part = Math.max(0, ...this.#nodesOf(groups).map((node) => this.#overbookedPart(node)));
    const released = Math.ceil(Math.max(0, Math.floor(budget - kept)) * part);
    return budget - released;
  }

  /** The part of their unused memory that the node's shards must give up. */
  #overbookedPart(node: readonly number[]): number {
    const budgets = sumOf(node, (group) => this.#budgetOf(group));
    const excess = budgets - this.#perNode;
    if (excess <= ROUNDING_SLOTS) return 0;
    return excess / Math.max(excess, budgets - sumOf(node, (group) => this.#keptBy(group)));
  }

  #freeFor(groups: readonly number[]): number {
    const keptByOther = (group: number): number =>
      groups.includes(group) ? 0 : this.#keptBy(group);
    const loads = this.#nodesOf(groups).map((node) => sumOf(node, keptByOther));
    return this.#perNode - Math.max(0, ...loads);
  }

  #nodesOf(groups: readonly number[]): number[][] {
    return this.#nodes.filter((node) => groups.some((group) => node.includes(group)));
  }

  #budgetOf(group: number): number {
    const { budget, partner } = this.#holdings.get(group)!;
    return partner === 0 ? budget : budget - (this.#holdings.get(partner)?.budget ?? 0);
  }

  #keptBy(group: number): number {
    const { used, waiting } = this.#holdings.get(group)!;
    return Math.max(used, Math.min(this.#budgetOf(group), Math.max(this.#least, waiting)));
  }
}

function holdingOf({ memory, store }: MovingReplica): Holding {
  const { partner = 0, pool = 0 } = store.slots.state.grant ?? {};
  return {
    budget: pool || store.slots.budget,
    partner,
    used: store.slotsNeeded(),
    waiting: memory.waitingSlots,
  };
}

/** A shard that has not reported counts as filling the share of its slots. */
function reportedHolding(report: ReturnType<Reports>, slots: () => number): Holding {
  if (report === undefined) return { budget: slots(), partner: 0, used: slots(), waiting: 0 };
  const { budgetSlots, demand, partner = 0, usedSlots: used } = report;
  return { budget: budgetSlots || report.slots, partner, used, waiting: demand?.waitingSlots ?? 0 };
}

function sumOf(groups: readonly number[], amountOf: (group: number) => number): number {
  return groups.reduce((sum, group) => sum + amountOf(group), 0);
}
