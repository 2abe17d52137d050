/**
 * Runs budget-plan.ts on the meta group's leader. A plan is a change of settings, so it reaches
 * each shard together with the `cluster.slots_per_node` that it counts in, and the settings
 * revision in a shard's report acknowledges it. See docs/internals/sharding.md#memory.
 *
 * A deposed leader cannot change a setting, and so cannot make a plan. A lowered `cache.max_bytes`
 * or `cache.capacity` evicts with the next plan, which waits for a migration to end.
 */
import {
  decodeShardBudgets,
  emptyPlan,
  encodeShardBudgets,
  type SettingsChanges,
  SLOT_COUNT,
} from '@cashe/codec';
import { shardsOf } from '@cashe/store';
import type { Clock, Logger } from '../ports.js';
import { type BudgetShard, heldBy, planBudgets, rivalsOnFullNodes } from './budget-plan.js';
import {
  assigned,
  leastPart,
  type Meta,
  nodeBudget,
  type Reports,
  shardsByNode,
} from './shard-memory.js';

interface BudgetParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly reported: Reports;
}

interface KnownShard extends BudgetShard {
  readonly group: number;
  /** The settings revision of its report. */
  readonly revision: number;
  /** Its budget once it has the latest plan. `budget` is the higher of the two. */
  readonly planned: number;
  /** The `cluster.slots_per_node` that the amounts count in. */
  readonly perNode: number;
}

/**
 * After this time, a shard that has not acknowledged a plan keeps its memory, and the rest go on.
 * They never lose memory to it. A new leader of the meta group still needs one current report from
 * every shard.
 */
const ACKNOWLEDGE_MS_MAX = 1_000;
/** Plans and replica moves wait for each other at most this long. */
const PLACEMENT_WAIT_MS_MAX = 5_000;
/** There are no plans during a migration. One that moves no slot for this long may be stuck. */
const MIGRATION_WAIT_MS_MAX = 60_000;

export class Budgets {
  readonly #parts: BudgetParts;
  /** Each shard's last report that had the latest settings. */
  readonly #known: Map<number, KnownShard> = new Map();
  #plannedAtMs = Number.NEGATIVE_INFINITY;
  #waiting = { stage: '', sinceMs: 0 };

  constructor(parts: BudgetParts) {
    this.#parts = parts;
  }

  /** Whether budgets have just changed, so that the reported ones may be half way to their goal. */
  get areChanging(): boolean {
    return this.#parts.clock.nowMs() - this.#plannedAtMs < ACKNOWLEDGE_MS_MAX;
  }

  /** Called while another node may plan. */
  forget(): void {
    this.#known.clear();
  }

