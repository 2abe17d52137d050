/** Reads a key from a running Redis in pages. */
import { type Bytes, listOf, VALUE_BYTES_MAX_LIMIT } from '@cashe/codec';
import { PAGE_BYTES, PAGE_ITEMS_MAX, type Page, Skip, type SourceKey, TOO_LARGE } from '../page.js';
import { type Readable, RedisError, textOf } from './redis-source.js';
import { streamPages } from './stream-reader.js';

export interface RedisKey extends SourceKey {
  readonly type: string;
  /** An estimate of the key's size. */
  readonly bytes: number;
}

/** The assumed size of a collection if Redis does not allow MEMORY USAGE. */
const UNKNOWN_BYTES = 4 * PAGE_BYTES;

/** A TTL is read again if its reply took longer, because it counts from an unknown moment. */
const TTL_DELAY_MS_MAX = 250;
const TTL_READS_MAX = 3;

/** Resolves to a reply with TTLs, and to a `performance.now()` time at or before their start. */
export async function timed<T>(read: () => Promise<T>): Promise<[reply: T, startMs: number]> {
  for (let reads = 1; ; reads++) {
    const startMs = performance.now();
    const reply = await read();
    const isLate = performance.now() - startMs > TTL_DELAY_MS_MAX;
    if (!isLate || reads === TTL_READS_MAX) return [reply, startMs];
  }
}

/** Returns undefined if the key no longer exists. */
export async function describeKey(redis: Readable, key: Bytes): Promise<RedisKey | undefined> {
  const [typeReply, [ttlMs, requestedAtMs], usage] = await Promise.all([
    redis.call('TYPE', key),
    timed(() => redis.call('PTTL', key).then(Number)),
    redis.call('MEMORY', 'USAGE', key).then(Number, unlessRejected),
  ]);
  const type = textOf(typeReply);
  if (type === 'none' || ttlMs === -2) return undefined;
  const bytes = type === 'string' ? Number(await redis.call('STRLEN', key)) : usage;
  const expiresAtMs = ttlMs < 0 ? undefined : requestedAtMs + ttlMs;
  return { key, type, expiresAtMs, bytes: bytes ?? UNKNOWN_BYTES };
}

/** Converts an error reply to undefined. */
export function unlessRejected(error: unknown): undefined {
  if (error instanceof RedisError) return undefined;
  throw error;
}

/** Throws a Skip or a RedisError. Calls `onLoss` with any data that the pages leave out. */
export async function* pagesOf(
  redis: Readable,
  source: RedisKey,
  onLoss: (what: string) => void,
): AsyncGenerator<Page> {
  const { key, type, bytes } = source;
  if (type === 'string') {
    if (bytes > VALUE_BYTES_MAX_LIMIT) throw new Skip(TOO_LARGE);
    const value = await redis.call('GET', key);
    if (typeof value === 'string') yield { name: 'SET', items: [[value]] };
  } else if (type === 'list') yield* listPages(redis, source);
  else if (type === 'stream') {
    yield* streamPages(redis, key, await pageSize(redis, source, 'XLEN'), onLoss);
  } else if (type === 'hash' || type === 'set' || type === 'zset') {
    for await (const page of scannedPages(redis, source, type)) {
      yield type === 'hash' ? await withExpiries(redis, key, page) : page;
    }
  } else throw new Skip(`the type ${type} is not supported`);
}

/** Returns the number of elements that make about one page. */
async function pageSize(redis: Readable, source: RedisKey, counter: string): Promise<number> {
  if (source.bytes <= PAGE_BYTES) return PAGE_ITEMS_MAX;
  const size = Number(await redis.call(counter, source.key));
  return Math.max(1, Math.min(PAGE_ITEMS_MAX, Math.floor((size * PAGE_BYTES) / source.bytes)));
}

const scanned = {
  hash: { scan: 'HSCAN', counter: 'HLEN', name: 'HSET' },
  set: { scan: 'SSCAN', counter: 'SCARD', name: 'SADD' },
  zset: { scan: 'ZSCAN', counter: 'ZCARD', name: 'ZADD' },
} as const;

async function* scannedPages(
  redis: Readable,
  source: RedisKey,
  type: keyof typeof scanned,
): AsyncGenerator<Page> {
  const { scan, counter, name } = scanned[type];
  const count = String(await pageSize(redis, source, counter));
  let cursor = '0';
  do {
    const [next = '0', found = []] = listOf(
      await redis.call(scan, source.key, cursor, 'COUNT', count),
    );
    cursor = textOf(next);
    const flat = listOf(found).map(textOf);
    const items: Bytes[][] = [];
    for (let at = 0, step = type === 'set' ? 1 : 2; at < flat.length; at += step) {
      const item = flat.slice(at, at + step);
      // ZADD takes the score first.
      items.push(type === 'zset' ? item.reverse() : item);
    }
    yield { name, items };
  } while (cursor !== '0');
}

/** Resolves to the TTLs, if the server has such, and to the Unix time from which they count. */
export async function fieldTtls(
  redis: Readable,
  key: Bytes,
  names: readonly Bytes[],
): Promise<[ttls: number[], nowMs: number]> {
  const [reply = [], startMs] = await timed(() =>
    redis.callIfKnown('HPTTL', key, 'FIELDS', String(names.length), ...names),
  );
  return [listOf(reply).map(Number), Math.round(Date.now() - performance.now() + startMs)];
}

/** Adds the fields' own expiries, which Redis 7.4 and Valkey 9 allow. */
async function withExpiries(redis: Readable, key: Bytes, page: Page): Promise<Page> {
  if (page.items.length === 0) return page;
  const names = page.items.map(([name = '']) => name);
  const [ttls, nowMs] = await fieldTtls(redis, key, names);
  if (ttls.length === 0) return page;
  // A field that is gone by now has the TTL -2, and so gets an expiry in the past.
  const items = page.items.map((item, at) =>
    ttls[at] === -1 ? item : [...item, String(nowMs + ttls[at]!)],
  );
  return { ...page, items };
}

async function* listPages(redis: Readable, source: RedisKey): AsyncGenerator<Page> {
  const count = await pageSize(redis, source, 'LLEN');
  for (let start = 0; ; start += count) {
    const range = [String(start), String(start + count - 1)];
    const elements = listOf(await redis.call('LRANGE', source.key, ...range));
    yield { name: 'RPUSH', items: elements.map((element) => [textOf(element)]) };
    if (elements.length < count) return;
  }
}
