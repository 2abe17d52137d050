// `invalidateTags` and wildcard tags, and what they do to near caches.
import { type Cashe, wildcardTag } from '@cashe/client';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { TestCluster } from '../src/index.js';

jest.setTimeout(120_000);
const numbered = (prefix: string, length: number): string[] =>
  Array.from({ length }, (_, at) => prefix + at);
let cluster: TestCluster;
let cashe: Cashe;
let other: Cashe;

beforeEach(() => {
  cluster = new TestCluster();
  cashe = cluster.connect({ timeoutMs: 60_000, waitingOpsMax: 100 });
  other = cluster.connect({ timeoutMs: 60_000 });
});
afterEach(() => cluster.close());

async function nearRows(tag: string) {
  const rows = cashe.namespace('rows', { near: true });
  await rows.set('a', 1, { tags: [tag] });
  const isLocal = async (): Promise<boolean> => {
    const before = rows.stats().localHits;
    await rows.get('a');
    return rows.stats().localHits > before;
  };
  return { rows, isLocal };
}

it('invalidateTags takes more tags than the queue, which stays open to other calls', async () => {
  const keys = ['t0', 't999', 't1000', 't2499', 't2500'];
  await cashe.setMany(keys.map((key) => ({ key, value: '1', tags: [key] })));
  await Promise.all([cashe.invalidateTags(new Set(numbered('t', 2_500))), cashe.get('x')]);
  await cashe.invalidateTags([]);
  expect(await cashe.getMany(keys)).toEqual([undefined, undefined, undefined, undefined, '1']);
});

it('later calls follow all batches of invalidateTags', async () => {
  await cashe.set('old', '1', { tags: ['t2499'] });
  const [, old] = await Promise.all([
    cashe.invalidateTags(numbered('t', 2_500)),
    cashe.get('old'),
    cashe.set('new', '1', { tags: ['t2499'] }),
  ]);
  expect([old, await cashe.get('new')]).toEqual([undefined, '1']);
});

it.each([
  ['must be an array', 't0'],
  ['a tag is empty', [...numbered('t', 1_500), '']],
  ['a tag must be a string', ['t0', 7]],
])('invalidateTags does nothing if it reports "%s"', async (message, tags) => {
  await cashe.set('key', '1', { tags: ['t0'] });
  await expect(cashe.invalidateTags(tags as string[])).rejects.toThrow(message);
  expect(await cashe.get('key')).toBe('1');
});

it("another client's invalidation drops a near copy with a wildcard tag", async () => {
  const { isLocal, rows } = await nearRows(wildcardTag('user:'));
  await rows.get('a');
  await other.invalidateTags(['user:1', 'rows:users:1']);
  expect(await isLocal()).toBe(true);
  await other.invalidateTag('rows:user:1');
  expect(await rows.get('a')).toBeUndefined();
});

it("the client's own invalidation drops it within a scope", async () => {
  const { rows } = await nearRows(wildcardTag('user:'));
  await cashe.scope(async () => {
    expect(await rows.get('a')).toBe(1);
    await rows.invalidateTags(['x', 'user:1']);
    expect(await rows.get('a')).toBeUndefined();
  });
});

it('a near copy survives more unused tags than the feed of changes holds', async () => {
  const { isLocal, rows } = await nearRows('own');
  await rows.get('a');
  await other.invalidateTags(numbered('rows:'.padEnd(1_700, 'x'), 10_000));
  expect(await isLocal()).toBe(true);
});
