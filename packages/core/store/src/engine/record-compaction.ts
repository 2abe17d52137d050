/**
 * Shrinks the table of records as keys go, by moving the last record into a free one. Otherwise a
 * shard that gives keys away, or whose values become fewer and larger, would keep memory that no
 * limit counts. So a record's number is valid only until the next log entry is applied.
 */
import type { Engine } from './engine.js';
import { NONE } from './records.js';

/** This part of the records may be free, so that ordinary churn moves none. */
const FREE_PART = 1 / 32;

/** Each step gives up one free record, so the work is at most that of the deletions before it. */
export function compactRecords(engine: Engine): void {
  const { records } = engine;
  const endMax = 1 + records.count * (1 + FREE_PART) + engine.freeRecordsMin;
  while (records.end > endMax) {
    const last = records.end - 1;
    if (records.pageOf(last) !== 0) move(engine, last);
    records.pop();
    engine.hints.shrink();
  }
}

/** Moves a key's record or a pre-image. Whatever keeps record numbers must be listed here. */
function move(engine: Engine, from: number): void {
  const { records, slotCounts } = engine;
  const to = records.allocate();
  records.copy(from, to);
  if (records.isLive(from)) {
    const key = engine.pages.peek(from);
    engine.reindex(key, from, to);
    engine.order.renumber(from, to);
    engine.hints.renumber(from, to);
    if (slotCounts.isCounting && !engine.databases.isFlushed(from)) {
      slotCounts.change(from, key, -1);
      slotCounts.change(to, key, 1);
    }
  }
  engine.list.renumber(from, to);
  engine.pages.renumber(from, to);
  if (!records.arePlain) {
    if (records.ttlIdOf(from) !== NONE) engine.ttlTable.setOwner(records.ttlIdOf(from), to);
    engine.fieldTtls.renumber(from, to);
    engine.tags.renumber(from, to);
    engine.locks.renumber(from, to);
    engine.collections.renumber(from, to);
  }
  records.release(from);
}
