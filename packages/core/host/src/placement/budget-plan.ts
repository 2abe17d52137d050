/**
 * Divides memory among shards. Data that cannot be evicted comes first, and the rest goes to the
 * most recently used keys, so that all shards evict keys of about the same age. Amounts are counted
 * in slots: the cache limits of a shard with that many slots. See
 * docs/internals/sharding.md#memory.
 *
 * The planner orders evictions only to make room for data that is already stored, or for waiting
 * writes of a known size, and never for estimated demand. An outdated report can thus delay a
 * write, but cannot cause the eviction of keys that were written after the report.
 */
import type { MemoryDemand } from '../ports.js';
import { FREE_PART_MIN } from '../replica/loan-wait.js';

export interface BudgetShard extends MemoryDemand {
  /** The budget that follows from its slots. */
  readonly share: number;
  readonly budget: number;
  readonly usedSlots: number;
  /** The store lets a shard use this much, whatever its budget. */
  readonly least: number;
}

/** The budgets of these shards, given by index, may add up to `slots`. */
interface Limit {
  readonly shards: readonly number[];
  readonly slots: number;
  /** Further memory of the node, which silent shards hold but do not use. */
  readonly unusedSlots?: number;
}

/** A shard gives up its cold keys if their age exceeds a growing shard's by this factor. */
const AGE_RATIO = 9 / 8;
/** The least fraction by which a shard can grow before it needs another plan. */
const STEP = 1 / 32;
/** With this much growth for its size, a shard replaces all its keys within a second. */
const CHURN_GROWTH = 3 / 2;
/** Rates of writes are less exact than ages, so they change a budget by at least this fraction. */
const CHURN_STEP = 1 / 8;

/**
 * Returns the next budgets, or undefined if they stay. A budget falls at once, but rises only into
 * memory that no shard on its nodes holds any more. A transfer therefore takes two plans.
 */
export function planBudgets(
  shards: readonly BudgetShard[],
  nodes: readonly Limit[],
  totalSlots: number,
): number[] | undefined {
  const limits = [...nodes, { shards: [...shards.keys()], slots: totalSlots }];
  const budgets = shards.map(({ budget }) => budget);
  const targets = divideMemory(shards, nodes, totalSlots);
  const isDue =
    !fits(budgets, limits.slice(-1)) || shards.some((one, at) => pays(one, targets[at]!));
  const goals = isDue ? targets : fill(budgets, targets, limits);
  const room = fill(shards.map(heldBy), goals, nodes);
  const next = goals.map((goal, at) => Math.min(goal, room[at]!));
  return next.some((budget, at) => budget !== budgets[at]) ? next : undefined;
}

/**
 * Returns the budgets that the shards should end up with. It grants memory in this order:
 *
 * 1. Data that cannot be evicted, and all data of shards whose nodes have room.
 * 2. Memory already granted to waiting writes, and then memory for writes that could not be stored
 *    otherwise. A large write asks for enough that all shards on the node evict the same fraction
 *    of their data.
 * 3. Each shard's keys, possibly without its cold keys: the least recently used eighth. A shard
 *    gets no memory for those here if they are AGE_RATIO times as old as the cold keys of a growing
 *    shard on the same full node. The shards thus soon evict keys of about the same age.
 * 4. Other waiting writes, and then room to grow, in proportion to recent growth.
 * 5. The cold keys that step 3 left out.
 * 6. Free memory, until a shard has its share or twice what it will soon use, whichever is more.
 */
export function divideMemory(
  shards: readonly BudgetShard[],
  nodes: readonly Limit[],
  totalSlots: number = Number.POSITIVE_INFINITY,
): number[] {
  const limits = [...nodes, { shards: [...shards.keys()], slots: totalSlots }];
  const shares = shards.map(({ share }) => share);
  if (shards.every((one) => needOf(one) <= one.share * (7 / 8)) && fits(shares, limits))
    return shares;
  let budgets = shards.map(() => 1);
  const grant = (claim: (one: BudgetShard, at: number) => number): void => {
    budgets = fill(budgets, shards.map(claim).map(Math.ceil), limits);
  };
  // Part of what a write needs is of no use to it, so the smallest lack is served in full first.
  const grantInTurn = (claim: (one: BudgetShard) => number): void => {
    const lackOf = (one: BudgetShard): number => claim(one) - one.budget;
    const claiming = shards.filter((one) => claim(one) > 0).sort((a, b) => lackOf(a) - lackOf(b));
    for (const next of claiming) grant((one) => (one === next ? claim(one) : 0));
  };
  const rivals = rivalsOnFullNodes(shards, nodes);
  const kept = shards.map((one, at) => keptBy(one, rivals[at]!));

  grant(floorOf);
  grant(({ pinnedSlots }) => pinnedSlots);
  grant((_, at) => (rivals[at]!.length === 0 ? kept[at]! : 0));
  grant(({ budget, waitingSlots = 0 }) => (waitingSlots <= budget ? waitingSlots : 0));
  grantInTurn(({ wantedSlots }) => wantedSlots);
  grant(({ pinnedSlots }) => pinnedSlots * (1 + STEP));
  grant(({ warmSlots }, at) => Math.min(kept[at]!, warmSlots));
  grant((_, at) => kept[at]!);
  grantInTurn(({ waitingSlots = 0 }) => waitingSlots);
  grant((one, at) => kept[at]! + growthOf(one));
  grant(({ usedSlots }) => usedSlots);
  grant(({ least, share }) => Math.max(least, share * STEP));
  grant((one) => Math.max(one.share, 2 * needOf(one)));
  return budgets;
}

