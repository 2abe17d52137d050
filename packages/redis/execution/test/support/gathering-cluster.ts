/** A cluster in which three different nodes lead the meta group and the two shards. */

import { COORDINATOR_KEY, groupOfKey } from '@cashe/codec';
import { jest } from '@jest/globals';
import { leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { admin } from '../../../../core/host/test/support/splits.js';
import { execute, query, repliesOf } from './command-client.js';
import { grouped, spansOf } from './command-cluster.js';

export const coordinated = (unit) => ({ ...execute(unit), key: COORDINATOR_KEY });

/** Without `readsReplicas`, the coordinator fetches everything, as if it had no replicas. */
export async function start({ readsReplicas = false, ...options } = {}) {
  const { sim, one, two } = await grouped({ hasLargeBlocks: true, ...options });
  for (const [group, node] of sim.nodes.entries()) {
    await admin(sim, node, { kind: 'transferLeadership', group, nodeId: node.nodeId });
    await sim.time.until(() => replicaOf(node, group).isSettled, 5_000, 'the transfer');
  }
  for (const group of readsReplicas ? [] : [1, 2]) {
    jest.spyOn(spansOf(replicaOf(sim.nodes[0], group)).local, 'shardAt').mockReturnValue(undefined);
  }
  const client = new HostClient(sim, { principal: 'anonymous', address: '' }, 0);
  await client.open(sim.nodes[0]);
  const groupOf = (op) => groupOfKey(op.key, 3);
  const clientOf = (op) => (groupOf(op) === 1 ? one : two);
  const until = (done) => sim.time.until(done, 20_000, String(done));
  const writeOp = async (op) => clientOf(op).write(await leaderOf(sim, groupOf(op)), [op]);
  const send = (...units) => {
    const sent = { response: undefined };
    client.send(sim.nodes[0], units.map(coordinated), (response) => {
      sent.response = response;
    });
    return sent;
  };
  /** Keeps the coordinator from going on with what it has fetched, until the result is called. */
  const stallOnceFrozen = async (group) => {
    await until(() => spansOf(replicaOf(sim.nodes[group], group)).holdsLog);
    const stalled = jest.spyOn(spansOf(replicaOf(sim.nodes[0], 0)), 'step').mockReturnValue();
    await sim.time.run(20);
    return () => stalled.mockRestore();
  };
  return {
    ...{ sim, client, until, send, writeOp, stallOnceFrozen },
    write: async (command) => repliesOf(await writeOp(execute(command)))[0],
    read: async (command) => {
      const op = query(command);
      return repliesOf(await clientOf(op).read(await leaderOf(sim, groupOf(op)), [op]))[0];
    },
    run: async (unit) => {
      for (let attempt = 0; attempt < 50; attempt++) {
        const response = await client.write(await leaderOf(sim, 0), [coordinated(unit)]);
        const [reply] = repliesOf(response);
        if (reply !== undefined) return reply;
      }
      return 'skipped';
    },
  };
}
