// Backs up randomly generated entries from one real node with `cashe backup`, and restores them
// into another with `cashe restore`.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Cashe, connect } from '@cashe/client';
import { BackupResponse } from '@cashe/proto';
import { PartialFile } from '@cashe/server/files';
import { afterAll, beforeAll, beforeEach, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { RestNodes } from '../../../../server/test/frontends/rest/support/rest-nodes.js';
import { BackupWriter } from '../../../src/commands/backup/backup-file.js';
import { cashe as run } from '../../support/command.js';

const HOUR_MS = 3_600_000;
const TAGS = ['a', 'b', 'größe'];
const CAPACITY = 60;
const nodes = new RestNodes();
const directory = mkdtempSync(join(tmpdir(), 'cashe-round-trip-'));
const file = join(directory, 'backup');
let source: { cashe: Cashe<'bytes'>; address: string };
let target: typeof source;

async function start(id: string) {
  const { clientAddress: address } = await nodes.one({ id });
  const cashe = await connect({ endpoints: [address], values: 'bytes', timeoutMs: 60_000 });
  return { cashe, address };
}

async function command({ address }: typeof source, ...args: string[]) {
  expect(await run([...args, `--endpoint=${address}`])).toMatchObject({ code: 0 });
}

async function contents({ cashe }: typeof source) {
  const entries = [];
  for await (const { key } of cashe.scan()) {
    const { value, ttlMs } = await cashe.getEntry(key);
    entries.push({ key, value: [...value], hours: ttlMs && Math.ceil(ttlMs / HOUR_MS) });
  }
  return entries;
}

const clearBoth = () =>
  Promise.all([source, target].map(({ cashe }) => cashe.clear({ all: true })));

beforeAll(async () => {
  [source, target] = await Promise.all([start('source'), start('target')]);
  // A restored entry without a TTL must not get this default.
  await command(target, 'config', 'set', 'cache.default_ttl_ms', String(100 * HOUR_MS));
  await command(target, 'config', 'set', 'cache.eviction', 'lru');
  await command(target, 'config', 'set', 'cache.capacity', String(CAPACITY));
});
beforeEach(clearBoth);
afterAll(async () => {
  await Promise.all([source, target].map(({ cashe }) => cashe.close()));
  await nodes.stopAll();
  rmSync(directory, { recursive: true });
});

const key = fc.constantFrom('k', 'user:1', '{x}y', 'ключ', '\u{1F511}', '\uFEFFbom', 'a\nb');
const ttlMs = fc.option(fc.integer({ min: 1, max: 50 }).map((hours) => hours * HOUR_MS));
const step = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      set: key,
      value: fc.uint8Array({ maxLength: 20 }),
      ttlMs,
      tags: fc.subarray(TAGS),
    }),
  },
  fc.record({
    increment: fc.constantFrom('n', 'm'),
    by: fc.bigInt(-(2n ** 57n), 2n ** 57n),
    ttlMs,
  }),
  fc.record({ tagCounter: fc.constantFrom('n', 'm'), tags: fc.subarray(TAGS) }),
  fc.record({ touch: key, ttlMs }),
  fc.record({ invalidate: fc.constantFrom(...TAGS) }),
);

function perform({ cashe }: typeof source, step) {
  const { ttlMs, tags } = step;
  if (step.set) return cashe.set(step.set, step.value, { ttlMs, tags });
  if (step.increment) return cashe.increment(step.increment, step.by, { ttlMs });
  if (step.tagCounter) return cashe.set(step.tagCounter, '7', { tags });
  if (step.touch) return cashe.touch(step.touch, { ttlMs });
  return cashe.invalidateTag(step.invalidate);
}

