/** Imports migrated keys and builds the responses that report slot ownership after a split. */
import {
  Code,
  type ControlOp,
  clockOffsetOf,
  decodeCountPage,
  decodeMovedKeys,
  decodeScanPage,
  encodeCountPage,
  encodeScanPage,
  HASH_CLOCK,
  type MovedKey,
  type OpKind,
  type ReadResult,
} from '@cashe/codec';
import { ElementTree } from '../collections/element-tree.js';
import { layoutOf, runOf } from '../collections/layouts.js';
import { type ControlResponse, controlDone } from '../control-response.js';
import type { Engine } from '../engine/engine.js';
import { HASH_TYPE, startsWithClock } from '../engine/field-ttl-table.js';
import { IMPLIED_HOLDER, UNKNOWN_HOLDER } from '../engine/locks.js';
import { NONE, STRING_TYPE } from '../engine/records.js';
import { later } from '../engine/ttl-restart.js';
import { collectionItem, contentOf, type RestoredRecord } from '../engine/written.js';
import type { KeyAges } from './key-ages.js';
import type { SlotTable } from './slot-table.js';

type MoveKeys = Extract<ControlOp, { kind: 'moveKeys' }>;

interface Importer {
  readonly engine: Engine;
  readonly slots: SlotTable;
  readonly ages: KeyAges;
}

/**
 * Imports the next chunk of a slot migration. If `attempt` is 0, instead deletes the listed keys,
 * whose slots this group does not own, or reorders them.
 */
export function moveKeys(
  importer: Importer,
  { attempt, keys: encoded, portion }: MoveKeys,
): ControlResponse {
  const { ages, engine, slots } = importer;
  const { gone, keys, nowMs, recency } = decodeMovedKeys(encoded);
  if (attempt === 0 && recency !== undefined) {
    if (recency.reordered.length === 0) ages.misplaced = 0;
    for (const [at, key] of recency.reordered.entries()) {
      ages.note(engine, recency.agesMs[at]);
      engine.use(key);
    }
    return controlDone;
  }
  if (attempt === 0) {
    if (!slots.state.hasStrays) return outOfSequence;
    for (const key of gone) if (!slots.has(key)) engine.forget(key);
    return controlDone;
  }
  if (!slots.countChunk(attempt, portion)) return outOfSequence;
  for (const key of gone) if (slots.takes(key)) engine.forget(key);
  if (recency !== undefined) ages.misplaced += keys.length;
  for (let at = 0; at < keys.length; at++) {
    const key = keys[at]!;
    if (!slots.takes(key)) continue;
    ages.note(engine, recency?.agesMs[at]);
    if (key.type === STRING_TYPE) engine.take(arrived(engine, key, nowMs));
    else if (!takeCollection(engine, key, nowMs)) {
      abortImport(importer);
      return lostCollection;
    }
  }
  return controlDone;
}

/**
 * Aborts an import whose copies the flush would delete. The source may have been flushed earlier
 * and written since, so its keys must be copied again. Other imports continue, so that a database
 * that is flushed often cannot hold up a split.
 */
export function beforeFlush(importer: Importer, database: number): void {
  const { taking } = importer.slots.state;
  if (taking === undefined) return;
  const isImported = (slot: number): boolean => slot >= taking.first && slot < taking.end;
  if (importer.engine.slotCounts.count(database, isImported) > 0) abortImport(importer);
}

/**
 * Aborts any import of slots in progress, for when the keys copied so far can no longer be trusted.
 * The migration then starts over.
 */
function abortImport({ engine, slots }: Importer): void {
  engine.changes?.lostCopies.ended(false);
  slots.dropImport();
}

/**
 * Imports a collection, or an edit of one that was imported earlier. Returns false if the
 * collection to edit is missing, which means that it expired. A group that may evict the key cannot
 * tell the difference, and counts it as evicted.
 */
