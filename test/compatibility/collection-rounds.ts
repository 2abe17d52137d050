/** The writes that made the fixture `log-format-16`, and the state that they must leave. */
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
  await commands.transaction([['SET', 'flushed', 'value'], ['FLUSHDB']], { database: 4 });
  const writes = [
    ['SET', round, 'first'],
    ['SET', round, 'other', 'KEEPTTL'],
    ['SETRANGE', round, 5, ' database'],
    ['RPUSH', `${round}:list`, 'item'],
  ];
  await commands.transaction(writes, { database: 15 });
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
    const reads = [
      ['GET', round],
      ['LRANGE', `${round}:list`, 0, -1],
    ];
    const found = await commands.transaction(reads, { database: 15 });
    expect(found).toEqual(['other database', ['item']]);
  }
  await cashe.invalidateTag('sets');
  expect(await commands.keys('*:set')).toEqual([]);
}
