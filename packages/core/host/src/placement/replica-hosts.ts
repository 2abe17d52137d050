import type { NodeRecord, StateMachine } from '@cashe/store';

/**
 * The nodes that have, or are assigned, a replica of the group. Each record carries that replica's
 * id and leaving flag. `store` is the meta group's state machine.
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