it('restores values, TTLs, tags and counters, and no invalidated entry', async () => {
  const property = fc.asyncProperty(
    fc.array(step, { maxLength: 30, size: 'max' }),
    fc.shuffledSubarray(TAGS, { minLength: TAGS.length }),
    async (steps, tags) => {
      await clearBoth();
      await Promise.all(steps.map((one) => perform(source, one)));
      await command(source, 'backup', file);
      await command(target, 'restore', file);
      expect(await contents(target)).toEqual(await contents(source));
      // Tags can be observed only through the keys that an invalidation removes.
      for (const tag of tags) {
        await Promise.all([source, target].map(({ cashe }) => cashe.invalidateTag(tag)));
        expect(await contents(target)).toEqual(await contents(source));
      }
    },
  );
  await fc.assert(property, { numRuns: 15, endOnFailure: true });
});

it('stores and restores keys with the most and the longest tags', async () => {
  const own = Array.from({ length: 128 }, (_, at) => `${at}`.padEnd(256, '語'));
  const paths = Array.from({ length: 127 }, (_, at) => `_N_T_/${at}/layout`);
  const longest = 'x'.repeat(4096);
  const tags = [...own, ...paths, longest];
  // More than one batch can hold.
  await source.cashe.setMany(
    Array.from({ length: 40 }, (_, at) => [`${at}`, 'v']),
    { tags },
  );
  await source.cashe.commands.sadd('set', 'member');
  await source.cashe.commands.settags('set', ...tags);
  await command(source, 'backup', file);
  await command(target, 'restore', file);
  expect(await target.cashe.count()).toBe(41);
  await target.cashe.invalidateTag(longest);
  expect(await target.cashe.count()).toBe(0);
  const set = (tags) => source.cashe.set('k', 'v', { tags });
  await expect(set([`${longest}x`])).rejects.toThrow('4097 bytes, more than 4096');
  await expect(set(own.map((tag) => tag + tag))).rejects.toThrow('more than 110592');
});

it('restores and clears a key that begins with a byte order mark', async () => {
  await source.cashe.setMany({ '\uFEFFkey': 'marked', key: 'plain' });
  await command(source, 'backup', file);
  await command(target, 'restore', file);
  expect(await contents(target)).toEqual(await contents(source));
  expect(await clearBoth()).toEqual([2, 2]);
});

it('restores a lock as a lock, but never over a current holder', async () => {
  const ttl = { ttlMs: HOUR_MS };
  const held = await Promise.all(['free', 'taken'].map((name) => source.cashe.lock(name, ttl)));
  const current = await target.cashe.lock('taken', ttl);
  await command(source, 'backup', file);
  await command(target, 'restore', file, '--replace');
  await target.cashe.setMany(Array.from({ length: 2 * CAPACITY }, (_, n) => [`page:${n}`, 'x']));
  expect(await target.cashe.get('free')).toEqual(await source.cashe.get('free'));
  expect(await current.release()).toBe(true);
  // A clear would leave these.
  await Promise.all([...held.map((lock) => lock.release()), target.cashe.delete('free')]);
});

it('restores a backup whose entries have only the fields of the first releases', async () => {
  const partial = await PartialFile.create(file);
  const writer = new BackupWriter(partial);
  await writer.start();
  const begin = { clusterId: 'old', group: 0, revision: 1, held: 1, timeMs: Date.now() };
  const entries = [{ key: 'k', value: Uint8Array.of(1), ttlMs: HOUR_MS }];
  const add = (part: BackupResponse['part']) =>
    writer.add(BackupResponse.encode({ part }).finish());
  await add({ $case: 'start', value: begin });
  await add({ $case: 'entries', value: { entries, parts: [] } });
  await add({ $case: 'end', value: { entries: 1 } });
  await writer.finish();
  await partial.commit();
  await command(target, 'restore', file);
  expect(await contents(target)).toEqual([{ key: 'k', value: [1], hours: 1 }]);
});

