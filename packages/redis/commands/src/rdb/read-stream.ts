/** Reads a stream: its entries in listpacks, its counters, and its consumer groups. */
import type { Bytes } from '@cashe/codec';
import { INT64_MAX, parseInt64 } from '../arguments.js';
import { bigEndianOf } from './integers.js';
import { listpackElements } from './packed.js';
import { PRODUCERS_LOST, type RdbPart, RdbType } from './parts.js';
import { damaged, type RdbReader } from './reader.js';

/** The flags of an entry. It may omit its field names if they are those of its node's header. */
const DELETED = 1n;
export const SAME_FIELDS = 2n;
const RAW_ID_BYTES = 16;

/** IDs are 128-bit numbers here: the time in the high half, the sequence number in the low one. */
function idOf(ms: bigint, sequence: bigint): bigint {
  return (BigInt.asUintN(64, ms) << 64n) | BigInt.asUintN(64, sequence);
}

function textOf(id: bigint): Bytes {
  return `${id >> 64n}-${BigInt.asUintN(64, id)}`;
}

function readId(reader: RdbReader): bigint {
  return idOf(reader.bigLength(), reader.bigLength());
}

function invalid(): Error {
  return damaged('a stream is invalid');
}

export function* readStream(reader: RdbReader, type: number): Generator<RdbPart, void> {
  const { oversizedCount } = reader;
  let [count, firstId, topId] = [0n, 0n, 0n];
  for (let nodes = reader.length(); nodes > 0; nodes--) {
    const [baseId, node] = [reader.string(), reader.string()];
    if (reader.oversizedCount > oversizedCount) continue;
    if (baseId.length !== RAW_ID_BYTES) throw invalid();
    for (const [id, fields] of entriesOf(node, bigEndianOf(baseId))) {
      if (id <= topId || fields.length === 0) throw invalid();
      firstId ||= id;
      [count, topId] = [count + 1n, id];
      yield { kind: 'entry', id: textOf(id), fields };
    }
  }
  const [length, lastId] = [reader.bigLength(), readId(reader)];
  // The second version added the first ID, which follows from the entries, and two counters.
  const [, maxDeletedId, entriesAdded] =
    type === RdbType.STREAM_1
      ? [0n, 0n, length]
      : [readId(reader), readId(reader), reader.bigLength()];
  const isComplete = length === count || reader.oversizedCount > oversizedCount;
  if (!isComplete || lastId < topId || entriesAdded > INT64_MAX) throw invalid();
  yield {
    kind: 'stream',
    lastId: textOf(lastId),
    entriesAdded,
    maxDeletedId: textOf(maxDeletedId),
  };
  // The first version has no count of read entries. It is known at the ends of the stream.
  const entriesReadAt = (id: bigint): bigint => {
    if (length === 0n || id < firstId) return 0n;
    return id === lastId ? length : id === firstId ? 1n : -1n;
  };
  for (let groups = reader.length(); groups > 0; groups--) {
    yield* readGroup(reader, type, entriesReadAt);
  }
  if (type >= RdbType.STREAM_4 && skipProducers(reader) > 0) {
    yield { kind: 'lost', reason: PRODUCERS_LOST };
  }
}

/**
 * A node starts with its counts of live and deleted entries and a list of field names. Each entry
 * has flags, the distance of its ID from `baseId`, its fields, and its own number of elements.
 */
function* entriesOf(node: Bytes, baseId: bigint): Generator<[id: bigint, fields: Bytes[]], void> {
  const elements = listpackElements(node);
  const next = (): Bytes => {
    const { done, value } = elements.next();
    if (done) throw invalid();
    return value;
  };
  const integer = (): bigint => {
    const value = parseInt64(next());
    if (value === undefined) throw invalid();
    return value;
  };
  const take = (count: bigint): Bytes[] => {
    const taken: Bytes[] = [];
    while (taken.length < count) taken.push(next());
    return taken;
  };
  const count = integer() + integer();
  const names = take(integer());
  next();
  for (let left = count; left > 0n; left--) {
    const flags = integer();
    const id = idOf((baseId >> 64n) + integer(), baseId + integer());
    const fields =
      flags & SAME_FIELDS ? names.flatMap((name) => [name, next()]) : take(2n * integer());
    next();
    if (!(flags & DELETED)) yield [id, fields];
  }
  if (!elements.next().done) throw invalid();
}

/** A group lists its pending entries first, and then its consumers with the IDs that each owns. */
function* readGroup(
  reader: RdbReader,
  type: number,
  entriesReadAt: (id: bigint) => bigint,
): Generator<RdbPart, void> {
  const [group, lastId] = [reader.string(), readId(reader)];
  const entriesRead =
    type === RdbType.STREAM_1 ? entriesReadAt(lastId) : BigInt.asIntN(64, reader.bigLength());
  yield { kind: 'group', args: ['GROUP', group, textOf(lastId), String(entriesRead)] };
  const deliveries = new Map<Bytes, readonly [timeMs: Bytes, count: Bytes]>();
  const rawId = (): Bytes => textOf(bigEndianOf(reader.bytes(RAW_ID_BYTES)));
  for (let left = reader.length(); left > 0; left--) {
    deliveries.set(rawId(), [String(reader.time()), String(reader.bigLength())]);
  }
  function* ownedBy(consumer: Bytes): Generator<RdbPart, void> {
    for (let left = reader.length(); left > 0; left--) {
      const id = rawId();
      const delivery = deliveries.get(id);
      if (delivery === undefined) throw invalid();
      deliveries.delete(id);
      yield { kind: 'group', args: ['PENDING', group, consumer, id, ...delivery] };
    }
  }
  for (let left = reader.length(); left > 0; left--) {
    const [consumer, seenMs] = [reader.string(), reader.time()];
    const activeMs = type >= RdbType.STREAM_3 ? reader.time() : seenMs;
    const times = activeMs === seenMs ? [seenMs] : [seenMs, activeMs];
    yield { kind: 'group', args: ['CONSUMER', group, consumer, ...times.map(String)] };
    yield* ownedBy(consumer);
  }
  // Entries that XNACK has released stay pending, under the empty name that XPENDING shows.
  if (type >= RdbType.STREAM_5) yield* ownedBy('');
  if (deliveries.size > 0) throw invalid();
}

/** Skips the settings, records and counters of idempotent producers, and counts the records. */
function skipProducers(reader: RdbReader): number {
  let records = 0;
  reader.length();
  reader.length();
  for (let producers = reader.length(); producers > 0; producers--) {
    reader.string();
    for (let left = reader.length(); left > 0; left--, records++) {
      reader.string();
      readId(reader);
    }
  }
  reader.length();
  reader.length();
  return records;
}
