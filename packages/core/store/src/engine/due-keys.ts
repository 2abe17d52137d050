/** The keys whose TTL has passed, but which no log entry has reclaimed yet. */
import { EXTENDED_KEY_MARK, type KeySpan } from '@cashe/codec';
import type { Engine } from './engine.js';
import { nextExpiryMs } from './upkeep.js';

/** This many expired keys are worth a log entry of their own. */
const DUE_KEYS_MAX = 128;

/**
 * See `StateMachine.isExpiryUrgent`. A key is awaited if a watch, a WATCH or a blocked command
 * covers it, or if keyspace events or client tracking are on. For a hash field, any of those in the
 * shard counts, and so does a near cache. Other expired keys wait up to 250 ms, so that they share
 * an entry.
 */
export function isExpiryUrgent(
  engine: Engine,
  atMs: number,
  isAwaited: (key: KeySpan | undefined) => boolean,
): boolean {
  if (nextExpiryMs(engine) <= engine.nowMs || mayRejectWrites(engine)) return true;
  const { fieldTtls, pages, ttlTable } = engine;
  if (fieldTtls.firstMs(fieldTtls.first()) <= atMs && isAwaited(undefined)) return true;
  const due = ttlTable.dueBy(atMs, DUE_KEYS_MAX);
  return due.length === DUE_KEYS_MAX || due.some((record) => isAwaited(pages.peek(record)));
}

/** Without eviction, the memory of expired keys could decide whether a command fits. */
function mayRejectWrites({ capacity }: Engine): boolean {
  if (capacity.evictsAnyKey || capacity.evictsOnlyTtls) return false;
  const { bytesMax, entriesMax } = capacity.settings;
  return (
    2 * capacity.pinnedBytes > bytesMax ||
    (entriesMax > 0 && 2 * capacity.pinnedEntries > entriesMax)
  );
}

/** Counts the keys in `Engine.sizeOf` that wait for the next batch of expiries. */
export function dueKeyCount(engine: Engine, database: number, atMs: number): number {
  if (atMs <= engine.nowMs) return 0;
  return engine.ttlTable.dueBy(atMs, DUE_KEYS_MAX).filter((record) => {
    if (engine.isExpired(record, engine.nowMs)) return false;
    const key = engine.pages.peek(record);
    const { bytes, keyStart } = key;
    const own = bytes[keyStart] === EXTENDED_KEY_MARK ? bytes[keyStart + 1] : 0;
    return own === database && !engine.isForeign?.(key);
  }).length;
}
