// The consumers' reserve, for a transaction whose queue and other keys are in different shards.

import { COORDINATOR_KEY } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { IN_1, IN_2 } from '../../../../core/host/test/support/groups.js';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { execute, multi, query, repliesOf } from '../support/command-client.js';
import { grouped } from '../support/command-cluster.js';

const VALUE = 'x'.repeat(2_000);
const RECORD = `RPUSH {${IN_2}}done ${VALUE}`;

/** The first shard has a queue with three jobs, and the second is full. */
async function start() {
  const settings = { eviction: 'noeviction', bytesMax: 256 * 1024 };
  const { sim, one, two } = await grouped({ nodes: 1, settings });
  const [node] = sim.nodes;
  const client = new HostClient(sim, { principal: 'anonymous', address: '' }, 0);
  await client.open(node);
  await one.write(node, [execute(`RPUSH ${IN_1} a b c`)]);
  const push = async () => repliesOf(await two.write(node, [execute(`RPUSH ${IN_2} ${VALUE}`)]))[0];
  while (typeof (await push()) === 'number');
  return {
    run: async (...commands) => {
      const op = { ...execute(multi(commands)), key: COORDINATOR_KEY };
      return repliesOf(await client.write(node, [op]))[0];
    },
    recorded: async () => repliesOf(await two.read(node, [query(`LLEN {${IN_2}}done`)]))[0],
  };
}

it('is open to all parts if one of them takes from a queue', async () => {
  const { run } = await start();
  expect(await run(RECORD, `LPOP ${IN_1}`)).toEqual([1, 'a']);
  expect(await run(`LTRIM ${IN_1} 1 -1`, RECORD)).toEqual(['OK', 2]);
});

it('stays closed to a producer, and to a consumer that finds nothing', async () => {
  const { run, recorded } = await start();
  for (const other of [`LPOP {${IN_1}}empty`, `RPUSH ${IN_1} d`, `LTRIM ${IN_1} 1 -1`]) {
    expect(await run(RECORD, other)).toMatch(/^OOM .*'maxmemory'\.$/);
  }
  expect(await recorded()).toBe(0);
  expect(await run(`LLEN ${IN_1}`, `LLEN {${IN_2}}done`)).toEqual([3, 0]);
});

it('keeps the job if its result exceeds the reserve', async () => {
  const { run } = await start();
  expect(await run(`LPOP ${IN_1}`, RECORD + ` ${VALUE}`.repeat(40))).toMatch(/^OOM/);
  expect(await run(`LPOP ${IN_1}`, RECORD)).toEqual(['a', 1]);
});
