/** Codec of watch requests and change events, which are carried in ops, results and streams. */
import type { CollectionType } from '../commands/key-view.js';
import { CodecError } from '../errors.js';
import { INTEGER_MAX } from '../limits.js';
import { createReader, createWriter } from '../wire/wire.js';
import type { WireReader } from '../wire/wire-reader.js';
import type { WireWriter } from '../wire/wire-writer.js';

/** A position in a group's sequence of changes. It is the same on all replicas. */
export interface ChangePosition {
  /** All changes with a lower revision come before the position. */
  readonly revision: number;
  /** The number of changes of `revision` that come before the position. */
  readonly ordinal: number;
}

export interface GroupPosition extends ChangePosition {
  readonly group: number;
}

export type ChangeKind = 'set' | 'delete' | 'expire' | 'evict' | 'clear' | 'invalidate';

export interface Change extends ChangePosition {
  readonly kind: ChangeKind;
  readonly key: Uint8Array;
  /** The new value. If the change is not a set, this is empty and `version` is 0. */
  readonly value: Uint8Array;
  readonly version: number;
  /** Undefined if the key does not expire. */
  readonly ttlMs: number | undefined;
  /** The revision of the previous value; 0 if the key did not exist. */
  readonly previousRevision: number;
  readonly previousValue: Uint8Array | undefined;
  /** Present if the key is a collection, whose `value` is empty. */
  readonly type?: CollectionType;
}

/**
 * `compacted`: no replica has the missed changes any more. `overflow`: the watcher was too slow.
 */
export type GapReason = 'compacted' | 'overflow';

/** Reports that the watcher missed changes in a group. */
interface ChangeGap {
  readonly group: number;
  readonly reason: GapReason;
}

/** One message on a watch stream. */
export interface WatchPart {
  /** In order, and all from one group. */
  readonly changes: readonly Change[];
  /** The positions from which to resume after these changes. */
  readonly positions: readonly GroupPosition[];
  /** A gap that precedes these changes. */
  readonly gap: ChangeGap | undefined;
}

/** Narrows the keys that are watched under a prefix. */
export interface WatchedRange {
  /** Watch only the key that equals the prefix. */
  readonly isKey?: boolean | undefined;
  readonly start?: string | undefined;
  readonly end?: string | undefined;
}

/** The long-poll request for changes that a watching node sends to a local or remote replica. */
export interface ChangesQuery extends WatchedRange {
  readonly previousValues?: boolean | undefined;
  /** Return changes after this position. If undefined, return only the group's current position. */
  readonly after?: ChangePosition | undefined;
  /** How long to wait for a change. */
  readonly waitMs?: number | undefined;
  /**
   * Return nothing, but have the replica record the range's changes from now on, so that a watch
   * can resume there.
   */
  readonly keep?: boolean | undefined;
}

export interface WatchQuery extends WatchedRange {
  /** The prefix to watch or, if `isKey` is set, the exact key. */
  readonly prefix: string;
  readonly previousValues: boolean;
  /** The positions to resume from. In groups that are not listed, the watch starts now. */
  readonly positions: readonly GroupPosition[];
  /** The expected cluster id; empty accepts any cluster. */
  readonly clusterId?: string | undefined;
}

const kinds: readonly ChangeKind[] = [
  ...(['set', 'delete', 'expire', 'evict'] as const),
  ...(['clear', 'invalidate'] as const),
];
/**
 * The wire kind of a `set` of a collection. Clients that predate collections treat it as a removal,
 * like any unknown kind, whereas they would take a plain `set` for an empty string.
 */
const COLLECTION_KIND = 7;
const reasons: readonly GapReason[] = ['compacted', 'overflow'];
/** Upper bound on a change's encoded size, excluding its key and values. */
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

/** Skips unknown fields. Throws a CodecError on malformed input. */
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

/** Skips unknown fields. Throws a CodecError on malformed input. */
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
    throw new CodecError('a watch on one key cannot also set prefix, start or end');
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

