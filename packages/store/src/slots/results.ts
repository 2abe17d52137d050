/** What a group that was split, or came by a split, does with keys and answers of others (R41). */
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
import { type CommandResponse, commandDone } from '../command-answer.js';
import type { Engine } from '../engine/engine.js';
import { UNKNOWN_HOLDER } from '../engine/locks.js';
import { later } from '../engine/ttl-restart.js';
import type { RestoredRecord } from '../engine/written.js';
import type { SlotTable } from './slot-table.js';

type MoveKeys = Extract<EntryCommand, { kind: 'moveKeys' }>;

/** A portion of the attempt under way; without one, keys whose slots are another group's go. */
export function moveKeys(
  { engine, slots }: { readonly engine: Engine; readonly slots: SlotTable },
  { attempt, keys: encoded, portion }: MoveKeys,
): CommandResponse {
  const { gone, keys, nowMs } = decodeMovedKeys(encoded);
  if (attempt === 0) {
    if (!slots.state.hasStrays) return notUnderWay;
    for (const key of gone) if (!slots.has(key)) engine.forget(key);
    return commandDone;
  }
  if (!slots.countPortion(attempt, portion)) return notUnderWay;
  for (const key of gone) if (slots.takes(key)) engine.forget(key);
  for (const key of keys) if (slots.takes(key)) engine.take(arrived(engine, key, nowMs));
  return commandDone;
}

/** The key as it is here; `sourceMs`: the time of the group that it comes from. */
function arrived(engine: Engine, key: MovedKey, sourceMs: number): RestoredRecord {
  const { bytes, keyEnd, keyStart, tags, ttlMs, valueEnd, valueStart, version } = key;
  const leftMs = Math.max(1, key.expireAtMs - sourceMs);
  // Written out: there are many, and a spread takes longer than all the rest.
  return {
    bytes,
    keyStart,
    keyEnd,
    valueStart,
    valueEnd,
    // What was invalidated here has nothing to do with it, and revisions are those of a group.
    revision: Math.max(key.revision, engine.tags.invalidBefore(tags)),
    version,
    stamp: ++engine.list.moves,
    ttlMs,
    expireAtMs: ttlMs === 0 ? 0 : later(engine.nowMs, leftMs),
    tags,
    lockHolder: key.lock ? UNKNOWN_HOLDER : undefined,
  };
}

const notUnderWay: CommandResponse = {
  code: Code.ABORTED,
  message: 'the keys do not follow on what was moved before',
};

/** The key's slot is that group's. */
export function elsewhere(group: number): ReadResult {
  return { ...nothing, code: Code.WRONG_GROUP, message: '', revision: group };
}

/** What a write for all groups is answered with: a page that only says whose the slots are. */
export function slotsPayload({ state }: Pick<SlotTable, 'state'>): Uint8Array {
  return encodeScanPage({ keys: [], cursor: undefined, slots: packSlots(state.map) });
}

/** A page tells whose the slots are, so that the pages of all groups can be seen to be whole. */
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
