/** The bounded background work of a log entry: expiry, shrinking, resetting TTLs and compaction. */
import {
  FLUSH_VISITS_PER_ENTRY_MAX,
  PINNED_SKIPS_PER_ENTRY_MAX,
  PRE_IMAGES_PER_ENTRY_MAX,
  VALUES_MOVED_PER_ENTRY_MAX,
} from '../limits.js';
import type { Engine } from './engine.js';
import { NONE } from './records.js';

/**
 * Returns the time at which a log entry is next needed to expire keys, or Infinity. Returns the
 * current time while background cleanup is pending, because that only runs when an entry is
 * applied.
 */
export function nextExpiryMs(engine: Engine): number {
  const isShrinking = engine.capacity.isShrinking || engine.tags.areInvalid;
  if (engine.restart.isInProgress || isShrinking || engine.databases.isFlushing)
    return engine.nowMs;
  const first = engine.ttlTable.first();
  const fieldMs = engine.fieldTtls.firstMs(engine.fieldTtls.first());
  return first === NONE ? fieldMs : Math.min(fieldMs, engine.expiryOf(first));
}

/**
 * Removes up to `recordsMax` expired records in order, all under one new revision. A record with
 * many tags counts as several.
 */
export function expireBatch(engine: Engine, recordsMax: number): void {
  let removed = 0;
  const weightMax = engine.tags.releasedWeight + recordsMax;
  for (; removed + engine.tags.releasedWeight < weightMax; removed++) {
    const record = engine.nextExpired();
    if (record === NONE) break;
    if (removed === 0) engine.revision++;
    engine.expire(record);
  }
  const { databases } = engine;
  for (let left = FLUSH_VISITS_PER_ENTRY_MAX; databases.isFlushing && left > 0; left--) {
    if (removed + engine.tags.releasedWeight >= weightMax) break;
    const record = databases.visit();
    if (record === NONE) continue;
    if (removed++ === 0) engine.revision++;
    engine.expire(record);
  }
}

/**
 * After a limit was lowered, evicts up to `recordsMax` records under one new revision. It is
 * called once per log entry, before its ops, which spreads the evictions over many entries.
 */
export function shrinkBatch(engine: Engine, recordsMax: number): void {
  let removed = 0;
  const weightMax = engine.tags.releasedWeight + recordsMax;
  for (
    ;
    removed + engine.tags.releasedWeight < weightMax && engine.capacity.isShrinking;
    removed++
  ) {
    if (removed === 0) engine.revision++;
    engine.evictOne();
  }
  engine.capacity.settle();
}

/**
 * Resets TTLs to their full length after all nodes have restarted, when the downtime is known
 * only from a wall clock that may be wrong. Locks must never expire early, so theirs are always
 * reset. Other keys follow the `ttlAfterRestart` setting.
 */
export function restartLeases(engine: Engine): void {
  if (engine.capacity.settings.ttlAfterRestart === 'continue') {
    restartLocks(engine);
    return;
  }
  if (!engine.hasTtls) return;
  if (engine.walk !== undefined) engine.walk.isBroken = true;
  engine.restart.begin(engine.nowMs);
}

function restartLocks(engine: Engine): void {
  const { ttlTable, records } = engine;
  const locks = engine.locks
    .records()
    .filter((record) => !engine.tags.isInvalid(record) && !engine.databases.isFlushed(record));
  for (const record of engine.inLruOrder(locks)) {
    engine.renew(record, ttlTable.ttlMs(records.ttlIdOf(record)));
  }
}

/**
 * Does a bounded amount of housekeeping per log entry: resetting TTLs after a restart, finding
 * the next eviction victim ahead of need, freeing what snapshots retained, and compacting pages.
 */
export function maintain(engine: Engine): void {
  if (engine.restart.isInProgress) engine.restart.walk();
  if (engine.capacity.evictsOnlyTtls) engine.list.coldest(true, PINNED_SKIPS_PER_ENTRY_MAX);
  engine.list.sweep(PRE_IMAGES_PER_ENTRY_MAX);
  engine.pages.clean(VALUES_MOVED_PER_ENTRY_MAX);
  engine.collections.reclaim();
}
