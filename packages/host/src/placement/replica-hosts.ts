import type { NodeRecord, StateMachine } from '@cashe/store';

/**
 * The nodes that have a replica of the group or are to get one, each under the id it has there and
 * leaving as that replica is; `store` is group 0's, which is on every node.
 */
export function hostsOf(
  store: Pick<StateMachine, 'nodes' | 'placement'>,
  group: number,
): readonly NodeRecord[] {
  if (group === 0) return store.nodes();
  const nodes = new Map(store.nodes().map((node) => [node.nodeUid, node]));
  return store.placement().flatMap(({ group: placed, nodeUid, replicaId, leaving }) => {
    const node = placed === group ? nodes.get(nodeUid) : undefined;
    return node === undefined ? [] : [{ ...node, replicaId, leaving }];
  });
}
