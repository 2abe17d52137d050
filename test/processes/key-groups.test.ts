// Key groups as an operator meets them: the plan, the split, both releases' SDKs, and a backup.
import { join } from 'node:path';
import { ClusterProcess, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { slotOfKey } from '@cashe/codec';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';
import { current, previousRelease, sdkOf } from '../compatibility/releases.js';

const timeoutMs = 100_000;
const names = (prefix: string, length: number) =>
  Array.from({ length }, (_, at) => `${prefix}${at}`);
const clusters: ClusterProcess[] = [];
const run = async (args: string[], cluster = clusters[0]) =>
  (await command([...args, `--endpoint=${cluster.endpoints[0]}`])).text;
const open = (cluster = clusters[0]) => connect({ endpoints: cluster.endpoints, timeoutMs });

beforeAll(async () => {
  for (const groups of [1, 3]) {
    const args = [`--groups=${groups}`];
    clusters.push(await ClusterProcess.start({ size: 1, args }));
  }
}, timeoutMs);
afterAll(() => Promise.all(clusters.map((one) => one.stop('kill'))));

it('a split keeps together what the plan shows, under a watch and a blocked pop', async () => {
  await using cashe = await open();
  const { commands } = cashe;
  await cashe.setMany(
    [...names('job:', 100), ...names('page:', 300)].map((key) => ({ key, value: key })),
  );
  await commands.rename('job:0', 'job:100');
  await Promise.all(names('job:new', 100).map((key) => commands.copy(key, 'job:1')));
  const plan = await waitUntil('the group', timeoutMs, async () => {
    const text = await run(['split', '0', '--into=4', '--dry-run']);
    return text.includes('learned') ? text : undefined;
  });
  expect(plan).toMatch(/ 100 .* learned +job:\*\n\ncommands have been observed for \d+s; none/);
  const popped = commands.blpop(['job:high', 'job:low'], 0);
  const watch = cashe.watch({ key: 'job:1' });
  await watch.ready;
  expect(await run(['split', '0', '--into=4'])).not.toContain('fail');
  await waitUntil(
    'the split',
    timeoutMs,
    async () => (await cashe.admin.listMembers({})).splitting === undefined || undefined,
  );
  expect(await commands.sunion('1', '2')).toHaveLength(0);
  await commands.rpush('job:low', 'x');
  expect(await popped).toEqual({ key: 'job:low', element: 'x' });
  await commands.rename('job:100', 'job:1');
  for await (const change of watch) {
    expect(change).toMatchObject({ key: 'job:1' });
    break;
  }
  expect(await commands.dbsize()).toBe(399);
}, 200_000);

it('a later command works without a group, and with one that is added for it', async () => {
  await using cashe = await open();
  const move = () => cashe.commands.rpoplpush('todo', 'doing');
  await cashe.commands.rpush('todo', 'job');
  expect([await move(), await cashe.commands.rpop('doing')]).toEqual(['job', 'job']);
  expect(await run(['config', 'set', 'cluster.key_groups', 'job:*, a*b'])).toContain(
    'invalid pattern a*b',
  );
  const watches = names('new', 6).map((key) => cashe.watch({ key }));
  await Promise.all(watches.map(({ ready }) => ready));
  await run(['config', 'set', 'cluster.key_groups', 'job:*, todo doing, db=2, new*']);
  for (const [at, watch] of watches.entries()) {
    await cashe.set(`new${at}`, 'v');
    await cashe.delete(`new${at}`);
    // A watch that follows its key to another shard may begin with a gap.
    for await (const change of watch) if (change.key === `new${at}`) break;
  }
  expect(await move()).toBeNull();
  expect(await cashe.commands.with({ database: 2 }).sunion('1', '2', '3')).toHaveLength(0);
}, 200_000);

it.each(['the previous', 'this'])(
  'the SDK of %s release reaches every key',
  async (release) => {
    const sdk = sdkOf(release === 'this' ? current : previousRelease());
    const cashe = await sdk.connect({ endpoints: clusters[0].endpoints, timeoutMs });
    try {
      // Each grouped key has a twin with the same hash, which is in another shard.
      const grouped = names('job:sdk', 40);
      const others = names('other', 20_000);
      const twins = grouped.map((key) => others.find((one) => slotOfKey(one) === slotOfKey(key)));
      const keys = [...new Set([...grouped, ...twins])];
      const count = async (key) => {
        for (let round = 0; round < 12; round += 3) {
          const counts = [cashe.increment(key), cashe.commands.incr(key), cashe.increment(key)];
          expect(await Promise.all(counts)).toMatchObject([
            { count: round + 1 },
            round + 2,
            { count: round + 3 },
          ]);
          expect(await cashe.get(key)).toBe(`${round + 3}`);
        }
      };
      await Promise.all(keys.map(count));
      expect(await cashe.commands.mget(...grouped)).toEqual(grouped.map(() => '12'));
      expect(await cashe.commands.renamenx('job:sdk0', 'job:sdk-new')).toBeTruthy();
      await cashe.clear({ prefix: 'job:sdk' });
      await cashe.clear({ prefix: 'other' });
      expect(await cashe.commands.dbsize()).toBe(399);
    } finally {
      await cashe.close();
    }
  },
  400_000,
);

it('a restore brings the groups to a cluster that has several shards', async () => {
  const file = join(clusters[0].dir, 'saved');
  await run(['backup', file]);
  expect(await run(['restore', file], clusters[1])).toMatch(/added the key groups.*job:\*/);
  expect(await run(['restore', file, '--replace'], clusters[1])).toBe(
    '399 entries restored\n399 existing keys replaced\n',
  );
  await using cashe = await open(clusters[1]);
  await cashe.commands.rename('job:2', 'job:3');
  expect(await cashe.get('job:3')).toBe('job:2');
}, 200_000);
