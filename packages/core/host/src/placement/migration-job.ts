/** Finds the work that a split or merge has for this node, from the replicas that it leads. */
import { isKeyMove, isReturning, type SlotPart, type Split } from '@cashe/store';
import type { Replica } from '../replica/replica.js';
import { currentPart } from './split-leaders.js';

/** The part of Replica that a migration uses. */
export type MovingReplica = Pick<
  Replica,
  | 'group'
  | 'term'
  | 'isSettled'
  | 'leads'
  | 'store'
  | 'proposeControl'
  | 'clusterClock'
  | 'executor'
  | 'memory'
  | 'caching'
>;

export interface Job {
  /**
   * After a cancellation, `stop` ends what `source` had begun; its `target` is the same shard
   * unless slots are being handed off. `return` then moves slots back to their former shard.
   * `regroup` moves a transit slot, and `tidy` only cleans up after that move has been closed.
   */
  readonly kind: 'move' | 'stop' | 'return' | 'regroup' | 'tidy';
  readonly source: MovingReplica;
  readonly target: MovingReplica;
  readonly part: SlotPart;
  /** See `Split.id`. */
  readonly reshard: number | undefined;
}

type ReplicaOf = (group: number) => MovingReplica | undefined;

export function nextJob(replicaOf: ReplicaOf): Job | undefined {
  const split = replicaOf(0)?.store.groups().split;
  if (split === undefined) return undefined;
  const led: ReplicaOf = (group) => (replicaOf(group)?.isSettled ? replicaOf(group) : undefined);
  if (split.cancelId !== undefined) {
    const job = stopJob(split, split.cancelId, led);
    if (job !== undefined || !isReturning(split)) return job;
  }
  const source = led(split.group);
  const part = source && currentPart(split, source.store.slots.state);
  const target = part && led(part.group);
  if (source === undefined || part === undefined || target === undefined) return undefined;
  // This node's meta group may lag, and show a job that a later one has undone.
  const isOutdated = [source, target].some((one) => reshardOf(one) > (split.id ?? 0));
  const job: Job = isReturning(split)
    ? { kind: 'return', source: target, target: source, part, reshard: split.id }
    : { kind: forwardKind(split, [source, target]), source, target, part, reshard: split.id };
  return isOutdated ? undefined : job;
}

function forwardKind(split: Split, shards: readonly MovingReplica[]): Job['kind'] {
  if (!isKeyMove(split)) return 'move';
  const moves = shards.map(({ store }) => store.slots.keys.moves.move);
  return moves.every((move) => move?.id === split.id && !move?.isClosed) ? 'regroup' : 'tidy';
}

/** The source comes last, because only its target knows how a hand-off has ended. */
function stopJob(split: Split, reshard: number, led: ReplicaOf): Job | undefined {
  for (const { group } of [...split.parts, split]) {
    const source = led(group);
    if (source === undefined || reshardOf(source) >= reshard) continue;
    const target = led(source.store.slots.state.giving?.group ?? group);
    if (target) return { kind: 'stop', source, target, part: split.parts[0]!, reshard };
  }
  return undefined;
}

function reshardOf({ store }: MovingReplica): number {
  return store.slots.state.reshard?.id ?? 0;
}
