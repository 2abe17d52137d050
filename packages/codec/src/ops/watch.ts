/** What watches ask for and are told, as bytes inside ops, results and streams (R23). */
import { CodecError } from '../errors.js';
import { INTEGER_MAX } from '../limits.js';
import { createReader, createWriter } from '../wire/wire.js';
import type { WireReader } from '../wire/wire-reader.js';
import type { WireWriter } from '../wire/wire-writer.js';

/** A place between two changes of a group: the same on all replicas. */
export interface ChangePosition {
  /** Everything before this revision is behind it, */
  readonly revision: number;
  /** and so many changes of this one. */
  readonly ordinal: number;
}

export interface GroupPosition extends ChangePosition {
  readonly group: number;
}

/** Why a value is there, or is there no more. */
export type ChangeKind = 'set' | 'delete' | 'expire' | 'evict' | 'clear' | 'invalidate';

export interface Change extends ChangePosition {
  readonly kind: ChangeKind;
  readonly key: Uint8Array;
  /** What was written; of other changes it is empty, and what follows 0. */
  readonly value: Uint8Array;
  readonly version: number;
  /** undefined: it does not expire. */
  readonly ttlMs: number | undefined;
  /** Of the value that was there; 0: there was none. */
  readonly previousRevision: number;
  readonly previousValue: Uint8Array | undefined;
}

/** Compacted: nobody remembers them any more. Overflow: they were taken too slowly. */
export type GapReason = 'compacted' | 'overflow';

/** Changes were missed. */
interface ChangeGap {
  readonly group: number;
  readonly reason: GapReason;
}

/** What comes on a watch at once. */
export interface WatchPart {
  /** In order, of one group. */
  readonly changes: readonly Change[];
  /** Where groups stand behind them. */
  readonly positions: readonly GroupPosition[];
  /** Before the changes. */
  readonly gap: ChangeGap | undefined;
}

/** Which keys that begin alike are watched. */
export interface WatchedRange {
  /** Only the key that is the prefix. */
  readonly isKey?: boolean | undefined;
  readonly start?: string | undefined;
  readonly end?: string | undefined;
}

/** What a node asks another one, or itself. */
export interface ChangesQuery extends WatchedRange {
  readonly previousValues?: boolean | undefined;
  /** undefined: only where the group stands. */
  readonly after?: ChangePosition | undefined;
  /** How long to wait for a change. */
  readonly waitMs?: number | undefined;
  /** Only to remember them from now on. */
  readonly keep?: boolean | undefined;
}

export interface WatchQuery extends WatchedRange {
  /** With `isKey` the key. */
  readonly prefix: string;
  readonly previousValues: boolean;
  /** Of groups that are not named the watch begins now. */
  readonly positions: readonly GroupPosition[];
  /** The cluster that is meant; empty: any. */
  readonly clusterId?: string | undefined;
}

const kinds: readonly ChangeKind[] = [
  ...(['set', 'delete', 'expire', 'evict'] as const),
  ...(['clear', 'invalidate'] as const),
];
const reasons: readonly GapReason[] = ['compacted', 'overflow'];
/** What a change takes beside its bytes, at most. */
const CHANGE_FRAMING_BYTES = 80;
const nothing: Uint8Array = new Uint8Array(0);

export function changeBytes({ key, previousValue, value }: Change): number {
  return CHANGE_FRAMING_BYTES + key.length + value.length + (previousValue?.length ?? 0);
}

export function encodeChangesQuery(query: ChangesQuery): Uint8Array {
  const { after, end = '', isKey = false, start = '' } = query;
  const writer = createWriter();
  writer.bool(1, isKey);
  writer.string(2, start);
  writer.string(3, end);
  writer.bool(4, query.previousValues ?? false);
  writer.uint(5, after?.revision ?? 0);
  writer.uint(6, after?.ordinal ?? 0);
  writer.uint(7, query.waitMs ?? 0);
  writer.bool(8, query.keep ?? false);
  return writer.finish();
}

/** Throws a CodecError; fields that this release does not know are skipped. */
export function decodeChangesQuery(bytes: Uint8Array): ChangesQuery {
  const reader = createReader(bytes);
  let [start, end] = ['', ''];
  let [isKey, previousValues, keep] = [false, false, false];
  let [revision, ordinal, waitMs] = [0, 0, 0];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) isKey = reader.bool();
    else if (tag === 0x12) start = reader.string();
    else if (tag === 0x1a) end = reader.string();
    else if (tag === 0x20) previousValues = reader.bool();
    else if (tag === 0x28) revision = reader.uint();
    else if (tag === 0x30) ordinal = reader.uint32();
    else if (tag === 0x38) waitMs = reader.uint32();
    else if (tag === 0x40) keep = reader.bool();
    else reader.skip(tag);
  }
  const after = revision === 0 ? undefined : { revision, ordinal };
  return { isKey, start, end, previousValues, after, waitMs, keep };
}

export function encodeWatchQuery(query: WatchQuery): Uint8Array {
  const { end = '', isKey, positions, prefix, previousValues, start = '' } = query;
  const writer = createWriter();
  writer.string(isKey ? 1 : 2, prefix);
  writer.string(3, start);
  writer.string(4, end);
  writer.bool(5, previousValues);
  for (const position of positions) writePosition(writer, 6, position);
  writer.string(7, query.clusterId ?? '');
  return writer.finish();
}

