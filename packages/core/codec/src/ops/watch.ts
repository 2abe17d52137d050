/** Codec of watch requests and change events, which are carried in ops, results and streams. */
import type { CollectionType } from '../commands/key-view.js';
import { CodecError } from '../errors.js';
import { INTEGER_MAX } from '../limits.js';
import { createWriter } from '../wire/wire.js';
import {
  decodeChangesRange,
  decodeWatchRequest,
  encodeChangesRange,
  encodeWatchRequest,
  writeWatchPart,
} from './gen/values.js';
import type { ChangeKind, GapReason, WatchPhase } from './value-enums.js';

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
  /** Present if the watch has `currentValues`. */
  readonly phase?: WatchPhase | undefined;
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
  readonly keysOnly?: boolean | undefined;
  /** Send the keys that exist before the changes, and again after each gap. */
  readonly currentValues?: boolean | undefined;
  /** The positions to resume from. In groups that are not listed, the watch starts now. */
  readonly positions: readonly GroupPosition[];
  /** The expected cluster id; empty accepts any cluster. */
  readonly clusterId?: string | undefined;
}

/** Upper bound on a change's encoded size, excluding its key and values. */
const CHANGE_FRAMING_BYTES = 80;

export function changeBytes({ key, previousValue, value }: Change): number {
  return CHANGE_FRAMING_BYTES + key.length + value.length + (previousValue?.length ?? 0);
}

export function encodeChangesQuery(query: ChangesQuery): Uint8Array {
  const { isKey = false, start = '', end = '', previousValues = false } = query;
  const { after: { revision, ordinal } = noPosition, waitMs = 0, keep = false } = query;
  return encodeChangesRange({ isKey, start, end, previousValues, revision, ordinal, waitMs, keep });
}

const noPosition: ChangePosition = { revision: 0, ordinal: 0 };

/** Throws a CodecError on malformed input. */
export function decodeChangesQuery(bytes: Uint8Array): ChangesQuery {
  const { revision, ordinal, ...query } = decodeChangesRange(bytes);
  return { ...query, after: revision === 0 ? undefined : { revision, ordinal } };
}

export function encodeWatchQuery(query: WatchQuery): Uint8Array {
  const { isKey, start = '', end = '', previousValues, positions, clusterId = '' } = query;
  const { keysOnly, currentValues } = query;
  const [key, prefix] = isKey ? [query.prefix, ''] : ['', query.prefix];
  const request = { key, prefix, start, end, previousValues, positions, clusterId };
  return encodeWatchRequest({ ...request, keysOnly, currentValues });
}

/** Throws a CodecError on malformed input. */
export function decodeWatchQuery(bytes: Uint8Array): WatchQuery {
  const { key, ...query } = decodeWatchRequest(bytes);
  if (key === '') return { ...query, isKey: false };
  if (query.prefix + query.start + query.end !== '') {
    throw new CodecError('a watch on one key cannot also set prefix, start or end');
  }
  return { ...query, isKey: true, prefix: key };
}

export function encodeWatchPart({ changes, gap, phase, positions }: WatchPart): Uint8Array {
  let bytes = CHANGE_FRAMING_BYTES * (positions.length + 1);
  for (const change of changes) bytes += changeBytes(change);
  const writer = createWriter(bytes);
  const marked = changes.map((change) =>
    change.type === undefined ? change : { ...change, kind: 'collection' as const },
  );
  writeWatchPart(writer, { changes: marked, positions, gap, phase });
  return writer.finish();
}

const POSITION = /^(0|[1-9][0-9]{0,9})\.([1-9][0-9]{0,15})\.(0|[1-9][0-9]{0,9})$/;

/** Formats a watch's positions as one resume token, for display and for `Last-Event-ID`. */
export function positionsText(positions: Iterable<GroupPosition>): string {
  return Array.from(positions, (one) => `${one.group}.${one.revision}.${one.ordinal}`).join('_');
}

/**
 * A resume token identifies its cluster with one extra position, which has this unused group id.
 */
const CLUSTER_MARKER_GROUP = 0xffff_ffff;

/**
 * Encodes the cluster id as a position. Its revision is the id's first 48 bits plus 1, because 0 is
 * not a valid revision.
 */
export function clusterMarker(clusterId: string): GroupPosition {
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
