/** Serializes a stream as RDB: its entries in nodes, and then its counters and groups. */
import type { Bytes } from '@cashe/codec';
import type { GroupPosition, PendingEntry } from '../collections/stream/groups.js';
import { formatId, type StreamId } from '../collections/stream/ids.js';
import type { Entry, Metadata } from '../collections/stream/stream.js';
import { bigEndian, littleEndian } from './integers.js';
import { listpackOf } from './packed.js';
import { counted, rdbLength, rdbString } from './payload.js';
import { SAME_FIELDS } from './read-stream.js';

/** Redis's default limits on one node of a stream. */
const NODE_ENTRIES_MAX = 100;
const NODE_BYTES_MAX = 4096;

export interface SavedGroup extends GroupPosition {
  readonly name: Bytes;
  readonly consumers: { readonly name: Bytes; readonly seenMs: number }[];
  readonly pending: PendingEntry[];
}

interface StreamEnd extends Metadata {
  readonly length: number;
  readonly firstId: StreamId;
  readonly groups: readonly SavedGroup[];
}

export function streamNodesOf(entries: readonly Entry[]): Bytes[] {
  return nodesOf(entries).map(nodeOf);
}

/** What follows the nodes. The counters came with Redis 7.0. */
export function streamEndOf(stream: StreamEnd, hasCounters: boolean): Bytes {
  const { length, lastId, firstId, maxDeletedId, entriesAdded, groups } = stream;
  return [
    rdbLength(length),
    compactId(lastId),
    hasCounters ? compactId(firstId) + compactId(maxDeletedId) + rdbLength(entriesAdded) : '',
    counted(groups, (group) => groupOf(group, hasCounters)),
  ].join('');
}

function halvesOf(id: StreamId): [ms: bigint, sequence: bigint] {
  const [ms = 0n, sequence = 0n] = formatId(id).split('-').map(BigInt);
  return [ms, sequence];
}

function compactId(id: StreamId): Bytes {
  return halvesOf(id).map(rdbLength).join('');
}

function rawId(id: StreamId): Bytes {
  const [ms, sequence] = halvesOf(id);
  return bigEndian((ms << 64n) | sequence, 16);
}

function nodesOf(entries: readonly Entry[]): Entry[][] {
  const nodes: Entry[][] = [];
  let [node, bytes]: [Entry[], number] = [[], NODE_BYTES_MAX];
  for (const entry of entries) {
    if (bytes >= NODE_BYTES_MAX || node.length === NODE_ENTRIES_MAX) {
      [node, bytes] = [[], 0];
      nodes.push(node);
    }
    node.push(entry);
    for (const { length } of entry.fields) bytes += length + 2;
  }
  return nodes;
}

/** See `entriesOf` in read-stream.ts for the layout. */
function nodeOf(entries: readonly Entry[]): Bytes {
  const first = entries[0]!;
  const base = halvesOf(first.id);
  const names = first.fields.filter((_, at) => at % 2 === 0);
  const elements = entries.flatMap(({ id, fields }) => {
    const distances = halvesOf(id).map((half, at) => BigInt.asIntN(64, half - base[at]!));
    const isSame =
      fields.length === 2 * names.length && names.every((name, at) => fields[2 * at] === name);
    const content = isSame
      ? fields.filter((_, at) => at % 2 === 1)
      : [fields.length / 2, ...fields];
    return [isSame ? SAME_FIELDS : 0, ...distances, ...content, 3 + content.length];
  });
  const node = listpackOf([entries.length, 0, names.length, ...names, 0, ...elements]);
  return rdbString(rawId(first.id)) + rdbString(node);
}

function groupOf(group: SavedGroup, hasCounters: boolean): Bytes {
  const { lastId, entriesRead = -1n, consumers, pending } = group;
  const owned = new Map(consumers.map(({ name }): [Bytes, StreamId[]] => [name, []]));
  for (const { consumer, id } of pending) owned.get(consumer)?.push(id);
  return [
    rdbString(group.name),
    compactId(lastId),
    hasCounters ? rdbLength(BigInt.asUintN(64, entriesRead)) : '',
    counted(pending, ({ id, deliveredMs, deliveries }) => {
      return rawId(id) + timeOf(deliveredMs) + rdbLength(BigInt.asUintN(64, deliveries));
    }),
    counted(consumers, ({ name, seenMs }) => {
      return rdbString(name) + timeOf(seenMs) + counted(owned.get(name) ?? [], rawId);
    }),
  ].join('');
}

export function timeOf(ms: number): Bytes {
  return littleEndian(Math.floor(ms), 8);
}
