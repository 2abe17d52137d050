// Since 0.4.0, a release's fixture also holds what that release read from it. Later releases must
// replay its logs to the same digests and read the same contents. Runs on dist: build first.
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitUntil } from '@cashe/bench';
import type { Cashe } from '@cashe/client';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';
import { contentsOf } from './contents.js';
import { pack, unpack, withNode } from './fixtures.js';
import { migrated } from './grouped-keys.js';
import { keyedCalls, ownTag, TAGGED_KEYS, uniqueCalls } from './recorded-calls.js';
import { COUNTERS, type Recording, record, runCashe, statesIn } from './recorded-scenarios.js';
import { cachedFunctions } from './recorded-writes.js';

/** The data directories of each release. */
const releases = {
  'release-691a5c2f': ['sharded', 'evicting'],
  'release-a15bd812': ['sharded', 'evicting', 'prepared', 'decided'],
  'release-71560b3b': ['budgets', 'keyed', 'moving'],
  'release-a877ebb6': ['soft-budgets', 'redis-slots'],
  'release-47250560': ['mixed'],
  'release-7a3d67d5': ['loaded'],
  'release-3562da40': ['dependent'],
  'release-ffb43ce5': ['dependent'],
  'release-184dbaee': ['dependent'],
  'release-ed3e0f67': ['dependent'],
  'release-d5d79309': ['dependent', 'unique'],
  'release-b28e5df4': ['dependent', 'declared'],
};

async function cashe(...args: string[]): Promise<string> {
  const { code, text } = await command(args);
  if (code !== 0) throw new Error(`cashe ${args[0]} exited with ${code}: ${text}`);
  return text;
}

let directory = '';
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'cashe-release-'));
});
afterAll(() => rm(directory, { recursive: true, force: true }));

