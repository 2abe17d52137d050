// The rules of docs/internals/caching.md#load-tokens, each in the race that needs it.
import type { GetOrSetOptions } from '@cashe/client';
import { describe, expect, it } from '@jest/globals';
import { scripted } from './support/deployment.js';
import type { Instance } from './support/instance.js';
import { flushes, invalidations } from './support/invalidations.js';

/** Resolves once the loader runs, with a function that ends it and returns the call's result. */
function beginLoad(
  { cashe }: Instance,
  key: string,
  options: GetOrSetOptions = {},
): Promise<(value: string) => Promise<string>> {
  return new Promise((begun, reject) => {
    const load = (): Promise<string> =>
      new Promise((loaded) => {
        begun((value) => {
          loaded(value);
          return call;
        });
      });
    const call = cashe.getOrSet(key, load, { tags: [key], ...options });
    call.catch(reject);
  });
}

const single = { nodeCount: 1, replicationFactor: 1 };
const everyWay = Object.entries({ ...invalidations, ...flushes });

describe.each([1, 3])('with %i shards', (shardCount) => {
  it(
    'every invalidation of a missing key voids its load',
    scripted({ shardCount }, async (reader, { cashe }) => {
      for (const [key, invalidate] of everyWay) {
        const finish = await beginLoad(reader, key);
        await invalidate(cashe, key);
        await finish('old');
        await reader.cashe.getOrSet(key, () => 'new');
        expect([key, await cashe.get(key)]).toEqual([key, 'new']);
      }
    }),
  );

  // Such a script deletes a key only if it exists, or if an index has it.
  it.each<[string, (keys: string[]) => [listed: string[], calls: string[][]]]>([
    ['lists', (keys) => [keys, []]],
    ['finds missing', (keys) => [[], keys.map((key) => ['EXISTS', key])]],
  ])('a script voids the loads of the keys that it only %s', (_name, scriptFor) =>
    scripted({ shardCount }, async (reader, { cashe }) => {
      const keys = [...'abcdef'];
      const loads = await Promise.all(keys.map((key) => beginLoad(reader, key)));
      const [listed, calls] = scriptFor(keys);
      await cashe.commands.defineScript('s')(listed, [JSON.stringify(calls)]);
      await Promise.all(loads.map((finish) => finish('old')));
      expect(reader.stores).toEqual({ stored: 0, rejected: keys.length });
    })(),
  );
});

describe('while a write is proposed but not applied', () => {
  it(
    'every invalidation removes a value that was admitted before it',
    scripted({}, async (reader, { cashe }, deployment) => {
      for (const [key, invalidate] of everyWay) {
        const finish = await beginLoad(reader, key);
        const calls = await deployment.withoutCommits(async () => {
          const both = [finish('old'), deployment.sleep(15).then(() => invalidate(cashe, key))];
          await deployment.sleep(40);
          return both;
        });
        await Promise.all(calls);
        expect([key, await cashe.get(key)]).toEqual([key, undefined]);
      }
      expect(reader.stores).toEqual({ stored: everyWay.length, rejected: 0 });
    }),
  );

  it(
    'a loaded value keeps its registration, and ends it afterwards',
    scripted({}, async (reader, other, deployment) => {
      const finish = await beginLoad(reader, 'k', { tags: [], ttlMs: 60_000 });
      const token = await other.token('k');
      const { call } = await deployment.withoutCommits(async () => {
        const call = finish('loaded');
        await deployment.sleep(20);
        expect(await other.token('k')).toBe(token);
        return { call };
      });
      await call;
      expect(await other.token('k')).not.toBe(token);
    }),
  );

  describe.each<[string, (writer: Instance) => Promise<unknown>]>([
    ['a batch', ({ cashe }) => cashe.deleteMany(['row', 'page'])],
    ['a tag', ({ cashe }) => cashe.invalidateTag('both')],
  ])('for %s', (_name, invalidate) => {
    it(
      'no page is stored that was built from a row which it removes',
      scripted({}, async (reader, writer, deployment) => {
        await writer.cashe.set('row', 'old', { tags: ['both'] });
        const { call, finish } = await deployment.withoutCommits(async () => {
          const call = invalidate(writer);
          await deployment.sleep(20);
          const finish = await beginLoad(reader, 'page', { tags: ['both'] });
          expect(await reader.cashe.get('row')).toBe('old');
          return { call, finish };
        });
        await call;
        await finish('old');
        expect(await writer.cashe.get('page')).toBeUndefined();
      }),
    );
  });
});

