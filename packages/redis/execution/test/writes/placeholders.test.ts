import { Code } from '@cashe/codec';
import { expect, it, jest } from '@jest/globals';
import { set } from '../../../../core/host/test/support/host-client.js';
import { execute, startCommands } from '../support/command-client.js';

const PAIRS = 20;

it.each([
  ['writes', set('late', 'x')],
  ['commands', execute('SET late x')],
])('logs the key-value batches between shed %s without a wait for each', async (_, late) => {
  const { client, connect, leader, read, sim } = await startCommands();
  const gapped = await connect();
  gapped.sequence += 1;
  const { raft, store } = leader.replica;
  const firstOutstanding = client.sequence + 1;
  const codes = [];
  const send = (op, remainingMs) =>
    client.send(leader, [op], ({ code }) => codes.push(code), { firstOutstanding, remainingMs });
  leader.holdApplying(true);
  // The second command waits for the first, and the session's later batches queue behind it.
  for (const op of [execute('INCR n'), execute('INCR n')]) {
    send(op, 20_000);
    await sim.time.run(15);
  }
  // A session with a gap must not hold up the others.
  for (const remainingMs of [20_000, 100, 20_000])
    gapped.send(leader, [set('late', 'y')], () => {}, { firstOutstanding: 1, remainingMs });
  for (let at = 1; at <= PAIRS; at++) {
    send(late, 100);
    send(set('kept', `${at}`), 20_000);
  }
  await sim.time.until(() => codes.length === PAIRS, 1_000, 'the shed batches');
  expect(codes.splice(0)).toEqual(Array(PAIRS).fill(Code.DEADLINE_EXCEEDED));

  const appliedIndexes = new Set();
  const propose = raft.propose.bind(raft);
  jest.spyOn(raft, 'propose').mockImplementation((entries) => {
    appliedIndexes.add(store.appliedIndex);
    return propose(entries);
  });
  leader.holdApplying(false);
  await sim.time.until(() => codes.length === PAIRS + 2, 10_000, 'the other batches');
  expect(codes).toEqual(Array(PAIRS + 2).fill(Code.OK));
  expect(appliedIndexes.size).toBe(1);
  expect(await read('MGET n late kept')).toEqual([['2', null, `${PAIRS}`]]);
});
