/** Reads one value in any of the encodings that Redis 6 to 8 and Valkey write. */
import { type Bytes, FIELD_EXPIRY_MS_MAX } from '@cashe/codec';
import { parseDouble } from '../collections/shared/double.js';
import { doubleOfBytes } from './integers.js';
import { intsetElements, listpackElements, ziplistElements } from './packed.js';
import { type RdbPart, RdbType, VALKEY_VERSION_MIN } from './parts.js';
import { readStream } from './read-stream.js';
import { damaged, type RdbError, type RdbReader, tooOld } from './reader.js';

type Parts = Generator<RdbPart, void>;
type Elements = Generator<Bytes, void>;

/**
 * The parts must be read to their end before anything else is read. They are not to be used if the
 * reader has met an oversized string meanwhile. `version` is the RDB version of the input.
 */
export function* readValue(reader: RdbReader, type: number, version: number): Parts {
  if (version >= VALKEY_VERSION_MIN && type > RdbType.STREAM_3) {
    if (type !== RdbType.VALKEY_HASH_TTLS) throw unknownType(type);
    for (let left = reader.length(); left > 0; left--) {
      yield field(reader.string(), reader.string(), Math.max(0, reader.time()));
    }
    return;
  }
  switch (type) {
    case RdbType.STRING:
      return yield { kind: 'string', value: reader.string() };
    case RdbType.LIST:
      return yield* each('item', strings(reader, reader.length()));
    case RdbType.LIST_ZIPLIST:
      return yield* each('item', packed(reader, ziplistElements));
    case RdbType.LIST_ZIPLISTS:
    case RdbType.LIST_LISTPACKS:
      return yield* each('item', listNodes(reader, type));
    case RdbType.SET:
      return yield* each('member', strings(reader, reader.length()));
    case RdbType.SET_INTSET:
      return yield* each('member', packed(reader, intsetElements));
    case RdbType.SET_LISTPACK:
      return yield* each('member', packed(reader, listpackElements));
    case RdbType.HASH:
      return yield* fields(strings(reader, 2 * reader.length()));
    case RdbType.HASH_ZIPLIST:
      return yield* fields(packed(reader, ziplistElements));
    case RdbType.HASH_LISTPACK:
      return yield* fields(packed(reader, listpackElements));
    case RdbType.HASH_TTLS:
      return yield* expiringFields(reader);
    case RdbType.HASH_TTLS_PRERELEASE:
      for (let left = reader.length(); left > 0; left--) {
        const expiresAtMs = reader.length();
        yield field(reader.string(), reader.string(), expiresAtMs);
      }
      return;
    case RdbType.HASH_LISTPACK_TTLS_PRERELEASE:
      return yield* fields(packed(reader, listpackElements), true);
    case RdbType.HASH_LISTPACK_TTLS:
      reader.time();
      return yield* fields(packed(reader, listpackElements), true);
    case RdbType.ZSET:
    case RdbType.ZSET_TEXT:
      return yield* scoredMembers(reader, type);
    case RdbType.ZSET_ZIPLIST:
      return yield* packedScores(packed(reader, ziplistElements));
    case RdbType.ZSET_LISTPACK:
      return yield* packedScores(packed(reader, listpackElements));
    case RdbType.STREAM_1:
    case RdbType.STREAM_2:
    case RdbType.STREAM_3:
    case RdbType.STREAM_4:
    case RdbType.STREAM_5:
      return yield* readStream(reader, type);
    case RdbType.MODULE:
      return yield unsupported(skipModuleData(reader));
    case RdbType.ARRAY:
      skipArray(reader);
      return yield unsupported('array');
    case RdbType.HASH_ZIPMAP:
      throw tooOld('a hash in the encoding of Redis 2.4');
    case RdbType.MODULE_PRERELEASE:
      throw tooOld("a module's value from a prerelease of Redis 4.0");
    default:
      throw unknownType(type);
  }
}

function unknownType(type: number): RdbError {
  return damaged(`it has a record of the unknown type ${type}`);
}

function unsupported(type: string): RdbPart {
  return { kind: 'unsupported', reason: `the type ${type} is not supported` };
}

function* strings(reader: RdbReader, count: number): Elements {
  for (let left = count; left > 0; left--) yield reader.string();
}

