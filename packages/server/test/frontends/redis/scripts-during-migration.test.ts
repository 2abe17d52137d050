// Scripts on any keys, and commands on the same keys, while the only shard splits and merges again.
import { connect } from '@cashe/client';
import { expect, it } from '@jest/globals';
import { startWithEitherHash } from '../../support/either-hash.js';

const ACCOUNTS = Array.from({ length: 16 }, (_, at) => `account${at}`);
/** Moves one unit to an undeclared account, and returns the sum of all accounts. */
const TRANSFER = `redis.call('HINCRBY', KEYS[1], 'balance', -1)
  redis.call('HINCRBY', ARGV[1], 'balance', 1)
  redis.call('INCR', 'transfers')
  local sum = 0
  for at = 0, 15 do sum = sum + (redis.call('HGET', 'account' .. at, 'balance') or 0) end
  return sum`;

it('loses and repeats nothing, and keeps a client blocked on keys that part', async () => {
  const cluster = await startWithEitherHash(1, {}, { limits: { call_deadline_ms: 60_000 } });
  await using _ = { [Symbol.asyncDispose]: cluster.stop };
  await using cashe = await connect({ endpoints: [cluster.nodes[0].clientAddress] });
  const redis = cluster.connect();
  const blocked = cluster.connect().call('BLPOP', ...ACCOUNTS.map((key) => `queue:${key}`), 0);
  const counts = { transfers: 0, visits: 0 };
  const sums = new Set();
  let isDone = false;
  const load = async (step) => {
    const client = cluster.connect();
    for (let at = 0; !isDone; at++) await step(client, at);
  };
  const loads = [
    ...[3, 5, 7].map((stride) =>
      load(async (client, at) => {
        const [from, to] = [at, stride * at + 1].map((one) => ACCOUNTS[one % ACCOUNTS.length]);
        sums.add(await client.call('EVAL', TRANSFER, 1, from, to));
        counts.transfers++;
      }),
    ),
    load(async (client, at) => {
      await client.call('HINCRBY', ACCOUNTS[at % ACCOUNTS.length], 'visits', 1);
      counts.visits++;
    }),
  ];
  const untilSettled = async () => {
    const { transfers, visits } = counts;
    for (;;) {
      const { splitting } = await cashe.admin.listMembers({});
      const hasProgressed = counts.transfers > transfers + 10 && counts.visits > visits + 10;
      if (splitting === undefined && hasProgressed) return;
    }
  };
  await cashe.admin.splitGroup({ group: 0, into: 3, ignoreLearned: true });
  await untilSettled();
  await untilSettled();
  await redis.call('RPUSH', `queue:${ACCOUNTS[9]}`, 'job');
  expect(await blocked).toEqual([`queue:${ACCOUNTS[9]}`, 'job']);
  await cashe.admin.mergeGroup({ group: 2 });
  await untilSettled();
  isDone = true;
  await Promise.all(loads);
  const visits = await redis.pipeline(...ACCOUNTS.map((key) => ['HGET', key, 'visits']));
  expect([...sums]).toEqual([0]);
  expect({
    transfers: Number(await redis.call('GET', 'transfers')),
    visits: visits.reduce((sum, one) => sum + Number(one), 0),
  }).toEqual(counts);
}, 200_000);
