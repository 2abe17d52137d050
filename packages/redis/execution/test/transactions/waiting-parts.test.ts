import { Code, Outcome } from '@cashe/codec';
import { expect, it, jest } from '@jest/globals';
import { IN_1, IN_2, replicaOf } from '../../../../core/host/test/support/groups.js';
import { setBudget } from '../../../../core/host/test/support/placement-parts.js';
import { repliesOf } from '../support/command-client.js';
import { spansOf } from '../support/command-cluster.js';
import { coordinated, start } from '../support/gathering-cluster.js';

it('lets a shard log the budget that its part of a transaction waits for', async () => {
  const { send, sim, until } = await start();
  const shard = replicaOf(sim.nodes[1], 1);
  const waiting = jest.spyOn(shard.memory, 'holdsQueue').mockReturnValue(true);
  const received = jest.spyOn(spansOf(shard), 'receive');
  const sent = send(`MSET ${IN_1} a ${IN_2} b`);
  await until(() => received.mock.calls.some(([{ kind }]) => kind === 'prepare'));
  shard.proposeControl(setBudget(600), Infinity, ({ code }) => {
    if (code === Code.OK) waiting.mockRestore();
  });
  await until(() => sent.response !== undefined);
  expect(repliesOf(sent.response)).toEqual(['OK']);
});

it('sheds no transaction of a running span, so that those after it commit', async () => {
  const { client, send, sim, until } = await start();
  const waiting = jest.spyOn(replicaOf(sim.nodes[1], 1).memory, 'holdsQueue').mockReturnValue(true);
  const onFirst = jest.fn(() => waiting.mockRestore());
  const first = coordinated(`MSET ${IN_1} a ${IN_2} a`);
  client.send(sim.nodes[0], [first], onFirst, { remainingMs: 100 });
  const second = send(`MSET ${IN_1} b ${IN_2} b`);
  await until(() => second.response !== undefined);
  expect(onFirst.mock.calls).toMatchObject([
    [{ code: Code.DEADLINE_EXCEEDED, outcome: Outcome.UNKNOWN }],
  ]);
  expect(repliesOf(second.response)).toEqual(['OK']);
});
