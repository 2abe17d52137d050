// The data directories and backups that earlier releases wrote must keep opening. Each fixture's
// README describes how it was made. Runs on dist: build first.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';
import { expectBulk, expectRounds } from './collection-rounds.js';
import { unpack, withNode } from './fixtures.js';

const YEAR_MS = 365 * 24 * 60 * 60 * 1000;
let directory = '';

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'cashe-release-'));
  await unpack('release-c4ef0e3', directory);
});
afterAll(() => rm(directory, { recursive: true, force: true }));

/** The entries that remain of one round of writes, as [key, value in hex]. */
function entriesOf(round) {
  const numbered = (count, entry) => Array.from({ length: count }, (_, n) => entry(n));
  return [
    ...numbered(30, (n) => [`plain:${n}`, `value ${n}`]),
    ...numbered(12, (n) => [`tagged:${n}`, `tagged ${n}`]),
    ['retagged', 'written after the invalidation'],
    ['counter', '42'],
    ['big-counter', String(2n ** 62n)],
    ['expiring', 'in 50 years'],
    ['bytes', [0, 255, 128, 10]],
    ['schlüssel-😀', 'ünïcode'],
    ['{tx}a', 'a'],
    ['{tx}n', '3'],
  ].map(([key, value]) => [`${round}:${key}`, Buffer.from(value).toString('hex')]);
}

async function contentsOf(cashe) {
  const contents = new Map();
  for await (const { key, value } of cashe.scan({ as: 'bytes' })) {
    contents.set(key, Buffer.from(value).toString('hex'));
  }
  return contents;
}

it('opens the data directory, with its shards, tags, counters and TTLs', async () => {
  const dataDir = join(directory, 'node');
  expect((await command(['verify', dataDir])).code).toBe(0);
  await withNode(dataDir, async (cashe, endpoint) => {
    const expected = new Map(['early', 'late', 'tail'].flatMap(entriesOf));
    for (let n = 1; n < 12; n += 2) expected.delete(`late:tagged:${n}`);
    expected.set('late:counter', Buffer.from('43').toString('hex'));
    expect(await contentsOf(cashe)).toEqual(expected);
    const { text } = await command(['groups', endpoint]);
    expect(text).toMatch(/ 1 +0-340 .* 2 +341-681 .* 3 +682-1023 /s);
    for (const round of ['early', 'tail']) {
      expect(await cashe.ttl(`${round}:expiring`)).toBeGreaterThan(YEAR_MS);
      expect((await cashe.increment(`${round}:big-counter`, 1n)).count).toBe(2n ** 62n + 1n);
    }
    await cashe.invalidateTag('all');
    const untagged = [...expected.keys()].filter((key) => !key.includes(':tagged:'));
    expect([...(await contentsOf(cashe)).keys()].sort()).toEqual(untagged.sort());
  });
});

it('restores the backup, with its counters and TTLs', async () => {
  await withNode(join(directory, 'restored'), async (cashe, endpoint) => {
    expect(await command(['restore', join(directory, 'backup'), endpoint])).toMatchObject({
      code: 0,
    });
    expect(await contentsOf(cashe)).toEqual(new Map(['early', 'late'].flatMap(entriesOf)));
    expect(await cashe.ttl('early:expiring')).toBeGreaterThan(YEAR_MS);
    expect(await cashe.ttl('early:plain:0')).toBeNull();
    expect((await cashe.increment('late:counter')).count).toBe(43);
  });
});

it('opens a data directory and restores a backup with every type of collection', async () => {
  const fixture = 'log-format-16';
  const unpacked = join(directory, fixture);
  await unpack(fixture, unpacked);
  await withNode(join(unpacked, 'node'), async (cashe, endpoint) => {
    await expectRounds(cashe, ['early', 'tail']);
    await cashe.commands.execute(['FLUSHALL']);
    const restored = await command(['restore', join(unpacked, 'backup'), endpoint]);
    expect(restored).toEqual({ code: 0, text: '13 entries restored\n' });
    await expectRounds(cashe, ['early']);
  });
});

it('opens the sharded collections of 0.3.0, and restores its backup', async () => {
  const unpacked = join(directory, 'release-305a2dc');
  await unpack('release-305a2dc', unpacked);
  expect((await command(['verify', join(unpacked, 'node')])).code).toBe(0);
  await withNode(join(unpacked, 'node'), async (cashe, endpoint) => {
    const { text } = await command(['groups', endpoint]);
    expect(text).toMatch(/ 1 +0-340 .* 2 +341-681 .* 3 +682-1023 /s);
    await expectBulk(cashe, 'early');
    await expectBulk(cashe, 'tail');
    await expectRounds(cashe, ['{late}', '{tail}', 'unsplit']);
    await cashe.commands.execute(['FLUSHALL']);
    const restored = await command(['restore', join(unpacked, 'backup'), endpoint]);
    expect(restored).toEqual({ code: 0, text: '48 entries restored\n' });
    await expectBulk(cashe, 'early');
    await expectRounds(cashe, ['{late}', 'unsplit']);
  });
});
