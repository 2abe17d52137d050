// What the cluster offers a loader: late tags, confirmations, and the stale period of an entry.
import { wildcardTag } from '@cashe/codec/api';
import { describe, expect, it } from '@jest/globals';
import { scripted } from './support/deployment.js';
import type { Instance } from './support/instance.js';
import { invalidations } from './support/invalidations.js';

function opsOf({ caching }: Instance) {
  const { ops, time } = caching!;
  const policy = () => ({ deadlineMs: time.nowMs() + 20_000, isStale: false, failsOpen: false });
  return {
    read: (key: string, query = {}) =>
      ops.read(key, { load: true, tags: [], staleWithinMs: 0, near: false, ...query }, policy()),
    confirm: (key: string, token: string | undefined, tags: string[]) =>
      ops.confirm(key, token!, tags, policy()),
    store: async (key: string, token: string | undefined, tags: string[], graceMs?: number) =>
      (await ops.store(key, Uint8Array.of(49), { tags, ttlMs: 60_000 }, token, graceMs)).applied,
  };
}

const single = { nodeCount: 1, replicationFactor: 1 };

describe('a token', () => {
  it(
    'covers any tag as of its own read',
    scripted({ shardCount: 2 }, async (reader, { cashe }, deployment) => {
      const { confirm, read, store } = opsOf(reader);
      const key = deployment.keysIn(2, 'k')[0]!;
      const first = await read(key);
      await cashe.invalidateTag('row:1');
      const second = await read(key);
      expect(second).toMatchObject({
        generation: first.generation,
        group: 2,
      });
      const tags = ['row:1', wildcardTag('row:'), 'row:2', wildcardTag('other:')];
      const confirmed = await Promise.all(tags.map((tag) => confirm(key, first.token, [tag])));
      expect(confirmed).toEqual([false, false, true, true]);
      expect(await store(key, first.token, tags)).toBe(false);
      expect(await store(key, second.token, tags)).toBe(true);
    }),
  );

  it(
    'is void for a tag whose invalidation was not yet applied',
    scripted({}, async (reader, { cashe }, deployment) => {
      const { confirm, read, store } = opsOf(reader);
      const { call, token } = await deployment.withoutCommits(async () => {
        const call = cashe.invalidateTag('row');
        await deployment.sleep(20);
        const { token } = await read('k');
        expect(await confirm('k', token, ['row'])).toBe(false);
        return { call, token };
      });
      await call;
      expect(await confirm('k', token, ['other'])).toBe(true);
      expect(await store('k', token, ['row'])).toBe(false);
      expect(await store('k', (await read('k')).token, ['row'])).toBe(true);
    }),
  );

  it(
    'is void for a tag among commands as long as a value with that tag could be read',
    scripted({}, async (reader, { cashe }) => {
      const { confirm, read } = opsOf(reader);
      await cashe.set('inner', 'old', { tags: ['row'] });
      let { token } = await read('k');
      const call = invalidations['a tag among commands']!(cashe, 'row');
      for (let isOld = true; isOld; ) {
        const [miss, inner] = await Promise.all([read('k'), reader.cashe.get('inner')]);
        isOld = inner !== undefined;
        if (isOld) token = miss.token;
      }
      await call;
      expect(await confirm('k', token, ['row'])).toBe(false);
    }),
  );
});

it(
  'a command voids the loads only of the keys that it may change or delete',
  scripted({ ...single, shardCount: 2 }, async (reader, { cashe }) => {
    const { confirm, read } = opsOf(reader);
    const later = 10 ** 11;
    const keeping = [
      ...[`expireat k ${later}`, `pexpireat k ${later}000`, `getex k EXAT ${later}`, 'getex k'],
      ...['getex k px 5', 'copy k a', 'sunionstore a k', 'bitop or a k', 'sort k store a'],
    ];
    const voiding = [
      ...['expireat k 1', 'pexpireat k 1', 'getex k EXAT 1', 'getex k pxat 1'],
      ...['copy a k', 'sunionstore k a', 'zunionstore k 1 a', 'bitop or k a', 'sort a store k'],
    ];
    for (const line of [...keeping, 'get k', ...voiding]) {
      const args = line.split(' ') as [string, ...string[]];
      const script = cashe.commands.defineScript('s');
      const isKept = !voiding.includes(line);
      // A script that may write also voids a key that it lists, or that a read finds missing.
      for (const [run, isValid] of [
        [() => cashe.commands.execute(args), isKept],
        [() => script(['a'], [JSON.stringify([args])]), keeping.includes(line)],
        [() => script(['k', 'a'], [JSON.stringify([args])]), false],
      ] as const) {
        const { token } = await read('k');
        await run();
        expect([line, await confirm('k', token, [])]).toEqual([line, isValid]);
      }
    }
  }),
);

describe("an entry's stale period", () => {
  it(
    "replaces the reader's, also on a follower, until a shorter TTL cancels it",
    scripted({}, async (_reader, { cashe }, deployment) => {
      const follower = deployment.scenario.nodes.find((node) => node !== deployment.leaderOf(0))!;
      const { read, store } = opsOf(await deployment.connect('any', [follower]));
      await store('k', undefined, ['tag'], 59_000);
      const fresh = await read('k', { staleWithinMs: 600_000 });
      expect(fresh).toMatchObject({ graceMs: 59_000, token: undefined });
      await deployment.sleep(1_500);
      const stale = { graceMs: 59_000, token: expect.any(String) };
      expect(await read('k')).toMatchObject(stale);
      expect(await read('k', { near: true })).toMatchObject({ ...stale, near: { tags: ['tag'] } });
      await cashe.touch('k', { ttlMs: 15_000 });
      expect(await read('k')).toMatchObject({ graceMs: undefined, token: undefined });
    }),
  );

  it(
    'is 0 after every write through a namespace that has stale periods',
    scripted(single, async (reader) => {
      const { read } = opsOf(reader);
      const rows = reader.cashe.namespace('rows', { ttlMs: 60_000, staleIfErrorMs: 600_000 });
      const tags = Array.from({ length: 256 }, (_, at) => `${at}`);
      await rows.set('a', 1);
      await rows.setMany([['b', 1], { key: 'c', value: 1, tags: ['own'] }], { tags: ['all'] });
      await rows.transaction({
        if: [{ key: 'd', exists: true }],
        else: [{ set: 'd', value: 1, ttlMs: 60_000 }],
      });
      await rows.set('e', 1, { tags });
      for (const [key, own] of Object.entries({ a: [], b: ['all'], c: ['own'], d: [], e: tags })) {
        expect(await read(`rows:${key}`)).toMatchObject({ graceMs: 0 });
        const entry = await rows.getEntry(key, { withTags: true });
        expect(entry?.tags).toEqual(own);
        expect(entry?.ttlMs).toBeLessThanOrEqual(60_000);
      }
    }),
  );

  it(
    'fits beside 256 tags, and moves with its key',
    scripted({ ...single, shardCount: 2 }, async (reader, _writer, deployment) => {
      const { read, store } = opsOf(reader);
      const tags = Array.from({ length: 256 }, (_, at) => `row:${at}`);
      const keys = deployment.keysIn(2, 'k');
      await Promise.all(keys.map((key) => store(key, undefined, tags, 59_999)));
      await deployment.reshard({ kind: 'splitGroup', group: 2, into: 2 });
      const found = await Promise.all(keys.map((key) => read(key, { near: true })));
      expect(found.find(({ group }) => group === 3)).toMatchObject({
        graceMs: 59_999,
        near: { tags },
      });
    }),
  );
});