/** A shard that neither grows nor evicts. */
export function fixedShard(used: number, share: number): BudgetShard {
  const usedSlots = Math.ceil(used);
  const idle = { budget: 0, coldAgeMs: 0, growthSlots: 0, least: 0, wantedSlots: 0 };
  return { ...idle, pinnedSlots: usedSlots, share, usedSlots, warmSlots: usedSlots };
}

/** The memory that the shard could not give up. */
function floorOf({ budget, least, pinnedSlots }: BudgetShard): number {
  return Math.min(budget, Math.max(least, pinnedSlots));
}

/**
 * For each shard, the shards of those of its nodes that are nearly full. Only stored data and
 * writes of a known size fill a node, so no estimate can cause an eviction.
 */
export function rivalsOnFullNodes(
  shards: readonly BudgetShard[],
  nodes: readonly Limit[],
): BudgetShard[][] {
  const loads = shards.map((one) => Math.max(floorOf(one), one.usedSlots, one.wantedSlots));
  const full = nodes.filter(
    (node) => sumOf(loads, node) >= (node.slots + (node.unusedSlots ?? 0)) * (1 - FREE_PART_MIN),
  );
  return shards.map((_, at) => {
    const own = full.filter((node) => node.shards.includes(at));
    return own.flatMap((node) => node.shards.map((rival) => shards[rival]!));
  });
}

/** The data that the shard does not give up for the growth of its rivals. */
function keptBy(one: BudgetShard, rivals: readonly BudgetShard[]): number {
  if (rivals.length > 0 && churns(one)) {
    const total = (name: 'growthSlots' | 'usedSlots'): number =>
      rivals.filter(churns).reduce((sum, rival) => sum + rival[name], 0);
    const byRate = Math.floor((total('usedSlots') * one.growthSlots) / total('growthSlots'));
    // Reports cover different parts of a burst, so only a lasting rate takes much of a share.
    return Math.max(byRate, Math.min(one.share, one.warmSlots));
  }
  const isYounger = (rival: BudgetShard): boolean =>
    rival.growthSlots > 0 && rival.coldAgeMs * AGE_RATIO < one.coldAgeMs;
  return rivals.some(isYounger) ? one.warmSlots : Math.max(one.usedSlots, one.warmSlots);
}

/**
 * Whether the shard replaces its keys so fast that their age depends mostly on the moment of its
 * report. Such shards divide their memory by the rates of their writes instead.
 */
function churns({ growthSlots, usedSlots, wantedSlots, warmSlots }: BudgetShard): boolean {
  const mustKeepAll = warmSlots > usedSlots || wantedSlots > 0;
  return growthSlots > usedSlots * CHURN_GROWTH && !mustKeepAll;
}

/** The memory that a shard may occupy until it has a lower budget and has evicted the excess. */
export function heldBy({ budget, usedSlots }: BudgetShard): number {
  return Math.max(budget, usedSlots);
}

function growthOf({ growthSlots, usedSlots }: BudgetShard): number {
  return growthSlots > 0 ? Math.max(growthSlots, usedSlots * STEP) : 0;
}

/** What the shard will soon use if it need not evict. */
function needOf(one: BudgetShard): number {
  return Math.max(one.wantedSlots, one.usedSlots + growthOf(one));
}

/** Whether changing the shard's budget to `target` is worth the log entries that it costs. */
function pays(one: BudgetShard, target: number): boolean {
  const { budget, pinnedSlots, share, waitingSlots = 0, wantedSlots } = one;
  const need = needOf(one);
  if (churns(one) && target < budget && target <= one.warmSlots) return true;
  // A shard returns borrowed memory once it needs much less.
  const isMuchLess = target <= Math.max(share, budget * (3 / 4)) && need <= target * (3 / 4);
  if (target < budget) return budget > share && isMuchLess;
  if (target > budget && Math.max(pinnedSlots, waitingSlots, wantedSlots) > budget) return true;
  const step = churns(one) ? CHURN_STEP : STEP / 2;
  return need > budget / 2 && target - budget > Math.max(budget - one.usedSlots, budget * step);
}

/**
 * Raises `levels` towards `wants`, each by the same fraction of what it lacks. A shard stops when
 * one of its limits is reached, and the others go on.
 */
function fill(levels: readonly number[], wants: readonly number[], limits: readonly Limit[]) {
  const next = [...levels];
  const lacks = wants.map((want, at) => Math.max(0, want - levels[at]!));
  while (lacks.some((lack) => lack > 0)) {
    const parts = limits.map((limit) => {
      const lack = sumOf(lacks, limit);
      return lack === 0 ? 1 : Math.max(0, limit.slots - sumOf(next, limit)) / lack;
    });
    const part = Math.min(1, ...parts);
    lacks.forEach((lack, at) => {
      next[at]! += lack * part;
      lacks[at] = lack * (1 - part);
    });
    for (const at of limits[parts.indexOf(part)]?.shards ?? []) lacks[at] = 0;
  }
  const whole = next.map((level) => Math.floor(level + 1e-6));
  for (const at of whole.keys()) {
    if (whole[at]! >= wants[at]!) continue;
    const own = limits.filter(({ shards }) => shards.includes(at));
    if (own.every((limit) => sumOf(whole, limit) < limit.slots)) whole[at]! += 1;
  }
  return whole;
}

function fits(budgets: readonly number[], limits: readonly Limit[]): boolean {
  return limits.every((limit) => sumOf(budgets, limit) <= limit.slots);
}

function sumOf(amounts: readonly number[], { shards }: Limit): number {
  return shards.reduce((sum, at) => sum + amounts[at]!, 0);
}
