/** Compares the cluster with a running source: the key counts, and a sample of the keys or all. */
import { randomInt } from 'node:crypto';
import { type Bytes, KEY_BYTES_MAX, quantity } from '@cashe/codec';
import type { Copier } from '../copier.js';
import { clusterReader } from '../destination/cluster-reader.js';
import { allEnded, batchesOf, scannedKeys, scanPage } from '../key-copies.js';
import { PAGE_BYTES } from '../page.js';
import { describeKey, unlessRejected } from '../source/key-reader.js';
import type { LiveSource } from '../source/live-source.js';
import type { KeyCounts } from '../source/redis-info.js';
import type { Readable } from '../source/redis-source.js';
import { DELETED, differenceOf, expiresSoon, type Sides } from './key-comparison.js';

/** About this many keys of each database are compared. */
const SAMPLE_KEYS = 1000;
const SAMPLE_SCANS = 20;
/** A Redis counts keys whose TTL has ended until it finds them, up to about this share. */
const EXPIRED_SHARE = 0.1;
const EXPIRED_KEYS = 20;
/** Up to this size, the last check explains any difference in the counts by comparing the names. */
const EXACT_KEYS_MAX = 100_000;
const DIFFERENCES_MAX = 100_000;

/** `counts` is cheap enough to repeat while the import runs. */
type Depth = 'counts' | 'sample' | 'all';

export class Verifier {
  readonly #source: LiveSource;
  readonly #copier: Copier;
  /** How keys differ, by database. */
  readonly #differences = new Map<number, Map<Bytes, string>>();
  /** How many keys of each database only Cashe has, without an import having written them. */
  readonly #foreign = new Map<number, number>();
  #totals = { redis: 0, cashe: 0, compared: 0 };

  constructor(source: LiveSource, copier: Copier) {
    this.#source = source;
    this.#copier = copier;
  }

