/**
 * The keys that imports from one source have written, so that an import deletes no others. It keeps
 * 48 bits of each key's hash, because the names of a large source would not fit into memory.
 */
import { hash } from 'node:crypto';
import type { Bytes } from '@cashe/codec';

/** A record is a byte that says whether the key was added, and the key's hash. */
const RECORD_BYTES = 7;
/** The journal is rewritten once it has this many records more than twice the keys. */
const SPARE_RECORDS = 1_000_000;

/** Keeps the records for the next run. */
export interface Journal {
  read(): Buffer;
  append(records: Buffer): void;
  replace(records: Buffer): void;
}

export class ImportedKeys {
  readonly #buckets = new Map<number, Set<number>>();
  readonly #journal: Journal;
  #size = 0;
  #recordCount = 0;

  constructor(journal: Journal) {
    this.#journal = journal;
    const records = journal.read();
    for (let at = 0; at + RECORD_BYTES <= records.length; at += RECORD_BYTES) {
      this.#apply(records.subarray(at, at + RECORD_BYTES));
    }
    // This also drops a record that a crash has cut short.
    this.#rewrite();
  }

  /** Call it before the keys are written, so that a killed import leaves none unrecorded. */
  add(database: number, keys: readonly Bytes[]): void {
    this.#record(keys.map((key) => recordOf(database, key, 1)));
  }

  delete(database: number, keys: readonly Bytes[]): void {
    this.#record(keys.map((key) => recordOf(database, key, 0)));
  }

  has(database: number, key: Bytes): boolean {
    const record = recordOf(database, key, 1);
    return this.#buckets.get(record.readUInt16LE(1))?.has(record.readInt32LE(3)) === true;
  }

  #record(records: readonly Buffer[]): void {
    const changes = records.filter((record) => this.#apply(record));
    if (changes.length === 0) return;
    this.#recordCount += changes.length;
    if (this.#recordCount > 2 * this.#size + SPARE_RECORDS) this.#rewrite();
    else this.#journal.append(Buffer.concat(changes));
  }

  /** Returns whether the record has changed the set. */
  #apply(record: Buffer): boolean {
    const [index, rest] = [record.readUInt16LE(1), record.readInt32LE(3)];
    const bucket = this.#buckets.get(index) ?? new Set<number>();
    this.#buckets.set(index, bucket);
    const before = bucket.size;
    if (record[0] === 1) bucket.add(rest);
    else bucket.delete(rest);
    this.#size += bucket.size - before;
    return bucket.size !== before;
  }

  #rewrite(): void {
    const records = Buffer.alloc(this.#size * RECORD_BYTES, 1);
    let at = 0;
    for (const [index, bucket] of this.#buckets) {
      for (const rest of bucket)
        at = records.writeInt32LE(rest, records.writeUInt16LE(index, at + 1));
    }
    this.#recordCount = this.#size;
    this.#journal.replace(records);
  }
}

function recordOf(database: number, key: Bytes, isAdded: 0 | 1): Buffer {
  return hash('sha1', `${database} ${key}`, 'buffer').subarray(0, RECORD_BYTES).fill(isAdded, 0, 1);
}
