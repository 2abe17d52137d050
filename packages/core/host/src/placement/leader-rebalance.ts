/**
 * Plans leader rebalancing. The most loaded node transfers a shard's leadership to a voter whose
 * load is lower by more than that shard's weight. A node's load is the number of shards it leads
 * or, after a split, their slots. Each transfer lowers the sum of squared loads, so the process
 * terminates. An unsharded cluster moves its leader only if that node is cordoned.
 */
import { evensOut } from './placement-view.js';

interface LedGroup {
  readonly group: number;
  /**
   * The shard's slot count, which is its weight in balancing. Undefined if all shards weigh the
   * same.
   */
  readonly slots?: number | undefined;
  /** The leader's node, or undefined if unknown. */
  readonly nodeUid: string | undefined;
  /** The nodes that could take over now. Empty unless this node is the leader. */
  readonly able: readonly string[];
}

interface LeaderMove {
  readonly group: number;
  readonly to: string;
}

/**
 * After a failed transfer, its target is skipped for this many rebalance checks. A node with a slow
 * disk may never accept leadership.
 */
const BACKOFF_CHECKS = 30;
/**
 * How many rebalance checks a failed transfer target is skipped for if this node is cordoned. It is
 * short, because a cordoned node should give up leadership soon.
 */
const CORDONED_BACKOFF_CHECKS = 5;

/**
 * Backoff for nodes that failed to take over leadership, since every attempt briefly blocks writes.
 */
export class TransferBackoff {
  /** The remaining backoff of each node, in rebalance checks. */
  readonly #checksLeft: Map<string, number> = new Map();
  #last: LeaderMove | undefined;

  /**
   * Counts down the backoffs, once per rebalance check. If `leads` says that this node still leads
   * the group it last tried to transfer, that transfer failed and its target is backed off.
   */
  evaluate(leads: (group: number) => boolean): void {
    for (const [node, looks] of this.#checksLeft) {
      if (looks > 1) this.#checksLeft.set(node, looks - 1);
      else this.#checksLeft.delete(node);
    }
    if (this.#last !== undefined && leads(this.#last.group)) {
      this.#checksLeft.set(this.#last.to, BACKOFF_CHECKS);
    }
    this.#last = undefined;
  }

  attempted(move: LeaderMove): void {
    this.#last = move;
  }

  /** Whether `node` is in backoff. `isCordoned` refers to this node, and shortens the backoff. */
  has(node: string, isCordoned: boolean): boolean {
    const since = BACKOFF_CHECKS - (this.#checksLeft.get(node) ?? 0);
    return since < (isCordoned ? CORDONED_BACKOFF_CHECKS : BACKOFF_CHECKS);
  }
}

/**
 * The next leader transfer for this node, or undefined if leadership is balanced or some group has
 * no leader. A cordoned node transfers all the groups it can, regardless of balance.
 */
export function nextLeaderMove(
  groups: readonly LedGroup[],
  isCordoned: boolean = false,
): LeaderMove | undefined {
  if (!isCordoned && groups.some(({ nodeUid }) => nodeUid === undefined)) return undefined;
  const own = (node: string | undefined): readonly LedGroup[] => {
    return groups.filter(({ nodeUid }) => nodeUid === node);
  };
  const led = (node: string | undefined): number => {
    return own(node).reduce((sum, { slots = 1 }) => sum + slots, 0);
  };
  const most = Math.max(...groups.map(({ nodeUid }) => led(nodeUid)));
  // The node that leads the most shards may also transfer one, because the node with the most slots
  // may have a single shard that is too large to move.
  const mostGroups = Math.max(...groups.map(({ nodeUid }) => own(nodeUid).length));
  let best: LeaderMove | undefined;
  for (const { group, nodeUid, able, slots = 1 } of groups) {
    const here = led(nodeUid);
    if (!isCordoned && here < most && own(nodeUid).length < mostGroups) continue;
    for (const to of able) {
      const isUneven = isCordoned || evensOut(here - led(to), slots);
      if (isUneven && (best === undefined || led(to) < led(best.to))) best = { group, to };
    }
  }
  return best;
}
