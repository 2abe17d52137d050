// Since 0.4.0, a release's fixture also holds what that release read from it. Later releases must
// replay its logs to the same digests and read the same contents. Runs on dist: build first.
import { describe, expect, it } from '@jest/globals';
import { contentsOf } from './contents.js';
import { withNode } from './fixtures.js';
import { ownTag, TAGGED_KEYS } from './recorded-calls.js';
import { cashe, releases, useFixture } from './recorded-data.js';
import { statesIn } from './recorded-scenarios.js';

describe.each(Object.entries(releases))('%s', (release, names) => {
  const { keyed, pathOf, recordingOf } = useFixture(release, names);

  it.each(names)('replays and opens the %s data directory', async (name) => {
    const { states, contents } = await recordingOf(name);
    expect(states).not.toEqual([]);
    expect(statesIn(await cashe('verify', pathOf(name)))).toEqual(states);
    expect(await withNode(pathOf(name), contentsOf)).toEqual(contents);
  });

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
});
