import { slotOfKey, unitOf } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { query, repliesOf } from '../support/command-client.js';
import { HostClient } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import { split, untilShards } from '../support/splits.js';

it('migrates slowly, but does not stop, beside commands with thousands of keys', async () => {
  const sim = await HostCluster.start({ nodes: 1 });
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
