/**
 * The sorted index that scans use. The first scan builds it incrementally while writes continue. It
 * is local to the replica: `apply` never reads it, and snapshots do not contain it.
 *
 * It costs writes very little. A new key is only queued, and the next scan inserts it; removing a
 * key usually needs no key comparison. If scans stop, the index is dropped once the queue is longer
 * than the number of keys, since rebuilding it is then no more expensive.
 *
 * The index takes up to 13 bytes per key, which do not count against `cache.max_bytes`.
 */
import { ChunkedInts } from '../engine/chunked-ints.js';
import type { Pages } from '../engine/pages.js';
import type { RecencyList } from '../engine/recency-list.js';
import type { Records } from '../engine/records.js';
import {
  NOTED_KEYS_MIN,
  ORDERED_EXTRA_MAX,
  ORDERED_PER_STEP_MAX,
  ORDERED_PER_WRITE,
} from '../limits.js';
import { KeyTree } from './key-tree.js';

export class KeyOrder {
  private readonly records: Records;
  private readonly pages: Pages;
  private readonly list: RecencyList;
  private tree: KeyTree | undefined = undefined;
  /** The range of record numbers that the initial build has yet to visit. */
  private walked = 0;
  private walkEnd = 0;
  /** Records created since the build began. May contain duplicates and deleted records. */
  private noted: ChunkedInts = new ChunkedInts();
  /** `list.moves` at the last step. */
  private seenMoves = 0;
  private wasLarge = false;

  constructor(records: Records, pages: Pages, list: RecencyList) {
    this.records = records;
    this.pages = pages;
    this.list = list;
  }

  /** The possibly incomplete tree; undefined if there is no index. For invariant checks only. */
  get partial(): KeyTree | undefined {
    return this.tree;
  }

  /** Returns the records not yet inserted into the tree; for invariant checks only. */
  waiting(): ReadonlySet<number> {
    const waiting = new Set<number>();
    for (let record = this.walked; record < this.walkEnd; record++) waiting.add(record);
    for (let at = 0; at < this.noted.length; at++) waiting.add(this.noted.get(at));
    return waiting;
  }

  /** Does one step of pending work. Returns the tree if it is now complete, otherwise undefined. */
  complete(): KeyTree | undefined {
    const tree = this.tree ?? this.begin();
    const writes = this.list.moves - this.seenMoves;
    this.seenMoves = this.list.moves;
    const extra = Math.min(ORDERED_PER_WRITE * writes, ORDERED_EXTRA_MAX);
    for (let looks = ORDERED_PER_STEP_MAX + extra; looks > 0 && !this.isDone; looks--) {
      const record = this.nextNoted();
      if (this.records.isLive(record) && !tree.has(record)) tree.insert(record);
    }
    return this.isDone ? tree : undefined;
  }

  /** Called after a record has been created for a new key. */
  added(record: number): void {
    if (this.tree === undefined) return;
    const { noted } = this;
    noted.set(noted.length, record);
    if (noted.length > NOTED_KEYS_MIN + this.records.count) this.drop();
  }

  /** Called before a record is removed. */
  forget(record: number): void {
    if (!this.tree?.has(record)) return;
    this.wasLarge ||= this.tree.size > NOTED_KEYS_MIN;
    this.tree.remove(record);
    // A tree keeps its rows, and an emptied shard may never need them again.
    if (this.tree.size === 0 && this.wasLarge) this.drop();
  }

  renumber(from: number, to: number): void {
    if (this.tree?.has(from)) this.tree.replace(from, to);
    else this.added(to);
  }

  private drop(): void {
    this.tree = undefined;
    this.wasLarge = false;
    this.noted = new ChunkedInts();
  }

  private begin(): KeyTree {
    this.tree = new KeyTree(this.pages);
    this.seenMoves = this.list.moves;
    this.walked = 1;
    this.walkEnd = this.records.end;
    return this.tree;
  }

  private get isDone(): boolean {
    return this.walked === this.walkEnd && this.noted.length === 0;
  }

  private nextNoted(): number {
    if (this.walked < this.walkEnd) return this.walked++;
    const { noted } = this;
    const record = noted.get(noted.length - 1);
    noted.pop();
    return record;
  }
}
