import { slotOfKey, unitOf } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { IN_1, IN_2, replicaOf } from '../../../../core/host/test/support/groups.js';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { split, untilShards } from '../../../../core/host/test/support/splits.js';
import { query, repliesOf } from '../support/command-client.js';
import { startCluster } from '../support/command-cluster.js';
import { start } from '../support/gathering-cluster.js';

it('migrates slowly, but does not stop, beside commands with thousands of keys', async () => {
  const sim = await startCluster({ nodes: 1 });
  const node = await sim.waitForLeader();
  const client = new HostClient(sim);
  const key = [...'abcdefghijklm'].find((one) => slotOfKey(one) >= 512);
  const exists = query(unitOf(['EXISTS', ...new Array(5000).fill(key)]));
  await split(sim, node, 0, 2);
  for (let second = 0; second < 7; second++) {
    expect(repliesOf(await client.read(node, [exists]))).toEqual([0]);
    await sim.time.run(1_000);
  }
  expect(node.replica.store.slots.count).toBe(1024 - 2 * 64);
  await untilShards(sim, 2);
});

it('rests between two ranges after a slow transaction across shards', async () => {
  const { send, sim, stallOnceFrozen, until } = await start();
  const sent = send(`COPY ${IN_1} ${IN_2}`);
  sim.time.after(700, await stallOnceFrozen(1));
  await until(() => sent.response !== undefined);
  await split(sim, sim.nodes[0], 1, 2);
  const { slots } = replicaOf(sim.nodes[1], 1).store;
  await until(() => slots.count < 512);
  await sim.time.run(1_000);
  expect(slots.count).toBe(512 - 64);
  await untilShards(sim, 3);
});
