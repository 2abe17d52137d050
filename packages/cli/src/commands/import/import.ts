/** `cashe import`: scans a running Redis and copies its keys. It only reads from Redis. */
import { type Bytes, DATABASE_COUNT, KEY_BYTES_MAX } from '@cashe/codec';
import { type CallOptions, readPemFile } from '../../connection/call-options.js';
import type { Io } from '../../io/io.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { type KvApi, type OpenKv, withKv } from '../keys/kv-commands.js';
import type { ImportFlags } from './import-command.js';
import { ImportReport } from './import-report.js';
import {
  describeKey,
  listOf,
  pagesOf,
  Skip,
  type SourceKey,
  textOf,
  unlessRejected,
} from './key-reader.js';
import { KeyWriter } from './key-writer.js';
import { RedisError, RedisSource } from './redis-source.js';
import { parseRedisUrl } from './redis-url.js';

const SCAN_COUNT = 500;
/** Limit on the estimated size of the keys copied at once. A larger key is copied alone. */
const BATCH_BYTES_MAX = 4 * 1024 * 1024;

export async function importRedis(
  open: OpenKv,
  io: Io,
  text: string,
  options: CallOptions & ImportFlags,
): Promise<number> {
  const url = parseRedisUrl(text, process.env['REDISCLI_AUTH']);
  if (options.redisCa !== undefined && !url.isTls) {
    throw new CommandError(exitCodes.usage, '--redis-ca needs a rediss:// URL');
  }
  const redis = await RedisSource.open(url, options.timeoutMs, readPemFile(options.redisCa));
  const report = new ImportReport(io);
  try {
    return await withKv(open, options, async (kv) => {
      await new Import(redis, kv, report).run(url.database).catch((error: unknown) => {
        throw stopped(error, report);
      });
      return report.print();
    });
  } finally {
    redis.close();
  }
}

function stopped(error: unknown, { imported }: ImportReport): unknown {
  const state = `the import stopped after ${imported} keys; it is safe to run it again`;
  if (error instanceof RedisError) {
    return new CommandError(exitCodes.refused, `Redis replied ${error.message}; ${state}`);
  }
  if (!(error instanceof CommandError)) return error;
  return new CommandError(error.exitCode, `${error.message}; ${state}`);
}

class Import {
  readonly #redis: RedisSource;
  readonly #kv: KvApi;
  readonly #report: ImportReport;
  #database = 0;

  constructor(redis: RedisSource, kv: KvApi, report: ImportReport) {
    this.#redis = redis;
    this.#kv = kv;
    this.#report = report;
  }

  async run(only: number | undefined): Promise<void> {
    const sizes = await this.#databaseSizes(only);
    for (const size of sizes.values()) this.#report.expected += size;
    for (const [database, size] of sizes) {
      if (database < DATABASE_COUNT) await this.#copyDatabase(database);
      else {
        const reason = `Cashe has databases 0 to ${DATABASE_COUNT - 1}`;
        this.#report.skippedDatabase(database, size, reason);
      }
    }
  }

  /** Returns the number of keys of each database that has any. */
  async #databaseSizes(only: number | undefined): Promise<Map<number, number>> {
    const sizes = new Map<number, number>();
    if (only !== undefined) {
      await this.#select(only);
      return sizes.set(only, Number(await this.#redis.call('DBSIZE')));
    }
    const info = await this.#redis.call('INFO', 'keyspace').catch(unlessRejected);
    if (info === undefined) {
      const message = 'Redis does not allow INFO, so name one database in the URL, as in /0';
      throw new CommandError(exitCodes.refused, message);
    }
    for (const [, database, size] of textOf(info).matchAll(/^db(\d+):keys=(\d+)/gm)) {
      sizes.set(Number(database), Number(size));
    }
    return sizes;
  }

  /** Sends no SELECT for database 0, because proxies often reject the command. */
  async #select(database: number): Promise<void> {
    if (database !== this.#database) await this.#redis.call('SELECT', String(database));
    this.#database = database;
  }

  async #copyDatabase(database: number): Promise<void> {
    await this.#select(database);
    let cursor = '0';
    do {
      const reply = await this.#redis.call('SCAN', cursor, 'COUNT', String(SCAN_COUNT));
      const [next = '0', keys = []] = listOf(reply);
      cursor = textOf(next);
      const distinct = [...new Set(listOf(keys).map(textOf))];
      const sources = await Promise.all(distinct.map((key) => this.#describe(key)));
      for (const batch of batchesOf(sources.flatMap((source) => source ?? []))) {
        await Promise.all(batch.map((source) => this.#copy(source)));
      }
    } while (cursor !== '0');
  }

  async #describe(key: Bytes): Promise<SourceKey | undefined> {
    try {
      if (key.length > KEY_BYTES_MAX) throw new Skip(`the key has over ${KEY_BYTES_MAX} bytes`);
      const source = await describeKey(this.#redis, key);
      if (source === undefined) this.#report.vanished += 1;
      return source;
    } catch (error) {
      this.#report.skipped(this.#database, key, reasonOf(error));
      return undefined;
    }
  }

  async #copy(source: SourceKey): Promise<void> {
    const [report, database] = [this.#report, this.#database];
    const writer = new KeyWriter(this.#kv, database, source);
    const onLoss = (reason: string): void => report.incomplete(database, source.key, reason);
    try {
      for await (const page of pagesOf(this.#redis, source, onLoss)) {
        await writer.write(page);
        report.progressed();
      }
      if (writer.hasWritten) report.imported += 1;
      else report.vanished += 1;
    } catch (error) {
      const reason = reasonOf(error);
      await writer.discard();
      if (writer.hasExpired) report.vanished += 1;
      else report.skipped(database, source.key, reason);
    }
  }
}

/** Returns why one key is skipped. Rethrows other errors, such as a lost connection. */
function reasonOf(error: unknown): string {
  if (error instanceof Skip) return error.message;
  if (error instanceof RedisError) return `Redis replied ${error.message}`;
  throw error;
}

function batchesOf(sources: readonly SourceKey[]): SourceKey[][] {
  const batches: SourceKey[][] = [];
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