function* packed(reader: RdbReader, unpack: (blob: Bytes) => Elements): Elements {
  const { oversizedCount } = reader;
  const blob = reader.string();
  if (reader.oversizedCount === oversizedCount) yield* unpack(blob);
}

/** A list node that holds one large item as it is, and one that holds a listpack. */
const [PLAIN_NODE, PACKED_NODE] = [1, 2];

function* listNodes(reader: RdbReader, type: number): Elements {
  for (let left = reader.length(); left > 0; left--) {
    if (type === RdbType.LIST_ZIPLISTS) {
      yield* packed(reader, ziplistElements);
      continue;
    }
    const container = reader.length();
    if (container === PLAIN_NODE) yield reader.string();
    else if (container === PACKED_NODE) yield* packed(reader, listpackElements);
    else throw damaged('a list has an unknown kind of node');
  }
}

function* each(kind: 'item' | 'member', elements: Elements): Parts {
  for (const value of elements) yield { kind, value };
}

function following(elements: Elements): Bytes {
  const { done, value } = elements.next();
  if (done) throw damaged('a field or member has no value');
  return value;
}

function field(name: Bytes, value: Bytes, expiresAtMs: number): RdbPart {
  if (!(expiresAtMs >= 0)) throw damaged('a field has an invalid TTL');
  return { kind: 'field', name, value, expiresAtMs: Math.min(expiresAtMs, FIELD_EXPIRY_MS_MAX) };
}

function* fields(elements: Elements, haveTtls = false): Parts {
  for (const name of elements) {
    yield field(name, following(elements), haveTtls ? Number(following(elements)) : 0);
  }
}

/** Each expiry is stored as its distance from the earliest one, plus 1. */
function* expiringFields(reader: RdbReader): Parts {
  const earliestMs = reader.time();
  for (let left = reader.length(); left > 0; left--) {
    const distance = reader.length();
    yield field(reader.string(), reader.string(), distance && earliestMs + distance - 1);
  }
}

function scored(member: Bytes, score: number | undefined): RdbPart {
  if (score === undefined || Number.isNaN(score)) throw damaged('a score is not a number');
  return { kind: 'scored', member, score };
}

function* packedScores(elements: Elements): Parts {
  for (const member of elements) yield scored(member, parseDouble(following(elements)));
}

/** In the text form, the lengths from 253 on stand for these scores. */
const SPECIAL_SCORES: readonly Bytes[] = ['nan', 'inf', '-inf'];

function* scoredMembers(reader: RdbReader, type: number): Parts {
  for (let left = reader.length(); left > 0; left--) {
    const member = reader.string();
    if (type === RdbType.ZSET) yield scored(member, doubleOfBytes(reader.bytes(8)));
    else {
      const length = reader.byte();
      yield scored(member, parseDouble(SPECIAL_SCORES[length - 253] ?? reader.bytes(length)));
    }
  }
}

const MODULE_NAME_ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** Skips what a module has saved, a series of tagged values. Returns the name of its data type. */
export function skipModuleData(reader: RdbReader): string {
  // The ID has nine characters of 6 bits each, followed by a version of 10 bits.
  const id = reader.bigLength();
  let name = '';
  for (let shift = 58n; shift >= 10n; shift -= 6n) {
    name += MODULE_NAME_ALPHABET[Number((id >> shift) & 63n)];
  }
  skipModuleValues(reader);
  return name;
}

export function skipModuleValues(reader: RdbReader): void {
  for (let tag = reader.length(); tag !== 0; tag = reader.length()) {
    if (tag <= 2) reader.length();
    else if (tag <= 4) reader.bytes(tag === 3 ? 4 : 8);
    else if (tag === 5) reader.string();
    else throw damaged("a module's data is invalid");
  }
}

/** An array has an optional insert position, then an index and a tagged value per element. */
function skipArray(reader: RdbReader): void {
  const count = reader.length();
  if (reader.length() !== 0) reader.length();
  for (let left = count; left > 0; left--) {
    reader.length();
    const tag = reader.length();
    if (tag === 1 || tag === 2) reader.bytes(8);
    else if (tag <= 3) reader.string();
    else throw damaged('an array is invalid');
  }
}
