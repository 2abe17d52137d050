/** Serializes a key's value as RDB, in the oldest encodings that hold all of it. */
import type { Bytes, ValueType } from '@cashe/codec';
import { Hash, NEVER } from '../collections/hash/hash.js';
import { entriesOf } from '../collections/shared/names.js';
import { SortedSet } from '../collections/sorted-set/sorted-set.js';
import { ConsumerGroup } from '../collections/stream/groups.js';
import { type Entry, Stream } from '../collections/stream/stream.js';
import type { CommandContext } from '../command.js';
import { bytesOfDouble } from './integers.js';
import { isAmbiguousElement } from './packed.js';
import { RdbType } from './parts.js';
import { counted, rdbString, sealPayload } from './payload.js';
import { FIELD_TTLS_VERSION, redisField } from './write-hash.js';
import { streamEndOf, streamNodesOf, timeOf } from './write-stream.js';

/** The RDB versions of Redis 5.0 to 6.2, and of Redis 7.0, which added counters to streams. */
export const BASIC_VERSION = 9;
export const STREAM_VERSION = 10;
/** No release of Redis or Valkey has this version, so only Cashe restores such a payload. */
const CASHE_ONLY_VERSION = 79;
/** What encoding a stream entry or a pending entry costs, in steps of the work budget. */
const STEPS_PER_ID = 16;

export function payloadOf(context: CommandContext, key: Bytes, type: ValueType): Bytes {
  if (type !== 'stream') {
    const [rdbType, body] = encodedValue(context, key, type);
    const version = rdbType === RdbType.HASH_TTLS ? FIELD_TTLS_VERSION : BASIC_VERSION;
    return sealPayload(context, String.fromCharCode(rdbType) + body, version);
  }
  const stream = new Stream(context, key);
  context.charge(stream.length * STEPS_PER_ID);
  const entries = stream.range(0, stream.length);
  const isAmbiguous = entries.some(({ fields }) => fields.some(isAmbiguousElement));
  const body = String.fromCharCode(RdbType.STREAM_2) + streamOf(stream, entries);
  return sealPayload(context, body, isAmbiguous ? CASHE_ONLY_VERSION : STREAM_VERSION);
}

function encodedValue(
  context: CommandContext,
  key: Bytes,
  type: Exclude<ValueType, 'stream'>,
): [number, Bytes] {
  if (type === 'string') return [RdbType.STRING, rdbString(context.keyspace.get(key) ?? '')];
  if (type === 'hash') return encodedHash(new Hash(context, key));
  if (type === 'zset') {
    const set = new SortedSet(context, key);
    const members = set.range({ start: 0, end: set.size });
    return [
      RdbType.ZSET,
      counted(members, (one) => rdbString(one.member) + bytesOfDouble(one.score)),
    ];
  }
  const collection = context.keyspace.collection(key, type);
  const entries = entriesOf(collection.range(0, collection.size));
  if (type === 'list') return [RdbType.LIST, counted(entries, ([, item]) => rdbString(item))];
  return [RdbType.SET, counted(entries, ([member]) => rdbString(member))];
}

function encodedHash(hash: Hash): [number, Bytes] {
  const fields: [name: Bytes, value: Bytes, expiresAtMs: number][] = [];
  hash.visit((...field) => fields.push(field));
  const firstMs = fields.reduce((least, field) => Math.min(least, field[2]), NEVER);
  if (firstMs === NEVER) {
    return [RdbType.HASH, counted(fields, ([name, value]) => rdbString(name) + rdbString(value))];
  }
  const body = counted(fields, ([name, value, atMs]) => redisField(name, value, atMs - firstMs));
  return [RdbType.HASH_TTLS, timeOf(firstMs) + body];
}

function streamOf(stream: Stream, entries: readonly Entry[]): Bytes {
  const groups = ConsumerGroup.all(stream).map((group) => {
    stream.context.charge(group.pendingCount() * 2 * STEPS_PER_ID);
    const pending = group.firstPending(Number.POSITIVE_INFINITY);
    return { name: group.name, ...group.position, consumers: group.consumers(), pending };
  });
  const { length } = entries;
  const end = streamEndOf({ ...stream.metadata(), length, firstId: stream.firstId, groups }, true);
  return counted(streamNodesOf(entries), (node) => node) + end;
}
