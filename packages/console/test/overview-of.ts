import type { Overview } from '../src/api/overview.js';

/**
 * Nodes are letters, with `-` if they are down and `!` if they are cordoned. A group lists its
 * voters in upper case and its learners in lower case.
 */
export function overviewOf(nodes: string, groups: readonly string[], bytes = 1): Overview {
  return {
    bytes_max: 100,
    nodes: nodes.split(' ').map(([id, mark]) => ({
      node_id: id,
      reachable: mark !== '-',
      ready: mark !== '-',
      cordoned: mark === '!',
    })),
    shards: groups.map((ids, group) => ({
      group,
      slots: 1,
      leader: 'a',
      bytes: group === 0 ? 0 : bytes,
      replicas: [...ids].map((id) => ({ node_id: id.toLowerCase(), voter: id < 'a' })),
    })),
  } as Overview;
}