it('restores collections, other databases and binary keys, but no flushed key', async () => {
  const numbers = Array.from({ length: 2500 }, (_, n) => n);
  const binary = Uint8Array.of(0xff, 0xfe);
  const writes = [
    ['HSET', 'hash', 'field', binary, '', 'empty'],
    ['PEXPIRE', 'hash', HOUR_MS],
    ['SADD', binary, 'a', 'b'],
    ['SET', '', 'the empty key'],
    ['RPUSH', 'list', ...numbers],
    ['LPUSH', 'list', 'first'],
    ['ZADD', 'zset', '-inf', 'lowest', ...numbers.flatMap((n) => [n / 3, `member:${n}`])],
    ...numbers.slice(1, 200).map((n) => ['XADD', 'stream', `${n}-1`, 'field', `value ${n}`]),
    ['XDEL', 'stream', '199-1'],
    ['XADD', 'trimmed', 'MAXLEN', 0, '5-5', 'field', 'value'],
    // The last ID of this stream is below its greatest deleted ID.
    ['XADD', 'rewound', '5-5', 'field', 'value'],
    ['XDEL', 'rewound', '5-5'],
    ['XSETID', 'rewound', '2-2'],
  ];
  const reads = [
    ['DBSIZE'],
    ['HGETALL', 'hash'],
    ['SMEMBERS', binary],
    ['GET', ''],
    ['LRANGE', 'list', 0, -1],
    ['ZRANGE', 'zset', 0, -1, 'WITHSCORES'],
    ['XRANGE', 'stream', '-', '+'],
    ['XADD', 'stream', '199-*', 'next', 'ID'],
    ['XADD', 'trimmed', '5-*', 'next', 'ID'],
    ['XADD', 'rewound', '2-*', 'next', 'ID'],
    ['PTTL', 'list'],
  ];
  const databases = [0, 3];
  for (const database of [...databases, 4]) {
    await source.cashe.commands.transaction(writes, { database });
  }
  await source.cashe.commands.execute(['FLUSHDB'], { database: 4 });
  await target.cashe.commands.execute(['RPUSH', 'list', 'replaced']);
  await command(source, 'backup', file);
  const restored = await run(['restore', file, '--replace', `--endpoint=${target.address}`]);
  expect(restored).toMatchObject({
    code: 0,
    text: expect.stringMatching(/^16 entries restored\n/),
  });
  for (const database of databases) {
    const [expected, found] = await Promise.all(
      [source, target].map(({ cashe }) => cashe.commands.transaction(reads, { database })),
    );
    expect(JSON.stringify(found)).toBe(JSON.stringify(expected));
  }
  expect(Math.ceil((await target.cashe.commands.pttl('hash')) / HOUR_MS)).toBe(1);
  await Promise.all([source, target].map(({ cashe }) => cashe.commands.execute(['FLUSHALL'])));
});

it('restores consumer groups with their times and their deleted pending entries', async () => {
  const { commands } = source.cashe;
  const entries = Array.from({ length: 3000 }, (_, n) => ['XADD', 'jobs', `${n + 1}-0`, 'n', n]);
  await commands.transaction(entries);
  await commands.xgroup('CREATE', 'jobs', 'workers', 0);
  await commands.xgroup('CREATE', 'jobs', Uint8Array.of(0xff), '$', 'ENTRIESREAD', 3000);
  await commands.xgroup('CREATE', 'empty', 'workers', '7-7', 'MKSTREAM');
  await commands.xgroup('CREATECONSUMER', 'empty', 'workers', 'idle');
  await commands.xreadgroup('GROUP', 'workers', 'a', 'COUNT', 2500, 'STREAMS', 'jobs', '>');
  await commands.xclaim('jobs', 'workers', 'b', 0, '5-0', 'IDLE', HOUR_MS, 'RETRYCOUNT', 9);
  await commands.xtrim('jobs', 'MINID', 100);
  await command(source, 'backup', file);
  await command(target, 'restore', file);
  for (const stream of ['jobs', 'empty']) {
    const [expected, found] = await Promise.all(
      [source, target].map(({ cashe }) =>
        cashe.commands.xinfo('STREAM', stream, 'FULL', 'COUNT', 0),
      ),
    );
    expect(JSON.stringify(found)).toBe(JSON.stringify(expected));
  }
  const pending = await target.cashe.commands.xpending('jobs', 'workers');
  expect(pending[0]).toBe(2500);
  await Promise.all([source, target].map(({ cashe }) => cashe.commands.execute(['FLUSHALL'])));
});

