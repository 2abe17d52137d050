/**
 * When a node leaves, the others get more slots, which lowers the limits of all shards by the same
 * factor. Emptier shards first lend memory to those whose data would then not fit. See
 * docs/internals/sharding.md#memory-during-a-split.
 */
import { FeatureFormat, SLOT_COUNT } from '@cashe/codec';
import {
  hasBudgets,
  KEPT_PART,
  type Meta,
  nodeBudget,
  type ShardMemory,
  unassigned,
} from './shard-memory.js';

interface Shrink {
  /** The factor by which the limits may fall. */
  readonly factor: number;
  /** The fraction of its share that a lender keeps. */
  readonly keptPart: number;
}

/** Unequal shards and replicas in transit put up to this multiple of the average on one node. */
const PEAK_LOAD = 2;
/** A borrower gets this much more than it needs, so that new writes do not prolong the lending. */
const MARGIN = 33 / 32;
/** At the replication factor, all shards are about to merge. */
const KEPT_BEFORE_MERGE = 1 / 32;

/** Undefined unless a node is leaving, and that may lower the limits. */
export function shrinkOf(meta: Meta): Shrink | undefined {
  const nodes = meta.nodes();
  const staying = nodes.filter(({ leaving }) => !leaving).length;
  if (staying === nodes.length || !hasBudgets(meta)) return undefined;
  if (nodes.some((node) => node.formatVersionMax < FeatureFormat.keyGroups)) return undefined;
  const average = meta.settings().replicationFactor / staying;
  const factor = (SLOT_COUNT * Math.min(1, PEAK_LOAD * average)) / nodeBudget(meta);
  const keptPart = average >= 1 ? KEPT_BEFORE_MERGE : KEPT_PART;
  return factor > 1 ? { factor, keptPart } : undefined;
}

/** The next budgets, by group: first the lenders', then one borrower's at a time. */
export function shrinkBudgets(shards: readonly ShardMemory[], shrink: Shrink): Map<number, number> {
  const needOf = needsOf(shards, shrink);
  const borrowers = shards.filter((one) => needOf(one) > one.budget * MARGIN);
  const [first] = borrowers;
  if (first === undefined) return new Map();
  const free = unassigned(shards);
  const lack = sumOf(borrowers, (one) => needOf(one) - one.budget) - free;
  if (lack <= 0)
    return new Map([[first.group, borrowers.length > 1 ? needOf(first) : first.budget + free]]);
  const spareOf = (one: ShardMemory): number => one.budget - needOf(one);
  const lenders = shards.filter((one) => spareOf(one) > 0);
  const part = Math.min(1, lack / sumOf(lenders, spareOf));
  return new Map(lenders.map((one) => [one.group, one.budget - Math.ceil(spareOf(one) * part)]));
}

/** If the data does not fit the whole factor, all shards prepare for the highest one that does. */
function needsOf(shards: readonly ShardMemory[], shrink: Shrink): (one: ShardMemory) => number {
  for (let factor = shrink.factor * MARGIN; factor > 1; factor *= 127 / 128) {
    const needOf = ({ budget, slots, used }: ShardMemory): number =>
      Math.ceil(Math.max(used * factor, Math.min(budget, slots * shrink.keptPart)));
    if (sumOf(shards, needOf) <= SLOT_COUNT) return needOf;
  }
  return ({ budget }) => budget;
}

function sumOf(shards: readonly ShardMemory[], amountOf: (one: ShardMemory) => number): number {
  return shards.reduce((sum, one) => sum + amountOf(one), 0);
}
