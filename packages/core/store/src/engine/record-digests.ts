import { DigestSum } from '../digest/digest-sum.js';
import { Hash64 } from '../digest/hash.js';
import type { Locks } from './locks.js';
import { NONE, type Records } from './records.js';
import type { Tags } from './tags.js';
import type { TtlTable } from './ttl-table.js';

/** The running sum of all records' digests, which replicas compare to detect divergence. */
export class RecordDigests {
  readonly sum: DigestSum = new DigestSum();
  private readonly records: Records;
  private readonly ttlTable: TtlTable;
  private readonly tags: Tags;
  private readonly locks: Locks;
  private readonly hash: Hash64 = new Hash64();

  constructor(records: Records, ttlTable: TtlTable, tags: Tags, locks: Locks) {
    this.records = records;
    this.ttlTable = ttlTable;
    this.tags = tags;
    this.locks = locks;
  }

  /** Returns one record's digest. The result is valid until the next call. */
  of(record: number): Hash64 {
    const { hash, records } = this;
    records.hashInto(record, hash);
    if (!records.arePlain) this.hashTtlAndTags(record);
    hash.finish();
    return hash;
  }

  add(record: number): void {
    this.sum.add(this.of(record));
  }

  subtract(record: number): void {
    this.sum.subtract(this.of(record));
  }

  private hashTtlAndTags(record: number): void {
    const { hash, ttlTable } = this;
    const ttlId = this.records.ttlIdOf(record);
    if (ttlId !== NONE) {
      hash.integer(ttlTable.ttlMs(ttlId));
      hash.integer(ttlTable.expireAtMs(ttlId));
      const holder = this.locks.holderOf(record);
      if (holder !== undefined) hash.integer(holder);
    }
    this.tags.hashInto(record, hash);
  }
}
