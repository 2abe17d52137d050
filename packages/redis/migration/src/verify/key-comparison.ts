/** Compares one key of the source with its copy. */
import { hash } from 'node:crypto';
import type { Bytes } from '@cashe/codec';
import { TTL_ERROR_MS } from '../copier.js';
import { EXPIRY_MS_MAX, expiryOfItem, type Page, Skip } from '../page.js';
import { describeKey, pagesOf, type RedisKey } from '../source/key-reader.js';
import { type Readable, RedisError } from '../source/redis-source.js';

const MISSING = 'Cashe does not have the key';
export const DELETED = 'Redis no longer has the key';
const COUNTERS: Readonly<Record<string, string>> = {
  string: 'STRLEN',
  list: 'LLEN',
  set: 'SCARD',
  zset: 'ZCARD',
  stream: 'XLEN',
};

export interface Sides {
  readonly redis: Readable;
  readonly cashe: Readable;
}

/** A hash of a key's elements that does not depend on the order in which a server returns them. */
interface Digest {
  sum: bigint;
  /** The hash fields with a TTL, which the two sides expire at slightly different times. */
  readonly expiring: Map<Bytes, { readonly hash: bigint; readonly atMs: number }>;
}

/** Each side expires such a key by itself, so it may be on either side alone. */
export function expiresSoon(key: RedisKey | undefined): boolean {
  return (key?.expiresAtMs ?? Infinity) < performance.now() + TTL_ERROR_MS;
}

/** Resolves to how the copy differs, if it does. Above `bytesMax`, only the sizes are compared. */
export async function differenceOf(
  sides: Sides,
  original: RedisKey,
  bytesMax: number,
): Promise<string | undefined> {
  const attempt = (): Promise<string | undefined> =>
    compare(sides, original, bytesMax).catch((error: unknown) => {
      if (error instanceof Skip || error instanceof RedisError)
        return `it cannot be read: ${error.message}`;
      throw error;
    });
  // A scan can return an element twice, so only a difference that repeats counts.
  const difference = (await attempt()) && (await attempt());
  return expiresSoon(original) ? undefined : difference;
}

async function compare(
  { redis, cashe }: Sides,
  original: RedisKey,
  bytesMax: number,
): Promise<string | undefined> {
  const { key, type } = original;
  const copy = await describeKey(cashe, key);
  // A hash also ends with its last field.
  if (copy === undefined && type !== 'hash') return MISSING;
  if (copy !== undefined && copy.type !== type) return 'the types differ';
  if (copy !== undefined && !areClose(original.expiresAtMs, copy.expiresAtMs))
    return 'the TTLs differ';
  if (original.bytes > bytesMax) {
    if (copy === undefined) return MISSING;
    const counter = COUNTERS[type] ?? 'EXISTS';
    const [one, other] = await Promise.all([redis.call(counter, key), cashe.call(counter, key)]);
    return one === other ? undefined : 'the sizes differ';
  }
  const [one, other] = await Promise.all([digestOf(redis, original), digestOf(cashe, copy)]);
  if (one.sum === other.sum && hasFieldsOf(one, other) && hasFieldsOf(other, one)) return undefined;
  return copy === undefined ? MISSING : 'the values differ';
}

function areClose(oneMs = Infinity, otherMs = Infinity): boolean {
  // Far in the future, a double has no milliseconds.
  return (
    oneMs === otherMs || Math.abs(oneMs - otherMs) <= TTL_ERROR_MS + Math.min(oneMs, otherMs) / 1e12
  );
}

function hasFieldsOf(one: Digest, other: Digest): boolean {
  const soonMs = Date.now() + TTL_ERROR_MS;
  return [...other.expiring].every(([name, field]) => {
    const own = one.expiring.get(name);
    return (
      field.atMs < soonMs ||
      (own?.hash === field.hash &&
        areClose(Math.min(own.atMs, EXPIRY_MS_MAX), Math.min(field.atMs, EXPIRY_MS_MAX)))
    );
  });
}

async function digestOf(server: Readable, key: RedisKey | undefined): Promise<Digest> {
  const digest: Digest = { sum: 0n, expiring: new Map() };
  let position = 0;
  for await (const page of key === undefined ? [] : pagesOf(server, key, () => undefined)) {
    for (const item of page.items) {
      const parts =
        page.name === 'RPUSH' ? [String(position++), ...item] : comparedPart(page, item);
      if (parts.length === 0) continue;
      const text = parts.map((part) => `${part.length} ${part}`).join('');
      const itemHash = hash('sha1', Buffer.from(text, 'latin1'), 'buffer').readBigUInt64LE();
      const atMs = expiryOfItem(page, item);
      if (atMs === Infinity) digest.sum += itemHash;
      else digest.expiring.set(item[0]!, { hash: itemHash, atMs });
    }
  }
  return digest;
}

/** Omits what Redis does not replicate: idle consumers, and the times and counts of deliveries. */
function comparedPart({ name }: Page, item: readonly Bytes[]): readonly Bytes[] {
  if (name === 'HSET') return item.slice(0, 2);
  if (name === 'ZADD') return [String(Number(item[0]!.replace('inf', 'Infinity'))), item[1]!];
  if (name === 'XSETID') return item.slice(0, 1);
  if (name !== 'CASHE.XRESTORE') return item;
  return item.slice(0, item[0] === 'GROUP' ? 3 : item[0] === 'PENDING' ? 4 : 0);
}
