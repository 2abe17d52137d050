/** Copies keys of the selected database of a Redis, in concurrent batches of limited size. */
import { type Bytes, listOf } from '@cashe/codec';
import { BATCH_BYTES_MAX, type Copier, reasonOf } from './copier.js';
import { describeKey, pagesOf, type RedisKey } from './source/key-reader.js';
import { type Readable, textOf } from './source/redis-source.js';

const SCAN_COUNT = 500;

export async function copyDatabase(
  redis: Readable,
  copier: Copier,
  database: number,
): Promise<void> {
  for await (const keys of scannedKeys(redis)) await copyKeys(redis, copier, database, keys);
}

export async function* scannedKeys(server: Readable): AsyncGenerator<Bytes[]> {
  let cursor = '0';
  do {
    const page = await scanPage(server, cursor);
    cursor = page.cursor;
    yield page.keys;
  } while (cursor !== '0');
}

export async function scanPage(
  server: Readable,
  cursor: Bytes,
  count: number = SCAN_COUNT,
): Promise<{ cursor: Bytes; keys: Bytes[] }> {
  const [next = '0', keys = []] = listOf(await server.call('SCAN', cursor, 'COUNT', String(count)));
  return { cursor: textOf(next), keys: [...new Set(listOf(keys).map(textOf))] };
}

/** Resolves to the keys that were not copied, because they are gone or were skipped. */
export async function copyKeys(
  redis: Readable,
  copier: Copier,
  database: number,
  keys: readonly Bytes[],
  read: typeof pagesOf = pagesOf,
): Promise<Bytes[]> {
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
  const left = new Set(keys);
  const copy = async (source: RedisKey): Promise<void> => {
    const isCopied = await copier.copy(database, source, (onLoss) => read(redis, source, onLoss));
    if (isCopied) left.delete(source.key);
  };
  const sources = (await allEnded(keys.map(describe))).flat();
  copier.imported?.add(
    database,
    sources.map(({ key }) => key),
  );
  for (const batch of batchesOf(sources)) await allEnded(batch.map(copy));
  return [...left];
}

/** Like `Promise.all`, but after a failure no step is still running when the caller retries. */
export async function allEnded<T>(steps: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(steps);
  return Promise.all(steps);
}

export function batchesOf(sources: readonly RedisKey[]): RedisKey[][] {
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
