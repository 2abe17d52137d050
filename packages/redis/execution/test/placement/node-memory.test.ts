// The memory of a node's shards stays within its limit through a restart or a merge.

import { slotOfKey } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { IN_1, IN_2, replicaOf } from '../../../../core/host/test/support/groups.js';
import { set } from '../../../../core/host/test/support/host-client.js';
import { listed } from '../../../../core/host/test/support/moves.js';
import { groupsOf, merge, untilShards } from '../../../../core/host/test/support/splits.js';
import { grouped } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

it("replays a quiet shard's last entry if another shard has written since", async () => {
  const { sim, one, two } = await grouped();
  const [node] = sim.nodes;
  await one.write(node, [set(IN_1, 'last')]);
  await sim.time.run(100);
  const { appliedIndex } = replicaOf(node, 1).store;
  await two.write(node, [set(IN_2, 'later')]);
  await sim.time.run(100);
  node.crash();
  await node.start();
  expect(replicaOf(node, 1).store.appliedIndex).toBe(appliedIndex);
});

it('holds a merge whose shards have outgrown one node since their reports', async () => {
  const settings = { entriesMax: 200, eviction: 'noeviction', replicationFactor: 1 };
  const { sim } = await grouped({ nodes: 2, hasLargeBlocks: true, settings });
  await sim.time.run(5_000);
  const client = new ShardedClient(sim);
  const keysOf = (tag) => Array.from({ length: 150 }, (_, at) => `{${tag}}${at}`);
  for (const tag of [IN_1, IN_2]) await client.run(`MSET ${keysOf(tag).join(' 1 ')} 1`);
  expect((await merge(sim, sim.leader())).result).not.toBe('rejected');
  await sim.time.run(8_000);
  expect((await listed(sim, sim.leader())).waitsFor.join()).toContain('no node has room');
  const { slots } = groupsOf(sim);
  expect(slots[slotOfKey(IN_1)]).not.toBe(slots[slotOfKey(IN_2)]);

  for (const tag of [IN_1, IN_2]) await client.run(`DEL ${keysOf(tag).slice(50).join(' ')}`);
  await untilShards(sim, 1);
});
