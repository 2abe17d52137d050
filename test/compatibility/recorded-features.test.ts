// The features that a release's stored data uses keep working. Runs on dist: build first.
import { waitUntil } from '@cashe/bench';
import type { Cashe } from '@cashe/client';
import { describe, expect, it } from '@jest/globals';
import { contentsOf } from './contents.js';
import { unpack, withNode } from './fixtures.js';
import { migrated } from './grouped-keys.js';
import { keyedCalls, ownTag, TAGGED_KEYS, uniqueCalls } from './recorded-calls.js';
import { KEYED, releases, useFixture } from './recorded-data.js';
import { COUNTERS, runCashe } from './recorded-scenarios.js';
import { cachedFunctions } from './recorded-writes.js';

// The other releases have none of these features.
const withFeatures = Object.entries(releases).filter(([, names]) =>
  names.some((name) => name === 'prepared' || KEYED.includes(name)),
);

describe.each(withFeatures)('%s', (release, names) => {
  const { keyed, pathOf, recordingOf } = useFixture(release, names);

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
