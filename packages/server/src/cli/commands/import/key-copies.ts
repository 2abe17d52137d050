/** Copies keys of the selected database of a Redis, in concurrent batches of limited size. */
import type { Bytes } from '@cashe/codec';
import { BATCH_BYTES_MAX, type Copier, reasonOf } from './copier.js';
import { describeKey, pagesOf, type RedisKey } from './key-reader.js';
import { listOf, type Readable, textOf } from './redis-source.js';

const SCAN_COUNT = 500;

export async function copyDatabase(
  redis: Readable,
  copier: Copier,
  database: number,
): Promise<void> {
  for await (const keys of scannedKeys(redis)) await copyKeys(redis, copier, database, keys);
}

export async function* scannedKeys(server: Pick<Readable, 'call'>): AsyncGenerator<Bytes[]> {
  let cursor = '0';
  do {
    const reply = await server.call('SCAN', cursor, 'COUNT', String(SCAN_COUNT));
    const [next = '0', keys = []] = listOf(reply);
    cursor = textOf(next);
    yield [...new Set(listOf(keys).map(textOf))];
  } while (cursor !== '0');
}

export async function copyKeys(
  redis: Readable,
  copier: Copier,
  database: number,
  keys: readonly Bytes[],
  read: typeof pagesOf = pagesOf,
): Promise<void> {
  const { report } = copier;
  const describe = async (key: Bytes): Promise<RedisKey[]> => {
    try {
      const source = await describeKey(redis, key);
      if (source !== undefined) return [source];
      report.vanished += 1;
    } catch (error) {
      report.skipped(database, key, reasonOf(error));
    }
    return [];
  };
  const copy = (source: RedisKey): Promise<void> =>
    copier.copy(database, source, (onLoss) => read(redis, source, onLoss));
  for (const batch of batchesOf((await Promise.all(keys.map(describe))).flat())) {
    const copies = batch.map(copy);
    // After a failure, no copy may still be writing when the keys are copied again.
    await Promise.allSettled(copies);
    await Promise.all(copies);
  }
}

function batchesOf(sources: readonly RedisKey[]): RedisKey[][] {
  const batches: RedisKey[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const source of sources) {
    bytes += source.bytes;
    if (bytes > BATCH_BYTES_MAX) {
      batches.push([]);
      bytes = source.bytes;
    }
    batches.at(-1)?.push(source);
  }
  return batches;
}
