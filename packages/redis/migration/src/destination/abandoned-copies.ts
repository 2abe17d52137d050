/** Finds the temporary keys that a killed restore or import has left. */
import { setTimeout } from 'node:timers/promises';
import { type Bytes, DATABASE_COUNT, listOf } from '@cashe/codec';
import { textOf } from '../source/redis-source.js';
import { clusterReader } from './cluster-reader.js';
import type { Destination } from './destination.js';
import { isStagingName, STAGING_MARK } from './staging-names.js';

/** A run renews the TTLs of its copies this often, which tells other runs that it is alive. */
export const RENEWAL_MS = 1000;
const SILENCE_MS = 5 * RENEWAL_MS;
/** Further copies are left to the next run, or to their TTL. */
const COPIES_MAX = 10_000;

interface Copy {
  readonly database: number;
  readonly key: Bytes;
  readonly bytes: number;
  readonly ttlMs: number;
}

export async function abandonedCopies(destination: Destination): Promise<Copy[]> {
  const describe = async (database: number, key: Bytes): Promise<Copy> => {
    const { call } = clusterReader(destination, database);
    const [bytes, ttlMs] = await Promise.all([call('MEMORY', 'USAGE', key), call('PTTL', key)]);
    return { database, key, bytes: Number(bytes), ttlMs: Number(ttlMs) };
  };
  const found: Copy[] = [];
  const scans = Array.from({ length: DATABASE_COUNT }, async (_, database) => {
    const { call } = clusterReader(destination, database);
    if ((await call('DBSIZE')) === 0) return;
    let cursor = '0';
    do {
      const page = await call('SCAN', cursor, 'MATCH', `*${STAGING_MARK}*`, 'COUNT', '5000');
      const [next = '0', keys = []] = listOf(page);
      const names = listOf(keys).map(textOf).filter(isStagingName);
      found.push(...(await Promise.all(names.map((key) => describe(database, key)))));
      cursor = textOf(next);
    } while (cursor !== '0' && found.length < COPIES_MAX);
  });
  await Promise.all(scans);
  if (found.length > 0) await setTimeout(SILENCE_MS);
  const later = await Promise.all(found.map(({ database, key }) => describe(database, key)));
  return later.filter(({ bytes, ttlMs }, at) => {
    const isRenewed = ttlMs >= 0 && ttlMs > found[at]!.ttlMs - SILENCE_MS + RENEWAL_MS / 2;
    return !isRenewed && bytes > 0 && bytes === found[at]!.bytes;
  });
}
