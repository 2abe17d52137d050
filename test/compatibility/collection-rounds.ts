/**
 * The writes that made the fixtures with collections, and the state that they must leave. With
 * several shards, the name of a round must be a hash tag.
 */
import type { Cashe } from '@cashe/client';
import { expect } from '@jest/globals';

const YEAR_MS = 365 * 24 * 60 * 60 * 1000;
/** A small collection is packed into its record, and a large one is a tree with several leaves. */
const sizes = { packed: 4, tree: 400 };
const numbers = (count: number): number[] => Array.from({ length: count }, (_, n) => n);
const nameOf = (n: number): string => `element ${String(n).padStart(3, '0')}`;
const scoreOf = (n: number): number => (n - 2) / 4;
const binaryKey = (round: string): Uint8Array => Buffer.from(`\xff${round}`, 'latin1');

/** Uses every kind of effect. Each collection is filled, and then loses its first element. */
export async function writeRound({ commands }: Cashe, round: string): Promise<void> {
  for (const [form, size] of Object.entries(sizes)) {
    const key = (type: string): string => `${round}:${form}:${type}`;
    const all = numbers(size);
    await commands.transaction([
      ['HSET', key('hash'), ...all.flatMap((n) => [nameOf(n), n])],
      ['HDEL', key('hash'), nameOf(0)],
      ['PEXPIRE', key('hash'), 50 * YEAR_MS],
      ['SADD', key('renamed'), ...all.map(nameOf)],
      ['SREM', key('renamed'), nameOf(0)],
      ['SETTAGS', key('renamed'), 'sets'],
      ['RENAME', key('renamed'), key('set')],
      ['ZADD', key('zset'), ...all.flatMap((n) => [scoreOf(n), nameOf(n)])],
      ['ZPOPMIN', key('zset')],
      ['RPUSH', key('list'), ...all.slice(2).map(nameOf)],
      ['LPUSH', key('list'), nameOf(1), nameOf(0)],
      ['LPOP', key('list')],
      ...all.map((n) => ['XADD', key('stream'), `${n}-1`, 'field', nameOf(n)]),
      ['XDEL', key('stream'), '0-1'],
      ['XSETID', key('stream'), '1000-5'],
    ]);
  }
  await commands.set(binaryKey(round), 'binary');
  await commands.execute(['SET', 'flushed', 'value'], { database: 4 });
  await commands.execute(['FLUSHDB'], { database: 4 });
  const writes = [
    ['SET', round, 'first'],
    ['SET', round, 'other', 'KEEPTTL'],
    ['SETRANGE', round, 5, ' database'],
    ['RPUSH', `${round}:list`, 'item'],
  ];
  await commands.transaction(writes, { database: 15 });
}

const HUGE_ELEMENTS = 2000;
const hugeElement = (n: number): string => `${n}:`.padEnd(600, '.');
const longValue = Buffer.alloc(1_000_000, Buffer.from([0, 255, 10]));

/** Writes values that need several parts in a backup, and small keys in every shard. */
export async function writeBulk(cashe: Cashe, round: string): Promise<void> {
  const { commands } = cashe;
  for (let start = 0; start < HUGE_ELEMENTS; start += 250) {
    const chunk = numbers(250).map((n) => start + n);
    const writes = [
      ['HSET', `${round}:huge:hash`, ...chunk.flatMap((n) => [hugeElement(n), n])],
      ['SADD', `${round}:huge:members`, ...chunk.map(hugeElement)],
      ['ZADD', `${round}:huge:zset`, ...chunk.flatMap((n) => [n, hugeElement(n)])],
      ['RPUSH', `${round}:huge:list`, ...chunk.map(hugeElement)],
      ...chunk.map((n) => ['XADD', `${round}:huge:stream`, `1-${n}`, 'field', hugeElement(n)]),
    ];
    await Promise.all(writes.map((args) => commands.execute(args)));
  }
  await commands.xadd(`${round}:empty:stream`, 'MAXLEN', 0, '7-7', 'field', 'trimmed');
  await cashe.set(`${round}:long`, longValue, { ttlMs: 50 * YEAR_MS });
  for (const n of numbers(16)) {
    await commands.execute(['SET', binaryKey(`${round}:${n}`), n, 'PX', 50 * YEAR_MS], {
      database: n,
    });
  }
}