/** Keys and values are views into `bytes`. Throws a CodecError on malformed input. */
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
  writer.uint(1, change.type === undefined ? kinds.indexOf(change.kind) + 1 : COLLECTION_KIND);
  writer.bytes(2, change.key);
  writer.bytes(3, change.value);
  writer.uint(4, change.revision);
  writer.uint(5, change.ordinal);
  writer.uint(6, change.version);
  if (ttlMs !== undefined) writer.uintAlways(7, ttlMs);
  writer.uint(8, change.previousRevision);
  if (previousValue !== undefined) writer.bytesAlways(9, previousValue);
  writer.string(10, change.type ?? '');
  writer.end();
}

function readChange(reader: WireReader): Change {
  let kind: ChangeKind = 'delete';
  let [key, value] = [nothing, nothing];
  let [revision, ordinal, version, previousRevision] = [0, 0, 0, 0];
  let ttlMs: number | undefined;
  let previousValue: Uint8Array | undefined;
  let type: CollectionType | undefined;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) kind = kindOf(reader.uint());
    else if (tag === 0x12) key = reader.view();
    else if (tag === 0x1a) value = reader.view();
    else if (tag === 0x20) revision = reader.uint();
    else if (tag === 0x28) ordinal = reader.uint32();
    else if (tag === 0x30) version = reader.uint();
    else if (tag === 0x38) ttlMs = reader.uint();
    else if (tag === 0x40) previousRevision = reader.uint();
    else if (tag === 0x4a) previousValue = reader.view();
    else if (tag === 0x52) type = reader.string() as CollectionType;
    else reader.skip(tag);
  }
  reader.leave(outer);
  const previous = { previousRevision, previousValue };
  const change = { kind, key, value, revision, ordinal, version, ttlMs, ...previous };
  return type === undefined ? change : { ...change, type };
}

/** An unknown kind from a newer node counts as a delete: the old value is no longer valid. */
function kindOf(number: number): ChangeKind {
  return number === COLLECTION_KIND ? 'set' : (kinds[number - 1] ?? 'delete');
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

/** Formats a watch's positions as one resume token, for display and for `Last-Event-ID`. */
export function positionsText(positions: Iterable<GroupPosition>): string {
  return Array.from(positions, (one) => `${one.group}.${one.revision}.${one.ordinal}`).join('_');
}

/**
 * A resume token identifies its cluster with one extra position, which has this unused group id.
 * Older releases ignore that position, so tokens keep working during a rolling upgrade.
 */
const CLUSTER_MARKER_GROUP = 0xffff_ffff;

/**
 * Encodes the cluster id as a position. Its revision is the id's first 48 bits plus 1, because 0 is
 * not a valid revision.
 */
function clusterMarker(clusterId: string): GroupPosition {
  const revision = (Number.parseInt(clusterId.slice(0, 12), 16) || 0) + 1;
  return { group: CLUSTER_MARKER_GROUP, revision, ordinal: 0 };
}

/** Like `positionsText`, but the token also names the cluster. Empty if there is no position. */
export function resumeToken(positions: Iterable<GroupPosition>, clusterId: string): string {
  const list = [...positions];
  return list.length === 0 ? '' : positionsText([...list, clusterMarker(clusterId)]);
}

/** Returns the positions without the cluster marker, or undefined if it names another cluster. */
export function positionsInCluster(
  positions: readonly GroupPosition[],
  clusterId: string,
): readonly GroupPosition[] | undefined {
  const marker = positions.find(({ group }) => group === CLUSTER_MARKER_GROUP);
  if (marker === undefined) return positions;
  if (marker.revision !== clusterMarker(clusterId).revision) return undefined;
  return positions.filter(({ group }) => group !== CLUSTER_MARKER_GROUP);
}

/** Parses the output of `positionsText`. Returns undefined for any other text. */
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
