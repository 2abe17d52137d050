/** The counts of each database, for monitoring. */
import { DATABASE_COUNT } from '@cashe/codec';
import type { DatabaseCounts } from '../types.js';
import type { Engine } from './engine.js';

const TTL_SAMPLES_MAX = 256;

export function keyspaceOf(engine: Engine): DatabaseCounts[] {
  const { databases, records, ttlTable, nowMs } = engine;
  const samples = Array.from({ length: DATABASE_COUNT }, () => ({ count: 0, ttlMs: 0 }));
  const step = Math.max(1, ttlTable.size / TTL_SAMPLES_MAX);
  for (let place = 0; place < ttlTable.size; place += step) {
    const record = ttlTable.recordAt(Math.floor(place));
    if (databases.isFlushed(record) || records.isIdempotency(record)) continue;
    const sample = samples[records.databaseOf(record)]!;
    sample.count++;
    sample.ttlMs += Math.max(0, ttlTable.expireAtMs(records.ttlIdOf(record)) - nowMs);
  }
  return samples.map(({ count, ttlMs }, database) => {
    const keys = engine.sizeOf(database);
    // During a split, the TTLs of the copies that await removal are counted too.
    const expiring = Math.min(keys, databases.expiring[database]!);
    return { keys, expiring, averageTtlMs: count === 0 ? undefined : ttlMs / count };
  });
}
