/** The writes of a release's fixture. Add to them what the release has introduced. */
import { type Cashe, wildcardTag } from '@cashe/client';
import { expect } from '@jest/globals';
import { RespClient } from '../../packages/server/test/support/resp-client.js';
import { writeBulk, writeRound } from './collection-rounds.js';
import { range } from './grouped-keys.js';

type Args = (string | number | Uint8Array)[];

const MIB = 1024 * 1024;
const YEAR_MS = 365 * 24 * 60 * 60 * 1000;
const numbers = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

async function runAll({ commands }: Cashe, list: Args[]): Promise<void> {
  for (const args of list) await commands.execute(args);
}

/** Leaves groups with pending, claimed, acknowledged and deleted entries, and an idle consumer. */
async function writeGroups(cashe: Cashe, key: string, size: number): Promise<void> {
  const add = (n: number): Args => ['XADD', key, `${n + 1}-0`, 'job', n, `field ${n % 3}`, 'text'];
  await cashe.commands.transaction(numbers(size).map(add));
  await runAll(cashe, [
    ['XGROUP', 'CREATE', key, 'workers', 0],
    ['XGROUP', 'CREATE', key, 'late', '$'],
    ['XGROUP', 'CREATE', key, 'destroyed', 0],
    ['XGROUP', 'CREATECONSUMER', key, 'workers', 'idle'],
    ['XREADGROUP', 'GROUP', 'workers', 'ann', 'COUNT', size / 2, 'STREAMS', key, '>'],
    ['XREADGROUP', 'GROUP', 'workers', 'bob', 'COUNT', 2, 'STREAMS', key, '>'],
    ['XREADGROUP', 'GROUP', 'destroyed', 'ann', 'STREAMS', key, '>'],
    ['XACK', key, 'workers', '1-0'],
    ['XCLAIM', key, 'workers', 'bob', 0, '2-0'],
    ['XDEL', key, '3-0'],
    ['XGROUP', 'DESTROY', key, 'destroyed'],
    ['XGROUP', 'CREATE', `${key}:empty`, 'waiting', '$', 'MKSTREAM'],
  ]);
}

/** Leaves fields with a TTL, with a removed one and with none, and one that expires at once. */
async function writeFieldTtls(cashe: Cashe, key: string, size: number): Promise<void> {
  const fields = numbers(size).map((n) => `field:${n}`);
  const even = fields.filter((_, n) => n % 2 === 0);
  await runAll(cashe, [
    ['HSET', key, ...fields.flatMap((field, n) => [field, n])],
    ['HPEXPIRE', key, 50 * YEAR_MS, 'FIELDS', even.length, ...even],
    ['HPERSIST', key, 'FIELDS', 1, 'field:2'],
    ['HPEXPIRE', key, 1, 'FIELDS', 1, 'field:3'],
    ['HSETEX', key, 'PX', 40 * YEAR_MS, 'FIELDS', 1, 'added', 'text'],
  ]);
}

/** These keys have no hash tag, so only the key groups `cart:* stock:*` keep them together. */
export function writeGrouped(cashe: Cashe, name: string): Promise<void> {
  return runAll(cashe, [
    ['SADD', `cart:${name}`, 'pen', 'ink'],
    ['SUNIONSTORE', `stock:${name}`, `cart:${name}`],
  ]);
}

const library = (name: string): string =>
  `#!lua name=${name}
redis.register_function('${name}_add', function(keys, args)
  return redis.call('INCRBY', keys[1], args[1])
end)`;