  /**
   * Returns new budgets to log, or whether the next placement step may start. `perNode` is the
   * value of `cluster.slots_per_node` after that step, and undefined if no step is pending.
   * `isBalanced` means that no further step will follow.
   */
  next(
    meta: Meta,
    perNode: number | undefined,
    isBalanced: boolean,
  ): SettingsChanges | 'wait' | 'go' {
    const { clock, log, reported } = this.#parts;
    const { split } = meta.groups();
    const stage = `${perNode !== undefined} ${split && reported(split.group)?.slots}`;
    if (stage !== this.#waiting.stage) this.#waiting = { stage, sinceMs: clock.nowMs() };
    const waitedMs = perNode === undefined ? 0 : clock.nowMs() - this.#waiting.sinceMs;
    const isLate = waitedMs > (split === undefined ? PLACEMENT_WAIT_MS_MAX : MIGRATION_WAIT_MS_MAX);
    const shards = this.#observe(meta);
    const isCurrent =
      shards?.every(({ revision }) => revision === meta.settingsRevision()) === true;
    if (shards !== undefined && !isCurrent && this.areChanging) return 'wait';
    const now = nodeBudget(meta);
    const isLeaving = meta.nodes().some(({ leaving }) => leaving);
    // Shards have taken or kept memory by themselves. Placement must not act on such budgets.
    if (isCurrent && !isLate && assigned(meta, reported) > SLOT_COUNT) {
      const plan = this.#plan(meta, shards, isLeaving ? now : perNodeForData(meta, shards));
      if (plan) return plan;
    }
    if (perNode === undefined || perNode <= now) {
      const plan = shards && !isLate && this.#plan(meta, shards, now);
      if (plan) return plan;
      // An unacknowledged plan may be about to raise budgets.
      if (perNode !== undefined) return perNode < now && !isCurrent ? 'wait' : 'go';
      return (isBalanced && isCurrent && this.#planUnevenNodes(meta, shards)) || 'go';
    }
    // All limits are about to fall by the same factor. The same entry has a plan for the lower
    // ones, so that emptier shards make room for data that would not fit.
    const reports = shardsOf(meta.groups()).flatMap(({ group }) => reported(group) ?? []);
    const overfull = reports.filter(
      ({ budgetSlots, slots, usedSlots }) => usedSlots * perNode > (budgetSlots || slots) * now,
    );
    const used = reports.map(({ usedSlots }) => usedSlots);
    const couldFit = used.reduce((sum, slots) => sum + slots, 0) * perNode <= SLOT_COUNT * now;
    const keepsAll = overfull.length === 0 || (split !== undefined && (couldFit || !isLeaving));
    if (keepsAll && used.some((slots) => slots > 1)) {
      // An empty plan lets each shard keep what it uses, which may be more than it has reported.
      return { slotsPerNode: perNode, shardBudgets: emptyPlan(meta.settingsRevision()) };
    }
    if (overfull.length === 0) return 'go';
    if (!isCurrent && !isLate && (isLeaving || split === undefined)) return 'wait';
    const plan = isCurrent ? this.#plan(meta, shards, perNode) : undefined;
    const planned = decodeShardBudgets(plan?.shardBudgets ?? '').budgets;
    const groups = overfull
      .filter(({ group, usedSlots }) => (usedSlots - 1) * perNode > (planned.get(group) ?? 0) * now)
      .map(({ group }) => group);
    if (isLeaving && groups.length > 0)
      log.warn('the data does not fit the remaining nodes', { groups });
    return plan ?? 'go';
  }

  /** Undefined unless budgets can be planned, and every shard's memory is known. */
  #observe(meta: Meta): KnownShard[] | undefined {
    if (meta.groups().split !== undefined) return void this.forget();
    const perNode = nodeBudget(meta);
    const least = Math.ceil(leastPart(meta) * perNode);
    const shards = shardsOf(meta.groups()).map(({ end, first, group }) => {
      const report = this.#parts.reported(group);
      const share = end - first;
      const isIdle = report?.slots === share && !report.isMovingSlots;
      if (isIdle && report.demand && report.settingsRevision === meta.settingsRevision()) {
        const { budgetSlots, demand, settingsRevision: revision, usedSlots } = report;
        const budget = budgetSlots || share;
        // A shard without writes reports seldom, and its cold keys age meanwhile.
        const idleMs = demand.growthSlots > 0 ? 0 : this.#parts.clock.nowMs() - report.receivedMs;
        this.#known.set(group, {
          ...demand,
          coldAgeMs: demand.coldAgeMs + idleMs,
          // No key is evicted for the growth of a shard whose keys may be about to leave. The
          // extra slot covers the rounding of an import.
          ...(meta.settings().nextKeyGroups && { warmSlots: usedSlots + 1 }),
          budget,
          group,
          least,
          perNode,
          planned: budget,
          revision,
          share,
          usedSlots,
        });
      }
      return this.#known.get(group);
    });
    return shards.every((one) => one !== undefined) ? shards : undefined;
  }

  /**
   * Budgets add up to at most all slots, which leaves the emptier nodes partly unused. A full
   * cluster reaches that memory by counting in the slots of an average node.
   */
  #planUnevenNodes(meta: Meta, shards: readonly KnownShard[]): SettingsChanges | undefined {
    const nodes = shardsByNode(meta);
    const loads = nodes
      .flat()
      .map((group) => shards.find((one) => one.group === group)?.budget ?? 0);
    const average = Math.ceil(loads.reduce((sum, load) => sum + load, 0) / nodes.length);
    const isFull = shards.some(
      (one) => Math.max(one.usedSlots + one.growthSlots, one.wantedSlots) > one.budget,
    );
    const isAssigned = assigned(meta, this.#parts.reported) === SLOT_COUNT;
    if (!isFull || !isAssigned || average > nodeBudget(meta) * (31 / 32)) return undefined;
    return this.#plan(meta, shards, average);
  }

  #plan(meta: Meta, known: readonly KnownShard[], perNode: number): SettingsChanges | undefined {
    const revision = meta.settingsRevision();
    const live = known.filter((one) => one.revision === revision);
    const silent = known.filter((one) => one.revision !== revision);
    const budgets = new Map(silent.map(({ group, planned }) => [group, planned]));
    // A shard that has not reported may still exceed its latest budget. That keeps the others from
    // growing, but must not make them evict.
    const leftOf = (slots: number, sharing: readonly KnownShard[]): number => {
      let [left, budgeted] = [slots, 0];
      for (const one of sharing) {
        if (one.revision === revision) budgeted += one.budget;
        else left -= Math.ceil(heldBy(one) * Math.max(1, perNode / one.perNode));
      }
      return Math.max(left, Math.min(slots, budgeted));
    };
    const nodes = shardsByNode(meta).map((groups) => {
      const isHosted = ({ group }: KnownShard): boolean => groups.includes(group);
      return {
        shards: [...live.keys()].filter((at) => isHosted(live[at]!)),
        slots: leftOf(perNode, known.filter(isHosted)),
        unusedSlots: silent
          .filter(isHosted)
          .reduce((sum, one) => sum + heldBy(one) - one.usedSlots, 0),
      };
    });
    const factor = perNode / nodeBudget(meta);
    const shards = live.map((one) => scaled(one, factor));
    const unchanged = factor !== 1 ? shards.map(({ budget }) => budget) : undefined;
    const next = planBudgets(shards, nodes, leftOf(SLOT_COUNT, known)) ?? unchanged;
    if (next === undefined) return undefined;
    const evictions = new Map<number, number>();
    // After a join, the data can exceed all slots until `cluster.slots_per_node` has fallen. That
    // lowers every budget, but must evict nothing from a shard whose nodes have room.
    const usedSlots = shards.reduce((sum, one) => sum + one.usedSlots, 0);
    const isShrinking = factor > 1 || meta.nodes().some(({ leaving }) => leaving);
    const rivals = usedSlots > SLOT_COUNT && !isShrinking && rivalsOnFullNodes(shards, nodes);
    for (const [at, one] of shards.entries()) {
      const planned = next[at]!;
      const keepsData = rivals && rivals[at]!.length === 0;
      budgets.set(one.group, planned);
      evictions.set(one.group, keepsData ? 0 : Math.max(0, one.usedSlots - planned));
      this.#known.set(one.group, {
        ...one,
        budget: Math.max(one.budget, planned),
        perNode,
        planned,
      });
    }
    this.#plannedAtMs = this.#parts.clock.nowMs();
    return {
      slotsPerNode: perNode,
      shardBudgets: encodeShardBudgets(revision, { budgets, evictions }),
    };
  }
}

