/** Reads a key from Redis in chunks ("pages"), and turns each into commands that recreate it. */
import { type Bytes, isArrayReply, type Reply, VALUE_BYTES_MAX_LIMIT } from '@cashe/codec';
import { RedisError, type RedisSource } from './redis-source.js';

export interface SourceKey {
  readonly key: Bytes;
  readonly type: string;
  /** When the key expires, on the `performance.now()` clock. Undefined if it has no TTL. */
  readonly expiresAtMs: number | undefined;
  /** An estimate of the key's size. */
  readonly bytes: number;
}

/**
 * A chunk of a key's content, as the command that writes it: `name key ...items`. With
 * `isCommandPerItem`, each item is sent as a command of its own.
 */
export interface Page {
  readonly name: string;
  readonly items: readonly (readonly Bytes[])[];
  readonly isCommandPerItem?: true;
}

/** The reason why a key is not imported. */
export class Skip extends Error {
  override readonly name = 'Skip';
}

const PAGE_ITEMS_MAX = 1000;
const PAGE_BYTES = 256 * 1024;
/** The assumed size of a collection if Redis does not allow MEMORY USAGE. */
const UNKNOWN_BYTES = 4 * PAGE_BYTES;

/** Returns undefined if the key no longer exists. */
export async function describeKey(redis: RedisSource, key: Bytes): Promise<SourceKey | undefined> {
  const askedAtMs = performance.now();
  const [typeReply, ttlMs, usage] = await Promise.all([
    redis.call('TYPE', key),
    redis.call('PTTL', key).then(Number),
    redis.call('MEMORY', 'USAGE', key).then(Number, unlessRejected),
  ]);
  const type = textOf(typeReply);
  if (type === 'none' || ttlMs === -2) return undefined;
  const bytes = type === 'string' ? Number(await redis.call('STRLEN', key)) : usage;
  const expiresAtMs = ttlMs < 0 ? undefined : askedAtMs + ttlMs;
  return { key, type, expiresAtMs, bytes: bytes ?? UNKNOWN_BYTES };
}

/** Converts an error reply to undefined. */
export function unlessRejected(error: unknown): undefined {
  if (error instanceof RedisError) return undefined;
  throw error;
}

/** Throws a Skip or a RedisError. Calls `onLoss` with any data that the pages leave out. */
export async function* pagesOf(
  redis: RedisSource,
  source: SourceKey,
  onLoss: (what: string) => void,
): AsyncGenerator<Page> {
  const { key, type, bytes } = source;
  if (type === 'string') {
    if (bytes > VALUE_BYTES_MAX_LIMIT) throw new Skip(TOO_LARGE);
    const value = await redis.call('GET', key);
    if (typeof value === 'string') yield { name: 'SET', items: [[value]] };
  } else if (type === 'list') yield* listPages(redis, source);
  else if (type === 'stream') yield* streamPages(redis, source, onLoss);
  else if (type === 'hash' || type === 'set' || type === 'zset') {
    yield* scannedPages(redis, source, type);
  } else throw new Skip(`the type ${type} is not supported`);
}

export const TOO_LARGE = 'a value or element is too large';

/** Returns the number of elements that make about one page. */
async function pageSize(redis: RedisSource, source: SourceKey, counter: string): Promise<number> {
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
  redis: RedisSource,
  source: SourceKey,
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

async function* listPages(redis: RedisSource, source: SourceKey): AsyncGenerator<Page> {
  const count = await pageSize(redis, source, 'LLEN');
  for (let start = 0; ; start += count) {
    const range = [String(start), String(start + count - 1)];
    const elements = listOf(await redis.call('LRANGE', source.key, ...range));
    yield { name: 'RPUSH', items: elements.map((element) => [textOf(element)]) };
    if (elements.length < count) return;
  }
}

const ID_PART_LIMIT = 2n ** 64n;

async function* streamPages(
  redis: RedisSource,
  source: SourceKey,
  onLoss: (what: string) => void,
): AsyncGenerator<Page> {
  const fields = listOf(await redis.call('XINFO', 'STREAM', source.key));
  const info = (name: string): string => {
    return fields.includes(name) ? textOf(fields[fields.indexOf(name) + 1] ?? null) : '';
  };
  const lastId = info('last-generated-id');
  const count = await pageSize(redis, source, 'XLEN');
  let isEmpty = true;
  for (let start = '-'; ; ) {
    const range = await redis.call('XRANGE', source.key, start, lastId, 'COUNT', String(count));
    const items = listOf(range).map((entry) => listOf(entry).flat().map(textOf));
    isEmpty &&= items.length === 0;
    yield { name: 'XADD', items, isCommandPerItem: true };
    const id = items.at(-1)?.[0];
    if (id === undefined || id === lastId || items.length < count) break;
    // Continue at the next possible id, because XRANGE has exclusive ranges only since Redis 6.2.
    const [ms = 0n, sequence = 0n] = id.split('-').map(BigInt);
    start = sequence + 1n < ID_PART_LIMIT ? `${ms}-${sequence + 1n}` : `${ms + 1n}-0`;
  }
  if (isEmpty) yield { name: 'XADD', items: [['MAXLEN', '0', '0-1', 'field', '']] };
  yield { name: 'XSETID', items: [[lastId]] };
  if (Number(info('groups')) > 0) onLoss('consumer groups are not supported');
}

export function listOf(reply: Reply): readonly Reply[] {
  return isArrayReply(reply) ? reply : [];
}

export function textOf(reply: Reply): Bytes {
  if (reply === null || typeof reply !== 'object') return String(reply ?? '');
  return 'text' in reply ? reply.text : '';
}