/** Throws a CodecError; fields that this release does not know are skipped. */
export function decodeWatchQuery(bytes: Uint8Array): WatchQuery {
  const reader = createReader(bytes);
  let [key, prefix, start, end, clusterId] = ['', '', '', '', ''];
  let previousValues = false;
  const positions: GroupPosition[] = [];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) key = reader.string();
    else if (tag === 0x12) prefix = reader.string();
    else if (tag === 0x1a) start = reader.string();
    else if (tag === 0x22) end = reader.string();
    else if (tag === 0x28) previousValues = reader.bool();
    else if (tag === 0x32) positions.push(readPosition(reader));
    else if (tag === 0x3a) clusterId = reader.string();
    else reader.skip(tag);
  }
  const isKey = key !== '';
  if (isKey && prefix + start + end !== '') {
    throw new CodecError('a key is watched alone: without prefix, start and end');
  }
  return { isKey, prefix: isKey ? key : prefix, start, end, previousValues, positions, clusterId };
}

export function encodeWatchPart({ changes, gap, positions }: WatchPart): Uint8Array {
  let bytes = CHANGE_FRAMING_BYTES * (positions.length + 1);
  for (const change of changes) bytes += changeBytes(change);
  const writer = createWriter(bytes);
  for (const change of changes) writeChange(writer, change);
  for (const position of positions) writePosition(writer, 2, position);
  if (gap !== undefined) {
    writer.begin(3);
    writer.uint(1, gap.group);
    writer.uint(2, reasons.indexOf(gap.reason) + 1);
    writer.end();
  }
  return writer.finish();
}

/** Throws a CodecError. Keys and values are views. */
export function decodeWatchPart(bytes: Uint8Array): WatchPart {
  const reader = createReader(bytes);
  const changes: Change[] = [];
  const positions: GroupPosition[] = [];
  let gap: ChangeGap | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) changes.push(readChange(reader));
    else if (tag === 0x12) positions.push(readPosition(reader));
    else if (tag === 0x1a) gap = readGap(reader);
    else reader.skip(tag);
  }
  return { changes, positions, gap };
}

function writeChange(writer: WireWriter, change: Change): void {
  const { previousValue, ttlMs } = change;
  writer.begin(1, changeBytes(change));
  writer.uint(1, kinds.indexOf(change.kind) + 1);
  writer.bytes(2, change.key);
  writer.bytes(3, change.value);
  writer.uint(4, change.revision);
  writer.uint(5, change.ordinal);
  writer.uint(6, change.version);
  if (ttlMs !== undefined) writer.uintAlways(7, ttlMs);
  writer.uint(8, change.previousRevision);
  if (previousValue !== undefined) writer.bytesAlways(9, previousValue);
  writer.end();
}

function readChange(reader: WireReader): Change {
  let kind: ChangeKind = 'delete';
  let [key, value] = [nothing, nothing];
  let [revision, ordinal, version, previousRevision] = [0, 0, 0, 0];
  let ttlMs: number | undefined;
  let previousValue: Uint8Array | undefined;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    // Of a newer node's kind this release knows one thing: what was there holds no more.
    if (tag === 0x08) kind = kinds[reader.uint() - 1] ?? 'delete';
    else if (tag === 0x12) key = reader.view();
    else if (tag === 0x1a) value = reader.view();
    else if (tag === 0x20) revision = reader.uint();
    else if (tag === 0x28) ordinal = reader.uint32();
    else if (tag === 0x30) version = reader.uint();
    else if (tag === 0x38) ttlMs = reader.uint();
    else if (tag === 0x40) previousRevision = reader.uint();
    else if (tag === 0x4a) previousValue = reader.view();
    else reader.skip(tag);
  }
  reader.leave(outer);
  const previous = { previousRevision, previousValue };
  return { kind, key, value, revision, ordinal, version, ttlMs, ...previous };
}

function writePosition(writer: WireWriter, field: number, position: GroupPosition): void {
  writer.begin(field);
  writer.uint(1, position.group);
  writer.uint(2, position.revision);
  writer.uint(3, position.ordinal);
  writer.end();
}

function readPosition(reader: WireReader): GroupPosition {
  let [group, revision, ordinal] = [0, 0, 0];
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) group = reader.uint32();
    else if (tag === 0x10) revision = reader.uint();
    else if (tag === 0x18) ordinal = reader.uint32();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { group, revision, ordinal };
}

function readGap(reader: WireReader): ChangeGap {
  let group = 0;
  let reason: GapReason = 'compacted';
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) group = reader.uint32();
    else if (tag === 0x10) reason = reasons[reader.uint() - 1] ?? 'compacted';
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { group, reason };
}

const POSITION = /^(0|[1-9][0-9]{0,9})\.([1-9][0-9]{0,15})\.(0|[1-9][0-9]{0,9})$/;

/** The positions of one watch as one word, for people and for `Last-Event-ID`. */
export function positionsText(positions: Iterable<GroupPosition>): string {
  return Array.from(positions, (one) => `${one.group}.${one.revision}.${one.ordinal}`).join('_');
}

/** undefined: the text is none of `positionsText`. */
export function positionsIn(text: string): readonly GroupPosition[] | undefined {
  const positions: GroupPosition[] = [];
  for (const part of text.split('_')) {
    const [group = -1, revision = 0, ordinal = 0] = (POSITION.exec(part) ?? [])
      .slice(1)
      .map(Number);
    if (group < 0 || revision > INTEGER_MAX) return undefined;
    positions.push({ group, revision, ordinal });
  }
  return positions;
}