export async function expectBulk(cashe: Cashe, round: string): Promise<void> {
  const { commands } = cashe;
  const all = numbers(HUGE_ELEMENTS);
  const elements = all.map(hugeElement);
  const fields = Object.fromEntries(all.map((n) => [hugeElement(n), String(n)]));
  expect(await commands.hgetall(`${round}:huge:hash`)).toEqual(fields);
  expect((await commands.smembers(`${round}:huge:members`)).sort()).toEqual([...elements].sort());
  expect(await commands.zrange(`${round}:huge:zset`, 0, -1)).toEqual(elements);
  expect(await commands.lrange(`${round}:huge:list`, 0, -1)).toEqual(elements);
  const entries = all.map((n) => [`1-${n}`, ['field', hugeElement(n)]]);
  expect(await commands.xrange(`${round}:huge:stream`, '-', '+')).toEqual(entries);
  expect(await commands.xlen(`${round}:empty:stream`)).toBe(0);
  expect(await commands.xadd(`${round}:empty:stream`, '7-*', 'next', 'ID')).toBe('7-8');
  const long = await cashe.get(`${round}:long`, { as: 'bytes' });
  expect(longValue.equals(long ?? Buffer.alloc(0))).toBe(true);
  expect(await cashe.ttl(`${round}:long`)).toBeGreaterThan(YEAR_MS);
  // Database 4 is flushed by every round.
  for (const database of numbers(16).filter((n) => n !== 4)) {
    const key = binaryKey(`${round}:${database}`);
    expect(await commands.execute(['GET', key], { database })).toBe(String(database));
    expect(await commands.execute(['PTTL', key], { database })).toBeGreaterThan(YEAR_MS);
  }
}

/** Changes the data: it adds to the streams and deletes the sets. */
export async function expectRounds(cashe: Cashe, rounds: readonly string[]): Promise<void> {
  const { commands } = cashe;
  for (const round of rounds) {
    for (const [form, size] of Object.entries(sizes)) {
      const key = (type: string): string => `${round}:${form}:${type}`;
      const left = numbers(size).slice(1);
      const fields = Object.fromEntries(left.map((n) => [nameOf(n), String(n)]));
      expect(await commands.hgetall(key('hash'))).toEqual(fields);
      expect(await commands.hget(key('hash'), nameOf(2))).toBe('2');
      expect(await cashe.ttl(key('hash'))).toBeGreaterThan(YEAR_MS);
      expect((await commands.smembers(key('set'))).sort()).toEqual(left.map(nameOf));
      expect(await commands.sismember(key('set'), nameOf(2))).toBe(1);
      expect(await commands.zrange(key('zset'), 0, -1)).toEqual(left.map(nameOf));
      expect(await commands.zmscore(key('zset'), nameOf(1), ...left.slice(1).map(nameOf))).toEqual(
        left.map(scoreOf),
      );
      expect(await commands.lrange(key('list'), 0, -1)).toEqual(left.map(nameOf));
      expect(await cashe.ttl(key('list'))).toBeNull();
      const entries = left.map((n) => [`${n}-1`, ['field', nameOf(n)]]);
      expect(await commands.xrange(key('stream'), '-', '+')).toEqual(entries);
      expect(await commands.xadd(key('stream'), '1000-*', 'next', 'ID')).toBe('1000-6');
    }
    expect(await commands.get(binaryKey(round))).toBe('binary');
    expect(await commands.execute(['GET', 'flushed'], { database: 4 })).toBeNull();
    const other = { database: 15 };
    expect(await commands.execute(['GET', round], other)).toBe('other database');
    expect(await commands.execute(['LRANGE', `${round}:list`, 0, -1], other)).toEqual(['item']);
  }
  await cashe.invalidateTag('sets');
  expect(await commands.keys('*:set')).toEqual([]);
}
