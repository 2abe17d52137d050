/**
 * Reclaims the expired fields of hashes. See docs/internals/store.md#field-ttls.
 *
 * Deleting them is a write: it takes a revision and moves the key to the end of the LRU order.
 * Migrations, snapshots, watches and client-side caches thus learn of it as of any other write.
 *
 * As with keys, a later leader must not revive a field that a client saw expire. So a read that
 * meets expired fields waits until the current time is committed, and `EXEC` aborts if a watched
 * hash has expired fields.
 */
import {
  BY_EXPIRY,
  clockOffsetOf,
  EXPIRING_FIELD,
  firstUnexpired,
  indexedField,
} from '@cashe/codec';
import { updating } from './effects.js';
import type { Engine } from './engine.js';
import { HASH_TYPE } from './field-ttl-table.js';
import { collectionItem, contentOf } from './written.js';

/** Work is counted in fields. Rewriting a hash costs this many, and so does a KiB of a name. */
const HASH_COST = 4;
const NAME_BYTES_PER_FIELD: number = 1024 / HASH_COST;

/** Deletes up to `fieldsMax` expired fields, all under one new revision. */
export function expireFields(engine: Engine, fieldsMax: number): void {
  const { fieldTtls, nowMs, pages } = engine;
  for (let left = fieldsMax; left > 0; ) {
    const record = fieldTtls.first();
    if (fieldTtls.firstMs(record) > nowMs) return;
    // A migration edits its copy of a hash by rank, so nothing else may change that copy. Replicas
    // suspend a hash at different times, which therefore must not count as work.
    if (engine.isForeign?.(pages.peek(record))) {
      fieldTtls.suspend(record);
      continue;
    }
    if (left === fieldsMax) engine.revision++;
    if (engine.isExpired(record, nowMs)) engine.expire(record);
    else left -= trim(engine, record, left);
    left -= HASH_COST;
  }
}

/** Deletes expired fields of a hash that also has live ones. Returns the work done. */
function trim(engine: Engine, record: number, workMax: number): number {
  const hash = engine.editable(record);
  const index = hash.rank(BY_EXPIRY);
  const expired = firstUnexpired(hash, engine.nowMs + clockOffsetOf(hash)!) - index;
  const fields: string[] = [];
  let work = 0;
  for (let rank = index; fields.length < expired && work < workMax; rank++) {
    const field = indexedField(hash.range(rank, rank + 1)[0]!);
    fields.push(EXPIRING_FIELD + field);
    work += 1 + Math.floor(field.length / NAME_BYTES_PER_FIELD);
  }
  hash.deleteRange(index, index + fields.length);
  // The clock goes with the last TTL.
  if (hash.size === index) hash.deleteRange(0, 1);
  for (const field of fields) {
    const rank = hash.rank(field);
    hash.deleteRange(rank, Math.min(rank + 1, hash.size));
  }
  engine.fieldTtls.expiries += fields.length;
  const item = collectionItem(engine.pages.peek(record), hash);
  engine.setTrimmed(updating(item), contentOf(HASH_TYPE, hash));
  return work;
}