function takeCollection(engine: Engine, key: MovedKey, sourceMs: number): boolean {
  const record = key.isEdit ? engine.stored(key) : NONE;
  if (key.isEdit && (record === NONE || engine.records.typeOf(record) === STRING_TYPE)) {
    const { evictsAnyKey, evictsOnlyTtls } = engine.capacity;
    return (evictsAnyKey || (evictsOnlyTtls && key.ttlMs > 0)) && engine.evictions > 0;
  }
  const { memory } = engine.collections;
  const layout = layoutOf(key.type, key);
  if (key.isEdit && engine.elementsOf(record).layout.header !== layout.header) return false;
  // `take` releases the record's own tree.
  const elements = key.isEdit
    ? engine.elementsOf(record).fork().toStored(memory)
    : ElementTree.stored(layout, memory);
  const { deleted } = key;
  for (let at = 0; at < deleted.length; at += 2) {
    elements.deleteRange(deleted[at]!, Math.min(deleted[at + 1]!, elements.size));
  }
  elements.putRun(runOf(layout, key));
  if (key.type === HASH_TYPE && startsWithClock(key)) {
    elements.put(HASH_CLOCK, String(clockOffsetOf(elements)! + sourceMs - engine.nowMs));
  }
  const restored = { ...arrived(engine, key, sourceMs), ...collectionItem(key, elements) };
  engine.take(restored, contentOf(key.type, elements));
  return true;
}

/** Converts a migrated key to a local record. `sourceMs` is the source group's cluster time. */
function arrived(engine: Engine, key: MovedKey, sourceMs: number): RestoredRecord {
  const { bytes, keyEnd, keyStart, tags, ttlMs, valueEnd, valueStart, version } = key;
  const leftMs = Math.max(1, key.expireAtMs - sourceMs);
  // The fields are listed one by one: this runs for every key, and an object spread is much slower.
  return {
    bytes,
    keyStart,
    keyEnd,
    valueStart,
    valueEnd,
    // Revisions are per group. Raise the key's revision if needed, so that an earlier invalidation
    // of its tags in this group does not delete it.
    revision: Math.max(key.revision, engine.tags.invalidBefore(tags)),
    version,
    stamp: ++engine.list.moves,
    ttlMs,
    expireAtMs: ttlMs === 0 ? 0 : later(engine.nowMs, leftMs),
    tags,
    lockHolder: key.lock ? (key.isImplied ? IMPLIED_HOLDER : UNKNOWN_HOLDER) : undefined,
  };
}

const outOfSequence: ControlResponse = {
  code: Code.ABORTED,
  message: 'the chunk is out of sequence for the slot migration',
};

const lostCollection: ControlResponse = {
  code: Code.ABORTED,
  message: 'a collection expired in the target before its new TTL arrived',
};

/** Builds the WRONG_GROUP result that redirects a read to `group`. */
export function elsewhere(group: number): ReadResult {
  return { ...nothing, code: Code.WRONG_GROUP, message: '', revision: group };
}

/**
 * Encodes the slot map as an empty scan page. A write that is sent to every shard returns it, to
 * show which slots this group covered.
 */
export function slotsPayload({ coverage }: SlotTable): Uint8Array {
  return encodeScanPage({ keys: [], cursor: undefined, ...coverage });
}

/**
 * Adds the slot map to a page, so the client can check that all pages together cover every slot.
 */
export function withSlots(
  kind: OpKind,
  result: ReadResult,
  { coverage, keys }: SlotTable,
): ReadResult {
  if (!result.found) return result;
  const keyLayout = kind === 'clear' ? keys.groups.layout : '';
  const value =
    kind === 'count'
      ? encodeCountPage({ ...decodeCountPage(result.value), ...coverage })
      : encodeScanPage({ ...decodeScanPage(result.value), ...coverage, keyLayout });
  return { ...result, value };
}

const nothing = {
  found: false,
  value: new Uint8Array(0),
  version: 0,
  ttlMs: undefined,
} as const;
