/** Keyv's entries and TTLs, as the cluster needs them. */
import { inspect } from 'node:util';
import { invalid } from './options.js';

/** Ends an entry of Keyv's default serializer, `{"value":…,"expires":…}`. */
const EXPIRY = /[,{]"expires":([\d.]+)}$/;
const EXPIRY_LENGTH_MAX = 40;

/**
 * Keyv's own expiry comes just before the cluster's, which counts from the commit. If Keyv saw an
 * expired entry, it would delete the key, and with it any value that has been set since the read.
 */
export function unexpired(entry: string | undefined): string | undefined {
  const expiry = entry?.startsWith('{"value":') && EXPIRY.exec(entry.slice(-EXPIRY_LENGTH_MAX));
  return expiry && Number(expiry[1]) <= Date.now() ? undefined : entry;
}

/** Keyv allows fractions, and uses 0 and Infinity for "no TTL". */
export function toTtlMs(ttl: number | undefined): number | undefined {
  const ttlMs = Math.ceil(ttl ?? 0);
  if (Number.isNaN(ttlMs)) throw invalidTtl(ttl);
  return ttlMs > 0 && Number.isSafeInteger(Date.now() + ttlMs) ? ttlMs : undefined;
}

export function invalidTtl(ttl: unknown): Error {
  return invalid(`a TTL must be a number of milliseconds, not ${inspect(ttl)}`);
}

export function serialized(entry: unknown): string {
  if (typeof entry === 'string') return entry;
  throw invalid('Keyv must serialize values to strings: do not disable its serializer');
}
