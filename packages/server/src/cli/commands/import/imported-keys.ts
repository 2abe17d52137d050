/**
 * The keys that an import has written, so that a flush of its source deletes no others. It keeps
 * 48 bits of each key's hash, because the names of a large source would not fit into memory.
 */
import { hash } from 'node:crypto';
import type { Bytes } from '@cashe/codec';

export class ImportedKeys {
  readonly #buckets = new Map<number, Set<number>>();

  add(database: number, key: Bytes): void {
    const [bucket, rest] = fingerprintOf(database, key);
    this.#buckets.set(bucket, (this.#buckets.get(bucket) ?? new Set<number>()).add(rest));
  }

  has(database: number, key: Bytes): boolean {
    const [bucket, rest] = fingerprintOf(database, key);
    return this.#buckets.get(bucket)?.has(rest) === true;
  }

  delete(database: number, key: Bytes): void {
    const [bucket, rest] = fingerprintOf(database, key);
    this.#buckets.get(bucket)?.delete(rest);
  }
}

function fingerprintOf(database: number, key: Bytes): [bucket: number, rest: number] {
  const digest = hash('sha1', `${database} ${key}`, 'buffer');
  return [digest.readUInt16LE(0), digest.readInt32LE(2)];
}