describe.each(Object.entries(releases))('%s', (release, names) => {
  const pathOf = (name: string): string => join(directory, release, name);
  const recordingOf = async (name: string): Promise<Recording> =>
    JSON.parse(await readFile(pathOf(`${name}.json`), 'utf8'));

  beforeAll(async () => {
    if (process.env['RECORD_FIXTURE'] === release) {
      const home = join(directory, 'recorded');
      for (const name of names) await record(home, name);
      await pack(home, release);
    }
    await unpack(release, pathOf('.'));
  }, 900_000);
  afterAll(() => rm(pathOf('.'), { recursive: true, force: true }));

  it.each(names)('replays and opens the %s data directory', async (name) => {
    const { states, contents } = await recordingOf(name);
    expect(states).not.toEqual([]);
    expect(statesIn(await cashe('verify', pathOf(name)))).toEqual(states);
    expect(await withNode(pathOf(name), contentsOf)).toEqual(contents);
  });

  const keyed = names.filter((one) =>
    ['keyed', 'moving', 'redis-slots', 'mixed', 'loaded', 'dependent'].includes(one),
  );
  for (const name of keyed) {
    it(`keeps the idempotency records and the tags of the ${name} data directory`, async () => {
      const { contents, responses } = await recordingOf(name);
      await withNode(pathOf(name), async (client, endpoint) => {
        if (name === 'moving') {
          await waitUntil('the key move ends', 100_000, async () => {
            const { settings } = await client.admin.getSettings({});
            return settings?.cache?.keyGroups === 'job:*' || undefined;
          });
        }
        for (const [prefix, first] of Object.entries(responses)) {
          expect(await keyedCalls(endpoint, prefix)).toEqual(first);
        }
        expect(await contentsOf(client)).toEqual(contents);
        for (const prefix of Object.keys(responses)) {
          await client.invalidateTag(ownTag(prefix, 0));
          expect(await client.count({ prefix: `${prefix}:tagged:` })).toBe(TAGGED_KEYS - 1);
          await client.invalidateTag(`${prefix} tag 200`);
          expect(await client.count({ prefix: `${prefix}:tagged:` })).toBe(0);
        }
      });
    });
  }

  for (const name of keyed.filter((one) => one !== 'moving')) {
    it('restores a backup whose keys have many tags', async () => {
      const { backup } = await recordingOf(name);
      await withNode(pathOf('tagged'), async (client, endpoint) => {
        await cashe('restore', pathOf(`${name}.backup`), endpoint);
        // A restore leaves out the results of `cachedFunctions`, and the value whose TTL was the
        // default of `getOrSet`, which ended an hour after the recording. From 0.15.0 on, it
        // leaves out all loaded values, which have the load mark.
        const leftOut = names.includes('declared')
          ? /-(price|banner):|:dependent:(late|stale|full) /
          : /-(price|banner):|:dependent:late string expiring/;
        const restored = Object.entries(backup).filter((entry) => !leftOut.test(entry.join(' ')));
        expect(await contentsOf(client)).toEqual(Object.fromEntries(restored));
        await client.invalidateTag(ownTag('early', 0));
        expect(await client.count({ prefix: 'early:tagged:' })).toBe(TAGGED_KEYS - 1);
      });
    });
  }

  if (names.includes('unique')) {
    it('keeps the records of unique keys and of `record` ops', async () => {
      const { contents, responses } = await recordingOf('unique');
      await withNode(pathOf('unique'), async (client, endpoint) => {
        for (const name of ['unsplit', 'early', 'tail']) {
          expect(await uniqueCalls(endpoint.split('=')[1], name)).toEqual(responses[name]);
        }
        expect(await contentsOf(client)).toEqual(contents);
      });
    });
  }

  if (names.includes('dependent')) {
    it('invalidates stored values by wildcard tags, late tags and inner functions', async () => {
      // Other tests have changed the first copy.
      await unpack(release, pathOf('fresh'));
      await withNode(pathOf('fresh/dependent'), async (client) => {
        for (const prefix of ['unsplit', 'tail']) {
          const key = (name: string): string => `${prefix}:dependent:${name}`;
          const keys = ['kept', 'late', 'full', 'stale'].map(key);
          expect(await client.getMany(keys)).toEqual(['rows', 'row', 'all tags', 'few tags']);
          await client.invalidateTags(['kept:1', 'row', 'tag 255'].map(key));
          expect(await client.getMany(keys)).toEqual([undefined, undefined, undefined, 'few tags']);

          const { price, banner } = cachedFunctions(client, prefix, 15);
          const before = await client.count();
          await price.invalidate(9);
          expect(await client.count()).toBe(before - 2);
          expect(await banner()).toBe('Lamp: 15');
        }
      });
    });
  }

  if (release === 'release-ed3e0f67') {
    it('replaces the old defaults of eviction and reads once', async () => {
      await unpack(release, pathOf('upgraded'));
      const cacheOf = async (client: Cashe) => (await client.admin.getSettings({})).settings.cache;
      await withNode(pathOf('upgraded/dependent'), async (client) => {
        // The node holds writes until it has declared its configuration.
        await client.set('upgraded', 'yes');
        const safe = { readsName: 'quorum', evictionName: 'volatile-lru' };
        expect(await cacheOf(client)).toMatchObject(safe);
        await client.admin.changeSettings({ changes: { reads: 'lease', eviction: 'lru' } });
      });
      // A node with a changed option serves only after it has applied its configuration.
      const cache = await withNode(pathOf('upgraded/dependent'), cacheOf, '--default-ttl=9000');
      expect(cache).toMatchObject({ readsName: 'lease', evictionName: 'lru', defaultTtlMs: 9000 });
    });
  }

  if (!names.includes('sharded')) return;

  it('restores the backup, and runs its functions and consumer groups', async () => {
    const { backup } = await recordingOf('sharded');
    await withNode(pathOf('restored'), async (client, endpoint) => {
      await cashe('restore', pathOf('sharded.backup'), endpoint);
      expect(await contentsOf(client)).toEqual(backup);
      const { commands } = client;
      expect(await commands.execute(['FCALL', 'late_add', 1, '{late}:counter', 1])).toBe(43);
      expect(await commands.xack('{late}:tree:groups', 'workers', '1-0', '2-0')).toBe(1);
    });
  });

  if (!names.includes('prepared')) return;

  it('keeps its key groups through a split that reuses the retired shard', async () => {
    const { contents } = await recordingOf('sharded');
    await withNode(pathOf('sharded'), async (client, endpoint) => {
      const shards = async () => (await client.admin.listMembers({})).slots;
      const before = await shards();
      // A split reuses a retired shard only once that has reported a leader.
      await waitUntil('every shard reports', 200_000, async () => {
        return (await client.admin.listMembers({})).waitsFor.length === 0 || undefined;
      });
      runCashe('split', '1', '--into=2', endpoint);
      await migrated(client);
      expect((await shards()).length).toBeGreaterThan(before.length);
      const { groups } = await client.admin.status({});
      expect(groups.map(({ group }) => group)).toEqual([0, 1, 2, 3, 4]);
      expect(await client.commands.sinter('cart:1', 'stock:3')).toHaveLength(2);
      expect(await client.commands.rename('todo', 'doing')).toBe('OK');
      expect(await client.commands.dbsize()).toBe(
        Object.keys(contents).filter((key) => key.startsWith('0 ')).length,
      );
    });
  });

  it.each(['prepared', 'decided'])('ends the %s transaction in all shards alike', async (name) => {
    await withNode(pathOf(name), async ({ commands }) => {
      const counts = await commands.transaction(COUNTERS.map((key) => ['INCR', key]));
      expect(new Set(counts).size).toBe(1);
    });
  });
});