/**
 * The `cluster.slots_per_node` at which all data that fits its nodes also fits the 1,024 slots.
 * Shards on emptier nodes may have taken more during a migration.
 */
function perNodeForData(meta: Meta, shards: readonly KnownShard[]): number {
  const now = nodeBudget(meta);
  const storedIn = (groups: readonly number[]): number =>
    shards
      .filter(({ group }) => groups.includes(group))
      .reduce((sum, { budget, usedSlots }) => sum + Math.min(budget, usedSlots), 0);
  const nodes = shardsByNode(meta);
  let stored = 0;
  for (const { group } of shards) {
    const loads = nodes.filter((node) => node.includes(group)).map(storedIn);
    stored += (storedIn([group]) * now) / Math.max(now, ...loads);
  }
  const rounding = shards.length;
  return stored > SLOT_COUNT + rounding
    ? Math.floor((now * (SLOT_COUNT - rounding)) / stored)
    : now;
}

/** Counts the same memory in slots that are smaller by `factor`. */
function scaled(one: KnownShard, factor: number): KnownShard {
  const up = (slots: number): number => Math.ceil(slots * factor);
  return {
    ...one,
    budget: Math.max(1, Math.floor(one.budget * factor)),
    least: up(one.least),
    usedSlots: up(one.usedSlots),
    pinnedSlots: up(one.pinnedSlots),
    wantedSlots: up(one.wantedSlots),
    waitingSlots: up(one.waitingSlots ?? 0),
    warmSlots: up(one.warmSlots),
    growthSlots: up(one.growthSlots),
  };
}
