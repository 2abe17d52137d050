import { expect, it, jest } from '@jest/globals';
import { IN_1, IN_2, replicaOf } from '../../../../core/host/test/support/groups.js';
import { repliesOf } from '../support/command-client.js';
import { spansOf } from '../support/command-cluster.js';
import { start } from '../support/gathering-cluster.js';

const MSET = `MSET ${IN_1} a ${IN_2} b`;

it.each([
  [MSET, 'OK'],
  [`COPY ${IN_1} ${IN_2}`, 1],
])('commits %s at the first attempt if all shards are slow', async (unit, reply) => {
  const { send, sim, until, write } = await start();
  await write(`SET ${IN_1} a`);
  await sim.time.run(100);
  for (const node of sim.nodes) node.syncMs = 600;
  const sent = send(unit);
  await until(() => sent.response !== undefined);
  expect(repliesOf(sent.response)).toEqual([reply]);
});

it.each([
  { silent: [2], unit: MSET, virtualMs: 600 },
  { silent: [2], unit: `MSET ${IN_2} b`, virtualMs: 600 },
  { silent: [1, 2], unit: MSET, virtualMs: 1_600 },
])('sends $unit back if the shards $silent stay silent', async ({ silent, unit, virtualMs }) => {
  const { send, sim } = await start();
  for (const group of silent) {
    jest.spyOn(spansOf(replicaOf(sim.nodes[group], group)), 'receive').mockReturnValue();
  }
  const sent = send(unit);
  await sim.time.run(virtualMs);
  expect(repliesOf(sent.response)).toEqual([]);
});
