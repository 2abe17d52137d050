/**
 * Scans the shards that this node leads in short steps, for their largest keys and their prefixes.
 * A scan is in hash order, so any part of it is a random sample of its shard and database.
 */
import { DATABASE_COUNT } from '@cashe/codec';
import { converted, type PatternRow, PatternTable } from './key-patterns.js';
import type { KeyScopes } from './key-scopes.js';
import { LargestKeys, type ShardView, type ShardViews } from './largest-keys.js';

const PAGE_KEYS = 64;
/** A sample is outdated once the number of keys or bytes has changed by this share. */
const CHANGE_MAX = 0.1;
/** A key with this share of its shard is too rare to stand for keys that the scan has not seen. */
const OUTLIER_SHARE = 0.001;
/** Up to this size, a new pass starts at the first key, which makes its result exact. */
const SMALL_KEYS_MAX = 20_000;

export class KeyScan {
  readonly largest: LargestKeys;
  #scans = new Map<number, DatabaseScan>();
  readonly #scopes: KeyScopes | undefined;

  constructor(scopes?: KeyScopes) {
    this.#scopes = scopes;
    this.largest = new LargestKeys(scopes);
  }

  /** Keys examined by the last complete pass, or else by the current one. */
  get examinedCount(): number {
    return [...this.#scans.values()].reduce((sum, scan) => sum + scan.examinedCount, 0);
  }

  get isEstimating(): boolean {
    return [...this.#scans.values()].some(({ isEstimating }) => isEstimating);
  }

  /** Continues until `isOverdue`, which gets the pages so far. Returns true after a whole pass. */
  step(views: ShardViews, isOverdue: (pages: number) => boolean): boolean {
    const scans = this.#follow(views);
    for (let pages = 1; ; pages++) {
      // All shards and databases advance together, so that each has a sample early.
      let next: DatabaseScan | undefined;
      for (const scan of scans) if (scan.progress < (next?.progress ?? Infinity)) next = scan;
      if (next === undefined) break;
      next.readPage(views.get(next.group)!, this.largest);
      if (isOverdue(pages)) return false;
    }
    for (const scan of scans) scan.beginPass();
    this.largest.endPass();
    return true;
  }

  /** Discards the samples, after a time without steps. */
  restart(): void {
    for (const scan of this.#scans.values()) scan.restart();
  }

  /** Whether some shard or database has no valid sample, as after a change of leaders. */
  lacksSample(views: ShardViews): boolean {
    return this.#follow(views).some(({ isEstimating, progress }) => isEstimating && progress === 0);
  }

  estimates(views: ShardViews): PatternRow[] {
    return this.#follow(views).flatMap((scan) => scan.estimates());
  }

  #follow(views: ShardViews): DatabaseScan[] {
    const scans = new Map<number, DatabaseScan>();
    for (const [group, { bytes, keys }] of views) {
      for (let database = 0; database < DATABASE_COUNT; database++) {
        const size = keys.size(database);
        if (size === 0) continue;
        const id = group * DATABASE_COUNT + database;
        const scan = this.#scans.get(id) ?? new DatabaseScan(group, database, this.#scopes);
        scan.resize(size, bytes);
        scans.set(id, scan);
      }
    }
    this.#scans = scans;
    return [...scans.values()];
  }
}

/** One pass over a database of a shard. It can start anywhere, and then wraps around. */
class Pass {
  readonly typical: PatternTable;
  readonly outliers: PatternTable;
  readonly start: number;
  count = 0;
  outlierCount = 0;
  pages = 0;
  hasWrapped = false;

  constructor(start: number, scopes: KeyScopes | undefined) {
    this.typical = new PatternTable(scopes);
    this.outliers = new PatternTable(scopes);
    this.start = start;
  }
}

class DatabaseScan {
  readonly group: number;
  readonly #database: number;
  readonly #scopes: KeyScopes | undefined;
  #cursor = 0;
  #pass: Pass;
  #complete: Pass | undefined;
  #size = 0;
  /** The database's keys and the shard's bytes when the samples began. */
  #sampled = { size: 0, bytes: 0 };

  constructor(group: number, database: number, scopes: KeyScopes | undefined) {
    this.#scopes = scopes;
    this.#pass = new Pass(0, scopes);
    this.group = group;
    this.#database = database;
  }

  get examinedCount(): number {
    return (this.#complete ?? this.#pass).count;
  }

  get isEstimating(): boolean {
    return this.#complete === undefined;
  }

  /** Infinity once the pass is complete. */
  get progress(): number {
    return this.#pass === this.#complete ? Infinity : this.#pass.pages / this.#size;
  }

  resize(size: number, bytes: number): void {
    const differs = (now: number, then: number): boolean =>
      Math.abs(now - then) > CHANGE_MAX * then;
    this.#size = size;
    if (!differs(size, this.#sampled.size) && !differs(bytes, this.#sampled.bytes)) return;
    this.#sampled = { size, bytes };
    this.restart();
  }

  restart(): void {
    this.#complete = undefined;
    if (this.#size <= SMALL_KEYS_MAX) this.#cursor = 0;
    this.beginPass();
  }

  beginPass(): void {
    this.#pass = new Pass(this.#cursor, this.#scopes);
  }

  readPage(view: ShardView, largest: LargestKeys): void {
    const pass = this.#pass;
    const { keys, cursor } = view.keys.scan(this.#database, this.#cursor, PAGE_KEYS);
    // In a small shard, every key has a large share.
    const outlierBytes = view.bytes * Math.max(OUTLIER_SHARE, 10 / this.#size);
    for (const key of keys) {
      const { dataBytes = 0, expireAtMs = 0 } = view.keys.lookup(key, false) ?? {};
      const bytes = view.keys.chargeOf(key, dataBytes, expireAtMs !== 0);
      const row = (bytes > outlierBytes ? pass.outliers : pass.typical).rowOf(key);
      row.keys += 1;
      row.bytes += bytes;
      if (expireAtMs === 0) row.keysWithoutTtl += 1;
      if (bytes > outlierBytes) pass.outlierCount += 1;
      largest.offer(key, this.group, dataBytes);
    }
    pass.count += keys.length;
    pass.pages += 1;
    const isBack = pass.hasWrapped && (cursor === 0 || cursor >= pass.start);
    pass.hasWrapped ||= cursor === 0;
    this.#cursor = isBack ? 0 : cursor;
    if (isBack || (cursor === 0 && pass.start === 0)) this.#complete = pass;
  }

  estimates(): PatternRow[] {
    const { count, outlierCount, outliers, typical } = this.#complete ?? this.#pass;
    const factor = this.isEstimating ? (this.#size - outlierCount) / (count - outlierCount) : 1;
    const scaled = typical.rows().map((row) => converted(row, (amount) => amount * factor));
    return [...scaled, ...outliers.rows()];
  }
}
