/**
 * Chooses two shards to merge. The target's nodes need room for the source's budget. If that lowers
 * the limits of all shards, their data must still fit. See docs/internals/sharding.md#merges.
 *
 * Every shard has room for at least one entry, so the shards of a tiny cache can exceed its limits
 * together. For them, a merge acts like a lowered limit. If data that cannot be evicted has
 * outgrown the common node since the reports, the merge waits until keys are deleted or it is
 * cancelled.
 *
 * Only neighbours merge, so that each shard owns one range. Their replicas are not aligned first,
 * which would copy the source shard twice. One common node is enough, and the placement planner
 * counts the target shard with both budgets.
 */

/** A shard as the planner sees it. Memory is counted in slots. */
export interface MergeShard {
  readonly group: number;
  readonly slots: number;
  readonly budget: number;
  readonly used: number;
  readonly nodeUids: readonly string[];
}

interface MergeInput {
  /** In slot order. */
  readonly shards: readonly MergeShard[];
  /** The slots among which a node's cache limits are divided. */
  readonly slotsPerNode: number;
  /** Whether merges will continue until one shard is left. */
  readonly isToOne: boolean;
}

interface MergePlan {
  readonly source: MergeShard;
  readonly target: MergeShard;
  /** A shard that would have to evict keys or reject writes. The merge must then not start. */
  readonly overfull: MergeShard | undefined;
}

/** Pairs that differ by less than this many slots count as equally large. */
const SIZE_STEP = 8;

/**
 * Returns the best merge of `group` into `into`, where 0 stands for any shard. Returns undefined if
 * no such shards are neighbours.
 */
export function planMerge(input: MergeInput, group: number, into: number): MergePlan | undefined {
  const { isToOne, shards, slotsPerNode } = input;
  const pairs = shards
    .flatMap((source, at) => {
      return [shards[at - 1], shards[at + 1]].flatMap((target) =>
        target ? { source, target } : [],
      );
    })
    .filter(
      ({ source, target }) => [0, source.group].includes(group) && [0, target.group].includes(into),
    );
  const ranked = pairs.map(({ source, target }) => {
    const peak = Math.max(slotsPerNode, peakLoad(shards, source, target));
    const shrinks = ({ budget, used }: MergeShard): boolean => used * peak > budget * slotsPerNode;
    const overfull = peak > slotsPerNode ? shards.find(shrinks) : undefined;
    // On the way to one shard, the largest absorbs the others, so that no key moves twice.
    const size = isToOne ? -target.slots : Math.round((source.slots + target.slots) / SIZE_STEP);
    return { source, target, overfull, rank: [overfull ? 1 : 0, size, peak, source.used] };
  });
  ranked.sort((a, b) => a.rank.map((value, at) => value - b.rank[at]!).find(Boolean) ?? 0);
  return ranked[0];
}

/** The highest sum of budgets on any node that the merge gives more to hold. */
function peakLoad(shards: readonly MergeShard[], source: MergeShard, target: MergeShard): number {
  const added = (from: MergeShard, to: MergeShard): number[] =>
    to.nodeUids
      .filter((nodeUid) => !from.nodeUids.includes(nodeUid))
      .map((nodeUid) => {
        const hosted = shards.filter(({ nodeUids }) => nodeUids.includes(nodeUid));
        return hosted.reduce((sum, { budget }) => sum + budget, from.budget);
      });
  // Shards without a common node first get one: a replica of the target moves to the source.
  const areApart = !source.nodeUids.some((nodeUid) => target.nodeUids.includes(nodeUid));
  return Math.max(0, ...added(source, target), ...(areApart ? added(target, source) : []));
}
