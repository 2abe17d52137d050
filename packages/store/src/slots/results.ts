/** Imports migrated keys and builds the responses that report slot ownership after a split. */
import {
  Code,
  decodeCountPage,
  decodeMovedKeys,
  decodeScanPage,
  type EntryCommand,
  encodeCountPage,
  encodeScanPage,
  type MovedKey,
  type OpKind,
  packSlots,
  type ReadResult,
} from '@cashe/codec';
import { type CommandResponse, commandDone } from '../command-response.js';
import type { Engine } from '../engine/engine.js';
import { UNKNOWN_HOLDER } from '../engine/locks.js';
import { later } from '../engine/ttl-restart.js';
import type { RestoredRecord } from '../engine/written.js';
import type { SlotTable } from './slot-table.js';

type MoveKeys = Extract<EntryCommand, { kind: 'moveKeys' }>;

/**
 * Imports the next chunk of a slot migration. If `attempt` is 0, instead deletes the listed keys,
 * whose slots this group does not own.
 */
export function moveKeys(
  { engine, slots }: { readonly engine: Engine; readonly slots: SlotTable },
  { attempt, keys: encoded, portion }: MoveKeys,
): CommandResponse {
  const { gone, keys, nowMs } = decodeMovedKeys(encoded);
  if (attempt === 0) {
    if (!slots.state.hasStrays) return outOfSequence;
    for (const key of gone) if (!slots.has(key)) engine.forget(key);
    return commandDone;
  }
  if (!slots.countChunk(attempt, portion)) return outOfSequence;
  for (const key of gone) if (slots.takes(key)) engine.forget(key);
  for (const key of keys) if (slots.takes(key)) engine.take(arrived(engine, key, nowMs));
  return commandDone;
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
    lockHolder: key.lock ? UNKNOWN_HOLDER : undefined,
  };
}

const outOfSequence: CommandResponse = {
  code: Code.ABORTED,
  message: 'the chunk is out of sequence for the slot migration',
};

/** Builds the WRONG_GROUP result that redirects a read to `group`. */
export function elsewhere(group: number): ReadResult {
  return { ...nothing, code: Code.WRONG_GROUP, message: '', revision: group };
}

/**
 * Encodes the slot map as an empty scan page. A write that is sent to every shard returns it, to
 * show which slots this group covered.
 */
export function slotsPayload({ state }: Pick<SlotTable, 'state'>): Uint8Array {
  return encodeScanPage({ keys: [], cursor: undefined, slots: packSlots(state.map) });
}

/**
 * Adds the slot map to a page, so the client can check that all pages together cover every slot.
 */
export function withSlots(
  kind: OpKind,
  result: ReadResult,
  { state }: Pick<SlotTable, 'state'>,
): ReadResult {
  if (!result.found) return result;
  const slots = packSlots(state.map);
  const value =
    kind === 'count'
      ? encodeCountPage({ ...decodeCountPage(result.value), slots })
      : encodeScanPage({ ...decodeScanPage(result.value), slots });
  return { ...result, value };
}

const nothing = {
  found: false,
  value: new Uint8Array(0),
  version: 0,
  ttlMs: undefined,
} as const;