it('restores function libraries', async () => {
  const code = "#!lua name=lib\nredis.register_function('answer', function() return 42 end)";
  await source.cashe.commands.function('LOAD', code);
  await command(source, 'backup', file);
  await command(target, 'restore', file);
  expect(await target.cashe.commands.fcall('answer', 0)).toBe(42);
  await Promise.all([source, target].map(({ cashe }) => cashe.commands.function('FLUSH')));
});

it('rejects a backup by an older client only while it would omit keys', async () => {
  const { admin, commands } = source.cashe;
  const savedKeys = async (): Promise<string[]> => {
    const keys: string[] = [];
    for await (const { part } of admin.backup({ group: 0 })) {
      if (part?.$case === 'entries') keys.push(...part.value.entries.map(({ key }) => key));
    }
    return keys;
  };
  await commands.set('plain', 'value');
  for (const [database, key, write] of [
    [0, 'set', 'SADD'],
    [0, Uint8Array.of(0xff), 'SET'],
    [1, 'plain', 'SET'],
  ] as const) {
    await commands.execute([write, key, 'value'], { database });
    await expect(savedKeys()).rejects.toThrow(/shard 0 holds collections.*upgrade/);
    await commands.execute(['DEL', key], { database });
    expect(await savedKeys()).toEqual(['plain']);
  }
});

it('restores the tags of collections and of keys in other databases', async () => {
  const { commands } = source.cashe;
  await source.cashe.set('moved', 'value', { tags: ['a', 'größe'] });
  await commands.move('moved', 2);
  await commands.rpush('large', ...Array.from({ length: 1500 }, (_, n) => n));
  await commands.xadd('empty', 'MAXLEN', 0, '5-5', 'field', 'value');
  for (const key of ['large', 'empty']) await commands.settags(key, 'größe');
  await commands.sadd('untagged', 'member');
  await command(source, 'backup', file);
  await command(target, 'restore', file);
  const sizes = () =>
    Promise.all([0, 2].map((database) => target.cashe.commands.execute(['DBSIZE'], { database })));
  expect(await sizes()).toEqual([3, 1]);
  await target.cashe.invalidateTag('größe');
  expect(await target.cashe.commands.exists('large', 'empty', 'untagged')).toBe(1);
  expect(await target.cashe.commands.execute(['EXISTS', 'moved'], { database: 2 })).toBe(0);
  await commands.execute(['FLUSHALL']);
});

it('keeps locks exempt from eviction after a split', async () => {
  const names = Array.from({ length: 6 }, (_, n) => `lock:${n}`);
  const locks = await Promise.all(names.map((name) => source.cashe.lock(name, { ttlMs: HOUR_MS })));
  await command(source, 'split', '0', '--into=2');
  await command(source, 'config', 'set', 'cache.eviction', 'lru');
  await command(source, 'config', 'set', 'cache.capacity', String(CAPACITY));
  await source.cashe.setMany(Array.from({ length: 5 * CAPACITY }, (_, n) => [`page:${n}`, 'x']));
  expect(await source.cashe.count()).toBeLessThan(2 * CAPACITY);
  expect(await Promise.all(locks.map((lock) => lock.release()))).toEqual(names.map(() => true));
});