/** Writes every kind of data. The keys have the hash tag `{name}`, so any shard count works. */
export async function writeEverything(cashe: Cashe, name: string): Promise<void> {
  const tag = `{${name}}`;
  await writeRound(cashe, tag);
  await writeGroups(cashe, `${tag}:packed:groups`, 8);
  await writeGroups(cashe, `${tag}:tree:groups`, 600);
  await writeFieldTtls(cashe, `${tag}:packed:field ttls`, 8);
  await writeFieldTtls(cashe, `${tag}:tree:field ttls`, 1500);
  await runAll(cashe, [
    ['FUNCTION', 'LOAD', library(name)],
    ['FUNCTION', 'LOAD', library('deleted')],
    ['FUNCTION', 'DELETE', 'deleted'],
    ['FCALL', `${name}_add`, 1, `${tag}:counter`, 42],
    ['SADD', `${tag}:packed:integers`, -1, 0, 7, '007', '9223372036854775807'],
    ['SADD', `${tag}:tree:integers`, ...numbers(2000).map((n) => n * 37 - 999)],
    ['ZADD', `${tag}:scores`, '-inf', 'low', 0, '', 0.1, 1, 1e300, 'huge', '+inf', 'high'],
    ['PFADD', `${tag}:sparse`, 'a', 'b', 'c'],
    ['PFADD', `${tag}:dense`, ...numbers(5000)],
    ['GEOADD', `${tag}:places`, 13.4, 52.5, 'Berlin', -9.1, 38.7, 'Lisbon'],
    ['SETBIT', `${tag}:bitmap`, 1_000_000, 1],
    ['COPY', `${tag}:tree:groups`, `${tag}:copy`],
    ['SET', `${tag}:long key`.padEnd(16_000, '.'), 'value'],
  ]);
}

/** Writes values above 8 MiB and a command that is logged in parts. */
export async function writeLarge(cashe: Cashe, name: string): Promise<void> {
  const filled = (bytes: number, n: number): Buffer => Buffer.alloc(bytes, `${name} ${n} \0`);
  await writeBulk(cashe, name);
  await runAll(cashe, [
    ['SET', `${name}:large:string`, filled(9 * MIB, 0)],
    ['APPEND', `${name}:large:string`, 'appended'],
    ['HSET', `${name}:large:hash`, 'small', 1, 'large', filled(2 * MIB, 1)],
    ['RPUSH', `${name}:large:list`, ...numbers(9).map((n) => filled(MIB, n))],
  ]);
}

const growers: ((key: string, items: number[]) => Args[])[] = [
  (key, items) => [['HSET', key, ...items.flatMap((n) => [`field:${n}`, n])]],
  (key, items) => [['SADD', key, ...items.map((n) => `member:${n}`)]],
  (key, items) => [['SADD', key, ...items]],
  (key, items) => [['ZADD', key, ...items.flatMap((n) => [n / 2, `member:${n}`])]],
  (key, items) => [['RPUSH', key, ...items]],
  (key, items) => items.map((n) => ['XADD', key, 'MAXLEN', 300, '*', 'job', n]),
  (key, items) => [['APPEND', key, items.join()]],
];

const shrinkers: ((key: string) => Args)[] = [
  (key) => ['HDEL', key, ...numbers(200).map((n) => `field:${n}`)],
  (key) => ['SPOP', key, 150],
  (key) => ['SPOP', key, 150],
  (key) => ['ZREMRANGEBYRANK', key, 5, -1],
  (key) => ['LTRIM', key, 0, 9],
  (key) => ['XTRIM', key, 'MAXLEN', 3],
  (key) => ['DEL', key],
];

/**
 * Grows, shrinks and reads collections of every type, across the size at which they become trees.
 * In a small cache, the counted size of each of them decides which keys are evicted.
 */
export async function churn({ commands }: Cashe, firstStep: number, steps: number): Promise<void> {
  for (let step = firstStep; step < firstStep + steps; step += 1) {
    const id = (step * step + 3 * step) % 701;
    const key = `churn:${id}`;
    const items = numbers([3, 20, 90, 260][step % 4] ?? 0).map((n) => n + (step % 5) * 100);
    const writes = growers[id % growers.length]?.(key, items) ?? [];
    if (step % 3 === 0) writes.push(['PEXPIRE', key, 50 * YEAR_MS]);
    if (step % 11 === 0) writes.push(shrinkers[id % shrinkers.length]?.(key) ?? []);
    await commands.transaction(writes);
    await commands.execute(['TOUCH', `churn:${(step * 7) % 701}`]);
  }
}

