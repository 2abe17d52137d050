/**
 * How many shards a cluster aims for, and how an operator's splits and merges change that.
 *
 * Automatic changes must not undo an operator's, so the meta group records two numbers. Automatic
 * merges leave at least `shardsMin` shards, and no shard splits automatically until the cluster has
 * more than `nodesMax` nodes.
 */
import { keyGroupCount } from '@cashe/codec';
import { isResharded, type StateMachine, shardsOf } from '@cashe/store';

type Meta = Pick<StateMachine, 'groups' | 'nodes' | 'settings'>;

/** One shard per node, unless every node holds all data anyway. */
export function shardsWanted(nodes: number, replicationFactor: number): number {
  return nodes <= replicationFactor ? 1 : nodes;
}

/**
 * The number of shards that automatic merges must leave. Releases without merges did not record who
 * split a shard, so more shards than the members (even leaving ones) call for count as chosen.
 */
export function shardsMin(meta: Meta): number {
  const groups = meta.groups();
  if (groups.choice !== undefined) return groups.choice.shardsMin;
  const shards = shardsOf(groups).length;
  const wanted = shardsWanted(meta.nodes().length, meta.settings().replicationFactor);
  if (!isResharded(groups) || shards > wanted) return shards;
  return keyGroupCount(groups.count - groups.later.length);
}
