// What `invalidateTags` costs on several shards, and that it reaches keys while they move.
import { wildcardTag } from '@cashe/client';
import { expect, it, jest } from '@jest/globals';
import { SeededRandom } from '../../src/environment/random.js';
import { reshard } from '../support/sdk-faults.js';
import { links, startSdk } from '../support/sdk-scenario.js';

jest.setTimeout(240_000);
const roomy = { blockBytesMax: 2 ** 23, segmentBytes: 2 ** 25, walBytesMax: 2 ** 28 };
const rows = (length: number): string[] => Array.from({ length }, (_, at) => `row:${at}`);

it('1,000 tags cost one commit on each of three shards', async () => {
  const { cashe, scenario, settle } = await startSdk({
    ...roomy,
    shardCount: 3,
    network: links(1),
  });
  const keys = rows(1_010).slice(-30);
  await settle(keys.map((key) => cashe.set(key, '1', { tags: [key] })));
  const shards = scenario.simulation.groups.all.filter(({ ledger }) => ledger.hasSlots);
  const spies = shards.map(({ ledger }) => [ledger.index, jest.spyOn(ledger, 'applied')] as const);
  expect(await settle([cashe.invalidateTags(rows(1_000)), cashe.count()])).toEqual([undefined, 10]);
  const commits = spies.map(([since, { mock }]) => {
    const entries = mock.calls.map(([, entry]) => entry).filter(({ index }) => index > since);
    const withTags = entries.filter(({ data }) => Buffer.from(data).includes('row:'));
    return new Set(withTags.map(({ index }) => index)).size;
  });
  expect(commits).toEqual([1, 1, 1]);
});

it('invalidations reach wildcard tags through splits and merges', async () => {
  const { cashe, scenario, settle } = await startSdk({ ...roomy, network: links(1) });
  const random = new SeededRandom(1);
  const entries = rows(20).map((key, at) => ({
    key,
    value: '1',
    tags: [wildcardTag(`${at % 2}:`)],
  }));
  for (let round = 0; round < 40; round++) {
    await settle([cashe.setMany(entries)]);
    if (round % 4 === 0) reshard(scenario, random);
    await scenario.simulation.pass(random.between(0, 40));
    const calls = [cashe.invalidateTags([...rows(5), `1:${round}`]), cashe.count()];
    expect(await settle(calls)).toEqual([undefined, 10]);
  }
  expect(scenario.simulation.groups.all.length).toBeGreaterThan(2);
  scenario.simulation.groups.checkStores(scenario.nodes);
});
