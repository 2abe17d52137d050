/** Encodes the records of an RDB file from the items of a backup, a part of a key at a time. */
import type { Bytes } from '@cashe/codec';
import { parseDouble } from '../collections/shared/double.js';
import { MIN_ID, parseId, type StreamId } from '../collections/stream/ids.js';
import { bigEndian, bytesOfDouble } from './integers.js';
import { isAmbiguousElement } from './packed.js';
import { RdbType, VALKEY_VERSION_MIN } from './parts.js';
import { rdbLength, rdbString } from './payload.js';
import { Opcode } from './read-file.js';
import { LENGTH_32 } from './reader.js';
import { FIELD_TTLS_VERSION, redisField, valkeyField } from './write-hash.js';
import { type SavedGroup, streamEndOf, streamNodesOf, timeOf } from './write-stream.js';
import { BASIC_VERSION, STREAM_VERSION } from './write-value.js';

/** The arguments after the key with which SET, HSET, SADD, ZADD, RPUSH or XADD writes an item. */
type Item = readonly Bytes[];

const byte = (value: number): Bytes => String.fromCharCode(value);
const TYPES: ReadonlyMap<string, number> = new Map([
  ['string', RdbType.STRING],
  ['list', RdbType.LIST],
  ['set', RdbType.SET],
  ['hash', RdbType.HASH],
  ['hash-ttls', RdbType.HASH],
  ['zset', RdbType.ZSET],
  ['stream', RdbType.STREAM_2],
]);
const TYPES_BY_TARGET: ReadonlyMap<string, number> = new Map([
  ['stream redis-5', RdbType.STREAM_1],
  ['hash-ttls redis-7.4', RdbType.HASH_TTLS],
  ['hash-ttls valkey-9', RdbType.VALKEY_HASH_TTLS],
]);

/** The last record, before the checksum. */
export const RDB_END: Bytes = byte(Opcode.END);

/** The oldest server that must load a file. */
export type RdbTarget = 'redis-5' | 'redis-7' | 'redis-7.4' | 'valkey-9';

/**
 * Redis 7.0's version holds everything but field TTLs, and every later Redis and Valkey reads it.
 * All headers have the same length.
 */
export function rdbHeader(target: RdbTarget, hasFieldTtls: boolean): Bytes {
  if (hasFieldTtls)
    return target === 'valkey-9' ? `VALKEY0${VALKEY_VERSION_MIN}` : `REDIS00${FIELD_TTLS_VERSION}`;
  return `REDIS${String(target === 'redis-5' ? BASIC_VERSION : STREAM_VERSION).padStart(4, '0')}`;
}

export function rdbDatabase(database: number): Bytes {
  return byte(Opcode.DATABASE) + rdbLength(database);
}

export function rdbLibrary(code: Bytes): Bytes {
  return byte(Opcode.FUNCTION) + rdbString(code);
}

export function isRdbType(type: string): boolean {
  return TYPES.has(type);
}

/** A key is its `head`, its `count`, the results of `encode`, and its `end`. */
export class RdbKeyEncoder {
  readonly head: Bytes;
  readonly hasFieldTtls: boolean;
  /** How many stream entries were left out because they would crash some servers. */
  omitted = 0;
  readonly #type: string;
  readonly #target: RdbTarget;
  readonly #savedAtMs: number;
  readonly #groups = new Map<Bytes, SavedGroup>();
  #count = 0;
  #length = 0;
  #firstId: StreamId | undefined;

  /** The TTLs of the key and its fields count from `savedAtMs`. */
  constructor(
    type: string,
    key: Bytes,
    ttlMs: number | undefined,
    savedAtMs: number,
    target: RdbTarget,
  ) {
    this.#type = type;
    this.#target = target;
    this.#savedAtMs = savedAtMs;
    const expiry = ttlMs === undefined ? '' : byte(Opcode.EXPIRY_MS) + timeOf(savedAtMs + ttlMs);
    const rdbType = TYPES_BY_TARGET.get(`${type} ${target}`) ?? TYPES.get(type)!;
    const origin = rdbType === RdbType.HASH_TTLS ? timeOf(savedAtMs) : '';
    this.hasFieldTtls = type === 'hash-ttls' && rdbType !== RdbType.HASH;
    this.head = expiry + byte(rdbType) + rdbString(key) + origin;
  }

  /** The number of items or nodes so far. Its width is fixed, so it can be overwritten later. */
  get count(): Bytes {
    return this.#type === 'string' ? '' : byte(LENGTH_32) + bigEndian(this.#count, 4);
  }

  encode(items: readonly Item[]): Bytes {
    if (this.#type === 'stream') return this.#encodeEntries(items);
    this.#count += items.length;
    if (this.#type === 'hash-ttls') return items.map((item) => this.#encodeField(item)).join('');
    if (this.#type !== 'zset') return items.flat().map(rdbString).join('');
    return items
      .map(([score = '', member = '']) => rdbString(member) + bytesOfDouble(parseDouble(score)!))
      .join('');
  }

  /** Takes the arguments of CASHE.XRESTORE. The groups are held until the stream's end. */
  addGroups(items: readonly Item[]): void {
    for (const [kind, name = '', first = '', second = '', timeMs, deliveries = ''] of items) {
      const group = this.#groups.get(name);
      if (kind === 'GROUP') {
        const position = { lastId: parseId(first), entriesRead: BigInt(second) };
        this.#groups.set(name, { name, ...position, consumers: [], pending: [] });
      } else if (kind === 'CONSUMER')
        group?.consumers.push({ name: first, seenMs: Number(second) });
      else {
        const delivery = { deliveredMs: Number(timeMs), deliveries: BigInt(deliveries) };
        group?.pending.push({ id: parseId(second), consumer: first, ...delivery });
      }
    }
  }

  /** Takes a stream's last ID, number of entries ever added and greatest deleted ID. */
  end([lastId = '', added = '', maxDeletedId = '']: Item): Bytes {
    if (this.#type !== 'stream') return '';
    const stream = {
      length: this.#length,
      firstId: this.#firstId ?? MIN_ID,
      lastId: parseId(lastId),
      maxDeletedId: parseId(maxDeletedId),
      entriesAdded: BigInt(added),
      groups: [...this.#groups.values()],
    };
    return streamEndOf(stream, this.#target !== 'redis-5');
  }

  #encodeField([name = '', value = '', ttl]: Item): Bytes {
    if (!this.hasFieldTtls) return rdbString(name) + rdbString(value);
    const ttlMs = Number(ttl ?? Infinity);
    if (this.#target === 'valkey-9') return valkeyField(name, value, this.#savedAtMs + ttlMs);
    return redisField(name, value, ttlMs);
  }

  #encodeEntries(items: readonly Item[]): Bytes {
    const entries = items
      .filter((item) => !item.some(isAmbiguousElement))
      .map(([id = '', ...fields]) => ({ id: parseId(id), fields }));
    const nodes = streamNodesOf(entries);
    this.omitted += items.length - entries.length;
    this.#firstId ??= entries[0]?.id;
    this.#length += entries.length;
    this.#count += nodes.length;
    return nodes.join('');
  }
}