describe('a token', () => {
  it(
    'outlasts the rejected store of another load',
    scripted(single, async (one, other) => {
      const finishOld = await beginLoad(one, 'k');
      await other.cashe.delete('k');
      const finishNew = await beginLoad(other, 'k');
      await finishOld('old');
      await finishNew('new');
      expect(await one.cashe.get('k')).toBe('new');
    }),
  );

  it(
    'outlasts a new TTL, an expiry and an eviction',
    scripted({ ...single, entriesMax: 4 }, async (reader, { cashe }) => {
      await cashe.setMany({ expired: '1', evicted: '1' }, { ttlMs: 60_000 });
      const tokens = () => Promise.all([reader.token('expired'), reader.token('evicted')]);
      const before = await tokens();
      await cashe.touch('expired', { ttlMs: 30_000 });
      await cashe.commands.pexpire('expired', 10);
      await reader.sleep(200);
      expect(await cashe.getMany(['expired', 'evicted'])).toEqual([undefined, '1']);
      for (let at = 0; at < 8; at++) await cashe.set(`filler${at}`, '1');
      expect(await cashe.has('evicted')).toBe(false);
      expect(await tokens()).toEqual(before);
    }),
  );

  it(
    'outlasts a minute of unrelated writes and loads',
    scripted(single, async (reader, { cashe }) => {
      const finish = await beginLoad(reader, 'slow', { loadTimeoutMs: 90_000 });
      const ways = Object.values(invalidations);
      for (let second = 0; second < 62; second++) {
        const keys = Array.from({ length: 50 }, (_, at) => `slow:${second}:${at}`);
        const load = () => new Map(keys.slice(40).map((key) => [key, '1']));
        await cashe.getOrSetMany(keys, load, { tags: [`slow:${second}`] });
        await cashe.deleteMany(keys.slice(10));
        await ways[second % ways.length]!(cashe, `slow:${second}`);
        await reader.sleep(1_000);
      }
      await finish('loaded');
      expect(await cashe.get('slow')).toBe('loaded');
    }),
  );

  it(
    'is void at the next leader, which has issued the same number',
    scripted({}, async (reader, writer, deployment) => {
      const finish = await beginLoad(reader, 'k');
      await writer.cashe.delete('k');
      await deployment.changeLeader();
      await beginLoad(writer, 'k');
      await finish('old');
      expect(await writer.cashe.get('k')).toBeUndefined();
    }),
  );

  it(
    'is void after its slot has left the shard and returned',
    scripted({ ...single, shardCount: 2 }, async (reader, writer, deployment) => {
      const keys = deployment.keysIn(2, 'k');
      const loads = await Promise.all(keys.map((key) => beginLoad(reader, key)));
      await deployment.reshard({ kind: 'splitGroup', group: 2, into: 2 });
      // The read corrects the writer's routes, so that the old shard sees no delete of a moved key.
      await writer.cashe.getMany(keys);
      await writer.cashe.deleteMany(keys);
      await deployment.reshard({ kind: 'mergeGroup', group: 3, into: 2 });
      await Promise.all(loads.map((finish) => finish('old')));
      expect(reader.stores).toEqual({ stored: 0, rejected: keys.length });
    }),
  );

  it(
    'comes from the leader if the client reads from followers',
    scripted({}, async (_reader, _writer, deployment) => {
      const follower = deployment.scenario.nodes.find((node) => node !== deployment.leaderOf(0))!;
      const reader = await deployment.connect('any', [follower]);
      const options = { ttlMs: 10, staleWhileRevalidateMs: 60_000 };
      for (const value of ['loaded', 'refreshed']) {
        await reader.cashe.getOrSet('k', () => value, options);
        await reader.sleep(100);
        expect(await reader.cashe.get('k')).toBe(value);
      }
    }),
  );
});

describe('a running load', () => {
  describe.each([[['k']], [[]]])('and a caller with the tags %j', (tags) => {
    it(
      'are kept apart by the invalidation of its tag',
      scripted(single, async (reader, writer) => {
        // Another key has registered the tag first, so its number is not the token.
        await beginLoad(reader, 'other', { tags: ['k'] });
        const finish = await beginLoad(reader, 'k');
        await writer.cashe.invalidateTag('k');
        const later = reader.cashe.getOrSet('k', () => 'new', { tags });
        await reader.sleep(20);
        await finish('old');
        expect(await later).toBe('new');
      }),
    );
  });
});
