// A key that is renamed across shards needs room in both, and is never evicted for its own copy.

import { COORDINATOR_KEY } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { IN_1, IN_2 } from '../../../../core/host/test/support/groups.js';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { execute, repliesOf } from '../support/command-client.js';
import { grouped } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

const VALUE = 'x'.repeat(4_000);

async function startFull() {
  const settings = { bytesMax: 256 * 1024, valueBytesMax: 8192 };
  const { sim } = await grouped({ nodes: 1, hasLargeBlocks: true, settings });
  const [node] = sim.nodes;
  await sim.time.run(3_000);
  const client = new ShardedClient(sim);
  for (let at = 0; at < 70; at++) await client.run(`SET key:${at} ${VALUE}`);
  await sim.time.run(2_000);
  const coordinator = new HostClient(sim);
  await coordinator.open(node);
  const runAcross = async (command: string) => {
    const op = { ...execute(command), key: COORDINATOR_KEY };
    let reply: unknown;
    // A command that waits for memory has no reply, and is sent again.
    for (let tries = 0; reply === undefined && tries < 100; tries++) {
      [reply] = repliesOf(await coordinator.write(node, [op]));
      await sim.time.run(50);
    }
    await sim.time.run(2_000);
    return reply;
  };
  return { client, runAcross };
}

it('evicts in other shards for a large MSET, which has no source', async () => {
  const { client, runAcross } = await startFull();
  const keys = Array.from({ length: 40 }, (_, at) => `{${IN_1}}${at}`);
  const pairs = [...keys, IN_2].map((key) => `${key} ${VALUE}`);
  expect(await runAcross(`MSET ${pairs.join(' ')}`)).toBe('OK');
  expect(await client.run(`EXISTS ${keys.join(' ')}`)).toBe(keys.length);
});

it.each([5, 20, 40])('keeps a list of %i values that is renamed in a full cache', async (count) => {
  const { client, runAcross } = await startFull();
  expect(await client.run(`RPUSH ${IN_1}${` ${VALUE}`.repeat(count)}`)).toBe(count);
  const reply = await runAcross(`RENAME ${IN_1} ${IN_2}`);
  const lengths = [await client.run(`LLEN ${IN_1}`), await client.run(`LLEN ${IN_2}`)];
  expect(reply).toMatch(/^(OK|OOM)/);
  expect(lengths).toEqual(reply === 'OK' ? [0, count] : [count, 0]);
});
