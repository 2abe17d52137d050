/**
 * The hashes that have fields with a TTL, ordered by their first expiry. The table is derived from
 * the hashes' elements, so snapshots and digests do not include it.
 */
import { BY_EXPIRY, clockOffsetOf, decodeExpiry, HASH_CLOCK, valueTypes } from '@cashe/codec';
import type { ElementTree } from '../collections/element-tree.js';
import { layoutOf } from '../collections/layouts.js';
import type { Item, Pages } from './pages.js';
import { RecordMap } from './record-map.js';
import { NONE, type Records } from './records.js';
import { TtlTable } from './ttl-table.js';
import type { Content } from './written.js';

export const HASH_TYPE: number = valueTypes.indexOf('hash');

interface HashSource {
  readonly records: Records;
  readonly pages: Pages;
  elementsOf(record: number): ElementTree;
}

export class FieldTtlTable {
  /** The number of reclaimed fields. Only for monitoring: snapshots do not include it. */
  expiries = 0;
  private readonly engine: HashSource;
  /** A hash's expiry here is that of its first field, and its TTL the time until its last. */
  private readonly heap: TtlTable;
  private readonly ids: RecordMap<number> = new RecordMap();
  /** The records that are left out of the heap. */
  private readonly suspended: Set<number> = new Set();

  constructor(engine: HashSource) {
    this.engine = engine;
    this.heap = new TtlTable(engine.records, engine.pages, (record, id) =>
      this.ids.set(record, id),
    );
  }

  get size(): number {
    return this.ids.size;
  }

  /** Returns the hash whose field expires next, or NONE. */
  first(): number {
    return this.heap.first();
  }

  /** Returns the cluster time at which the record's first field expires, or Infinity. */
  firstMs(record: number): number {
    const id = this.idOf(record);
    return id === undefined ? Infinity : this.heap.expireAtMs(id);
  }

  /**
   * Whether the record is a hash whose fields have all expired. It counts as an expired key,
   * because EXISTS, scans and the key-value API must not see it.
   */
  isEmptyAt(record: number, atMs: number): boolean {
    const id = this.idOf(record);
    return id !== undefined && this.heap.expireAtMs(id) + this.heap.ttlMs(id) <= atMs;
  }

  /** Called once the record has its new value and revision. */
  written(record: number, item: Item, content: Content | undefined): void {
    this.remove(record);
    if (content?.type !== HASH_TYPE) return;
    if (content.tree === undefined && !startsWithClock(item)) return;
    const hash = this.engine.elementsOf(record);
    const offsetMs = clockOffsetOf(hash);
    if (offsetMs === undefined) return;
    const index = hash.rank(BY_EXPIRY);
    // A hash that is being imported may not have its index yet.
    if (index === hash.size) return;
    const expiryAt = (rank: number): number =>
      decodeExpiry(hash.range(rank, rank + 1)[0]!, BY_EXPIRY.length) - offsetMs;
    const firstMs = expiryAt(index);
    const allExpire = hash.size - index === index - 1;
    const lastMs = allExpire ? expiryAt(hash.size - 1) : Infinity;
    const id = this.heap.create(record, lastMs - firstMs, firstMs);
    this.ids.set(record, id);
    this.heap.put(id);
  }

  remove(record: number): void {
    const id = this.idOf(record);
    if (id === undefined) return;
    this.heap.release(id);
    this.ids.delete(record);
    this.suspended.delete(record);
  }

  renumber(from: number, to: number): void {
    const id = this.idOf(from);
    if (id === undefined) return;
    this.ids.delete(from);
    this.heap.setOwner(id, to);
    if (this.suspended.delete(from)) this.suspended.add(to);
  }

  /** Makes `first` pass over the record until `resume`. */
  suspend(record: number): void {
    this.heap.remove(this.idOf(record)!);
    this.suspended.add(record);
  }

  /** Called when the group may have become the owner of more keys. */
  resume(): void {
    for (const record of this.suspended) this.heap.put(this.idOf(record)!);
    this.suspended.clear();
  }

  private idOf(record: number): number | undefined {
    return this.ids.size === 0 || record === NONE ? undefined : this.ids.get(record);
  }
}

/** Whether the entries in a hash's item include its clock. */
export function startsWithClock(item: Item): boolean {
  const layout = layoutOf(HASH_TYPE, item);
  const start = item.valueStart + layout.header.length;
  return start < item.valueEnd && layout.compare(item.bytes, start, HASH_CLOCK) === 0;
}