it('names the settings that differ from the backup, with commands that set them', async () => {
  await command(source, 'config', 'set', 'cache.eviction', 'volatile-lru');
  await command(source, 'backup', file);
  const restore = async () =>
    (await run(['restore', file, '--replace', '--evict', `--endpoint=${target.address}`])).text;
  const text = await restore();
  expect(text).toContain('cache.eviction is lru here, but volatile-lru in the backup');
  const commands = [...text.matchAll(/run: cashe (.*)/g)].map(([, words]) => words);
  expect(commands).toEqual([
    'config set cache.eviction volatile-lru',
    'config set cache.default_ttl_ms 0',
  ]);
  for (const words of commands) await command(target, ...words.split(' '));
  expect(await restore()).toMatch(/^\d+ entries restored\n$/);
});

it('restores what consumers had put into the reserve of a full cluster', async () => {
  const [full, empty] = await Promise.all([start('full'), start('empty')]);
  try {
    for (const node of [full, empty]) {
      await command(node, 'config', 'set', 'cache.eviction', 'noeviction');
      await command(node, 'config', 'set', 'cache.capacity', '4');
    }
    const { commands } = full.cashe;
    await commands.mset('a', 1, 'b', 2, 'c', 3);
    await commands.rpush('jobs', 'x', 'y');
    await commands.lmove('jobs', 'working', 'LEFT', 'LEFT');
    await command(full, 'backup', file);
    await command(empty, 'restore', file);
    expect(await empty.cashe.commands.dbsize()).toBe(5);

    // Now a string is the key that finds no room.
    await empty.cashe.delete('a');
    await command(empty, 'restore', file);
    expect(await empty.cashe.commands.dbsize()).toBe(5);
  } finally {
    await Promise.all([full, empty].map(({ cashe }) => cashe.close()));
  }
});

it('restores collections in the older layout where that is smaller', async () => {
  const long = (at: number): string => `${at}`.padEnd(70, 'x');
  const bytes = (...texts: string[]) => ({ fields: texts.map((text) => Buffer.from(text)) });
  const part = (type: string, ...fields: string[]) => ({
    key: Buffer.from(type),
    type,
    items: [bytes(...fields)],
    isLast: true,
  });
  const parts = [
    part('set', long(1)),
    part('hash', long(2), 'v'),
    part('zset', '0.5', long(3)),
    part('list', 'item'),
    { ...part('list', '1234567890'), key: Buffer.from('numbers') },
  ];
  const partial = await PartialFile.create(file);
  const writer = new BackupWriter(partial);
  await writer.start();
  for (const one of [
    { $case: 'start', value: { timeMs: Date.now() } },
    { $case: 'entries', value: { parts } },
    { $case: 'end', value: { parts: parts.length } },
  ]) {
    await writer.add(BackupResponse.encode(BackupResponse.fromPartial({ part: one })).finish());
  }
  await writer.finish();
  await partial.commit();
  await command(target, 'restore', file);

  const { commands } = source.cashe;
  await commands.sadd('set', long(1));
  await commands.hset('hash', long(2), 'v');
  await commands.zadd('zset', 0.5, long(3));
  await commands.rpush('list', 'item');
  await commands.rpush('numbers', '1234567890');
  const usage = ({ cashe }: typeof source, key: string) =>
    cashe.commands.execute(['MEMORY', 'USAGE', key]);
  for (const key of ['set', 'hash', 'zset', 'list']) {
    expect(await usage(target, key)).toBeLessThan(await usage(source, key));
  }
  expect(await usage(target, 'numbers')).toBe(await usage(source, 'numbers'));
  expect(await target.cashe.commands.zscore('zset', long(3))).toBe(0.5);

  // The backup does not say how large its cluster was, so it may use the reserve.
  const small = await start('small');
  try {
    await command(small, 'config', 'set', 'cache.eviction', 'noeviction');
    await command(small, 'config', 'set', 'cache.capacity', '4');
    await command(small, 'restore', file);
    expect(await small.cashe.commands.dbsize()).toBe(5);
  } finally {
    await small.cashe.close();
  }
});
