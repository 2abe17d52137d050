/**
 * Converts a collection's stored elements into command arguments that recreate them, for backups.
 */
import {
  BY_EXPIRY,
  type Bytes,
  type CollectionType,
  decodeExpiry,
  EXPIRING_FIELD,
  EXPIRY_BYTES,
  HASH_CLOCK,
} from '@cashe/codec';
import { formatDouble } from './shared/double.js';
import { nameOf } from './shared/names.js';
import { BY_SCORE, decodeScore } from './sorted-set/sorted-set.js';
import { groupItemOf } from './stream/groups.js';
import { formatId } from './stream/ids.js';
import { AFTER_ENTRIES, METADATA, unpack } from './stream/stream.js';

interface CollectionItems {
  /** The arguments of HSET, SADD, ZADD, RPUSH or XADD for each field, member, item or entry. */
  readonly items: Bytes[][];
  /** A stream's last ID, number of entries ever added and greatest deleted ID; otherwise empty. */
  readonly streamState: Bytes[];
  /** The arguments of CASHE.XRESTORE for each group, consumer and pending entry of a stream. */
  readonly groupItems: Bytes[][];
}

/** `elements` are some consecutive elements of a collection, each followed by its value. */
export function itemsOf(type: CollectionType, elements: readonly Bytes[]): CollectionItems {
  const items: Bytes[][] = [];
  const streamState: Bytes[] = [];
  const groupItems: Bytes[][] = [];
  for (let at = 0; at < elements.length; at += 2) {
    const [element, value] = [elements[at]!, elements[at + 1]!];
    if (type === 'stream' && element === METADATA) {
      const [lastId, maxDeletedId, added] = unpack(value);
      streamState.push(formatId(lastId!), added!, formatId(maxDeletedId!));
    } else if (type === 'stream' && element >= AFTER_ENTRIES) {
      const item = groupItemOf(element, value);
      if (item !== undefined) groupItems.push(item);
    } else if (type !== 'zset' || element < BY_SCORE) items.push(itemOf(type, element, value));
  }
  return { items, streamState, groupItems };
}

/** Returns each live field of a hash with field TTLs: its name, its value and any TTL in ms. */
export function hashItemsOf(elements: readonly Bytes[], hashTimeMs: number): Bytes[][] {
  const items: Bytes[][] = [];
  for (let at = 0; at < elements.length && elements[at]! < BY_EXPIRY; at += 2) {
    const [element, value] = [elements[at]!, elements[at + 1]!];
    if (element >= EXPIRING_FIELD) {
      const ttlMs = decodeExpiry(value, 0) - hashTimeMs;
      if (ttlMs > 0)
        items.push([nameOf(element.slice(1)), value.slice(EXPIRY_BYTES), String(ttlMs)]);
    } else if (element !== HASH_CLOCK) items.push([nameOf(element), value]);
  }
  return items;
}

function itemOf(type: CollectionType, element: Bytes, value: Bytes): Bytes[] {
  switch (type) {
    case 'hash':
      return [nameOf(element), value];
    case 'set':
      return [nameOf(element)];
    case 'zset':
      return [formatDouble(decodeScore(value)), nameOf(element)];
    case 'list':
      return [value];
    case 'stream':
      return [formatId(element), ...unpack(value)];
  }
}