/** Requests that mix ops with commands, several databases, and commands on all keys. */
export async function writeMixed(cashe: Cashe, redis: string, prefix: string): Promise<void> {
  const key = (name: string | number): string => `{${prefix}}:mixed:${name}`;
  await Promise.all(
    range(6).flatMap((at) => [
      cashe.set(key(at), `${at}`, { tags: [key(at % 2)] }),
      cashe.commands.incr(key('count')),
      at === 3 && cashe.invalidateTag(key(0)),
    ]),
  );
  const client = new RespClient(redis);
  const large = prefix.padEnd(70_000, '.');
  const library = `#!lua name=${prefix}\nredis.register_function('${prefix}', function() end)`;
  const counts = range(8).map((at) => `INCR ${prefix}:${at}`);
  const sent = client.pipeline(
    ...[['SET', key('large'), large], `GET ${key('large')}`, `GETSET ${key('large')} small`],
    ...['SELECT 1', ...counts, 'FLUSHDB', ['FUNCTION', 'LOAD', library], ...counts],
    ...['SELECT 0', ...counts],
  );
  const replies = await sent.finally(() => client.close());
  const ones = counts.map(() => 1);
  expect(replies.slice(4)).toEqual([...ones, '+OK', prefix, ...ones, '+OK', ...ones]);
}

/** Loads whose tokens the leader accepts, and loads that an invalidation has voided. */
export async function writeLoaded(cashe: Cashe, prefix: string): Promise<void> {
  const key = (name: string | number): string => `${prefix}:loaded:${name}`;
  const tags = [key('tag')];
  await cashe.getOrSet(key('deleted'), () => cashe.delete(key('deleted')).then(() => 'void'));
  await cashe.getOrSet(key('tagged'), () => cashe.invalidateTag(tags[0]).then(() => 'void'), {
    tags,
  });
  await Promise.all(range(8).map((at) => cashe.getOrSet(key(at), () => `${at}`, { tags })));
  await cashe.getOrSet(key('locked'), () => 'kept', { lock: 'cluster' });
  const found = await cashe.getMany(['deleted', 'tagged', 7, 'locked'].map(key));
  expect(found).toEqual([undefined, undefined, '7', 'kept']);
}

/** Log format 23: wildcard tags, tags that a load finds late, and stale periods. */
export async function writeDependent(cashe: Cashe, prefix: string): Promise<void> {
  const key = (name: string): string => `${prefix}:dependent:${name}`;
  for (const table of ['kept', 'changed']) {
    await cashe.set(key(table), 'rows', { tags: [wildcardTag(key(`${table}:`))] });
  }
  await cashe.invalidateTags([key('changed:7'), key('unused')]);

  const tagsOfValue = (value: string): string[] => [key(value)];
  await cashe.getOrSet(key('late'), () => 'row', { tagsOfValue });
  const invalidating = () => cashe.invalidateTag(key('old')).then(() => 'old');
  await cashe.getOrSet(key('voided'), invalidating, { tagsOfValue });

  // The stale period does not count towards the limit of 256 tags.
  const stale = { ttlMs: YEAR_MS, staleIfErrorMs: YEAR_MS };
  await cashe.getOrSet(key('stale'), () => 'few tags', stale);
  const tags = range(256).map((at) => key(`tag ${at}`));
  await cashe.getOrSet(key('full'), () => 'all tags', { ...stale, tags });

  const found = await cashe.getMany(['kept', 'changed', 'late', 'voided', 'full'].map(key));
  expect(found).toEqual(['rows', undefined, 'row', undefined, 'all tags']);
  expect(await cachedFunctions(cashe, prefix, 12).banner()).toBe('Lamp: 12');
}

/** Log format 25: a full shard without commands has a share for keys with a TTL, and keeps it. */
export async function overfill(cashe: Cashe): Promise<void> {
  const value = 'permanent'.padEnd(2_000);
  const fill = async (): Promise<never> => {
    for (let at = 0; ; at++) await cashe.set(`permanent:${at}`, value, { ttlMs: null });
  };
  await expect(fill()).rejects.toThrow(/no room/);
  await cashe.set('in the share', value, { ttlMs: 50 * YEAR_MS });
  await expect(cashe.touch('in the share', { ttlMs: null })).rejects.toThrow(/no room/);
}

/** A fixture has the results of exactly these functions, so never change their names. */
export function cachedFunctions(cashe: Cashe, prefix: string, amount: number) {
  const options = { version: 1, ttlMs: YEAR_MS, near: false, storeInBackground: false } as const;
  const price = cashe.cached(`${prefix}-price`, async (_id: number) => amount, options);
  const banner = cashe.cached(`${prefix}-banner`, async () => `Lamp: ${await price(9)}`, options);
  return { price, banner };
}
