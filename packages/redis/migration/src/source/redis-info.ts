/** Reads the reply to INFO. */
import { unlessRejected } from './key-reader.js';
import { type Readable, textOf } from './redis-source.js';

export interface KeyCounts {
  keys: number;
  /** Those with a TTL, which may have ended. */
  expiring: number;
}

/** Resolves to '' if Redis does not allow INFO. */
export async function infoOf(redis: Readable): Promise<string> {
  return textOf((await redis.call('INFO').catch(unlessRejected)) ?? '');
}

export function fieldIn(info: string, name: string): string | undefined {
  return new RegExp(`^${name}:(.*)`, 'm').exec(info)?.[1];
}

/** The memory that the server's keys take there, with its buffers. 0 if it is unknown. */
export function dataBytesIn(info: string): number {
  const bytesOf = (name: string): number => Number(fieldIn(info, name)) || 0;
  return bytesOf('used_memory') - bytesOf('used_memory_startup');
}

export function offsetIn(info: string): number | undefined {
  const digits = /^master_repl_offset:(\d+)/m.exec(info)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** Has an entry for each database with keys. */
export function keyCountsIn(info: string): Map<number, KeyCounts> {
  const lines = [...info.matchAll(/^db(\d+):keys=(\d+)(?:,expires=(\d+))?/gm)];
  return new Map(
    lines.map(([, database, keys, expiring = 0]) => [
      Number(database),
      { keys: Number(keys), expiring: Number(expiring) },
    ]),
  );
}