  get differenceCount(): number {
    return [...this.#differences.values()].reduce((sum, { size }) => sum + size, 0);
  }

  /** A key that has changed since its comparison was not expected to be equal. */
  retract(database: number, keys: readonly Bytes[]): void {
    for (const key of keys) this.#differences.get(database)?.delete(key);
  }

  setForeign(database: number, count: number): void {
    this.#foreign.set(database, count);
  }

  /** Returns a line about the keys that only Cashe has, if there are any. */
  foreignNote(): string | undefined {
    const count = [...this.#foreign.values()].reduce((sum, one) => sum + one, 0);
    if (count === 0) return undefined;
    return `${count} keys are only in Cashe, and are kept; --follow --prune would delete them`;
  }

  /** Replaces the earlier results. `recent` has keys that belong in the sample. */
  async compare(depth: Depth, recent?: ReadonlyMap<number, readonly Bytes[]>): Promise<void> {
    const source = this.#source;
    this.#differences.clear();
    this.#totals = { redis: 0, cashe: 0, compared: 0 };
    const { servers } = source.layout;
    const counts = await Promise.all(servers.map(({ url }) => source.keyCounts(url)));
    const sizes = await Promise.all(
      source.databases.map((one) => this.#sides(one).cashe.call('DBSIZE')),
    );
    for (const [index, database] of source.databases.entries()) {
      const total: KeyCounts = { keys: 0, expiring: 0 };
      const holders: Readable[] = [];
      for (const [at, { url }] of servers.entries()) {
        const count = counts[at]!.get(database);
        if (count === undefined) continue;
        total.keys += count.keys;
        total.expiring += count.expiring;
        holders.push(await source.connections.to(url, database));
      }
      const size = Number(sizes[index]);
      this.#totals.redis += total.keys;
      this.#totals.cashe += size;
      const comparesNames =
        depth === 'all' || !areEqual(total, size - (this.#foreign.get(database) ?? 0), depth);
      if (comparesNames) await this.#compareAll(database, holders, depth === 'all');
      if (depth !== 'sample') continue;
      const sample = await sampleOf(holders, total.keys);
      await this.#compareKeys(
        database,
        [...new Set([...sample, ...(recent?.get(database) ?? [])])],
        PAGE_BYTES,
      );
    }
  }

  /** Adds the results to the report. */
  report(): void {
    const { report } = this.#copier;
    for (const [database, differences] of this.#differences) {
      for (const [key, reason] of differences) report.differs(database, key, reason);
    }
    const { redis, cashe, compared } = this.#totals;
    report.notes.add(
      `Redis has ${quantity(redis, 'key')} and Cashe ${cashe}; ` +
        `${quantity(compared, 'value')} compared`,
    );
    const note = this.foreignNote();
    if (note !== undefined) report.notes.add(note);
  }

  /** Finds the keys that only one side has. With `readsValues`, it also compares all others. */
  async #compareAll(
    database: number,
    holders: readonly Readable[],
    readsValues: boolean,
  ): Promise<void> {
    const { redis, cashe } = this.#sides(database);
    for (const holder of holders) {
      for await (const page of scannedKeys(holder)) {
        const keys = page.filter(({ length }) => length <= KEY_BYTES_MAX);
        if (readsValues) await this.#compareKeys(database, keys, Infinity);
        else await this.#compareKeys(database, await missingIn(cashe, keys), PAGE_BYTES);
      }
    }
    let foreign = 0;
    for await (const keys of scannedKeys(cashe)) {
      const extra = holders.length === 0 ? keys : await missingIn(redis, keys);
      for (const copy of await allEnded(extra.map((key) => describeKey(cashe, key)))) {
        if (copy === undefined || expiresSoon(copy)) continue;
        if (this.#copier.imported?.has(database, copy.key))
          this.#differ(database, copy.key, DELETED);
        else foreign += 1;
      }
    }
    this.setForeign(database, foreign);
  }

  async #compareKeys(database: number, keys: readonly Bytes[], bytesMax: number): Promise<void> {
    const [sides, { report }] = [this.#sides(database), this.#copier];
    const copied = keys.filter(
      (key) => key.length <= KEY_BYTES_MAX && !report.hasFailed(database, key),
    );
    const originals = await allEnded(
      copied.map((key) => describeKey(sides.redis, key).catch(unlessRejected)),
    );
    for (const batch of batchesOf(originals.filter((one) => one !== undefined))) {
      const reasons = await allEnded(batch.map((one) => differenceOf(sides, one, bytesMax)));
      for (const [at, reason] of reasons.entries()) {
        if (reason !== undefined) this.#differ(database, batch[at]!.key, reason);
      }
      this.#totals.compared += batch.length;
      if (bytesMax === Infinity) report.compared(this.#totals.compared);
    }
  }

  #differ(database: number, key: Bytes, reason: string): void {
    const differences = this.#differences.get(database) ?? new Map<Bytes, string>();
    if (differences.size < DIFFERENCES_MAX)
      this.#differences.set(database, differences.set(key, reason));
  }

  #sides(database: number): Sides {
    return {
      redis: this.#source.reader(database),
      cashe: clusterReader(this.#copier.destination, database),
    };
  }
}

export async function missingIn(server: Readable, keys: readonly Bytes[]): Promise<Bytes[]> {
  const counts = await allEnded(keys.map((key) => server.call('EXISTS', key)));
  return keys.filter((_, at) => counts[at] === 0);
}

function areEqual({ keys, expiring }: KeyCounts, copies: number, depth: Depth): boolean {
  // Until the last check, a surplus is the normal state after a deletion in the source.
  if (depth === 'counts' && copies >= keys) return true;
  const isExact = depth !== 'counts' && keys <= EXACT_KEYS_MAX;
  const expired = isExact ? 0 : Math.min(expiring, EXPIRED_KEYS + EXPIRED_SHARE * expiring);
  return Math.abs(keys - copies) <= expired;
}

/** Scans from random cursors. RANDOMKEY can loop for ever on a paused Redis with expired keys. */
async function sampleOf(holders: readonly Readable[], keyCount: number): Promise<Bytes[]> {
  const sample: Bytes[] = [];
  const count = Math.ceil(SAMPLE_KEYS / SAMPLE_SCANS / holders.length);
  for (const holder of holders) {
    if (keyCount <= SAMPLE_KEYS) for await (const keys of scannedKeys(holder)) sample.push(...keys);
    else {
      const scans = Array.from({ length: SAMPLE_SCANS }, () =>
        scanPage(holder, String(randomInt(2 ** 47)), count),
      );
      for (const { keys } of await Promise.all(scans)) sample.push(...keys);
    }
  }
  return sample;
}
