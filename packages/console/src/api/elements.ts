/**
 * Changes single elements of a collection. A change depends only on its own element being as it
 * was shown, so it succeeds in a collection that others keep writing to.
 */
import type { Bytes } from '../ui/bytes.js';
import { ApiError } from './client.js';
import type { Element } from './collections.js';
import { bytesOf, type Command, type Database, itemsOf, type Reply } from './execute.js';
import { staleError, writeGuarded } from './guarded.js';
import type { CollectionType, KeyType } from './keys.js';

export interface CollectionKey {
  readonly key: Bytes;
  readonly type: CollectionType;
}

export const elementNouns: Readonly<Record<CollectionType, string>> = {
  hash: 'field',
  list: 'element',
  set: 'member',
  zset: 'member',
  stream: 'entry',
};

/** The command that adds an element. For a list, its name is LPUSH or RPUSH. */
export function addCommand(key: Bytes, type: KeyType, element: Element): Command {
  const { name, value, fields, ttlMs } = element;
  if (typeof ttlMs === 'number') return ['HSETEX', key, 'PX', ttlMs, 'FIELDS', 1, name, value];
  const commands = {
    string: ['SET', key, value],
    hash: ['HSET', key, name, value],
    list: [name, key, value],
    set: ['SADD', key, name],
    zset: ['ZADD', key, value, name],
    stream: ['XADD', key, name, ...fields],
  };
  return commands[type];
}

function removeCommands({ key, type }: CollectionKey, { name }: Element): Command[] {
  if (type !== 'list') {
    return [[{ hash: 'HDEL', set: 'SREM', zset: 'ZREM', stream: 'XDEL' }[type], key, name]];
  }
  // No command removes by index, so the element first gets a unique value.
  const marker = crypto.getRandomValues(new Uint32Array(4)).join('-');
  return [
    ['LSET', key, name, marker],
    ['LREM', key, 1, marker],
  ];
}

function readCommand({ key, type }: CollectionKey, name: Bytes): Command {
  if (type === 'stream') return ['XRANGE', key, name, name];
  return [{ hash: 'HGET', list: 'LINDEX', set: 'SISMEMBER', zset: 'ZSCORE' }[type], key, name];
}

/** `reply` is that of `readCommand`. */
function isAsShown(type: CollectionType, { value, fields }: Element, reply: Reply): boolean {
  if (type === 'set') return reply === 1;
  if (reply === null) return false;
  if (type === 'stream') {
    const found = itemsOf(itemsOf(itemsOf(reply)[0])[1]).map((item) => bytesOf(item));
    return found.length === fields.length && found.every((item, at) => item === fields[at]);
  }
  // A score has several spellings, such as 1e-7 and 1e-07.
  return bytesOf(reply) === value || (type === 'zset' && Number(reply) === Number(value));
}

/** Adds `next`, removes `shown`, or replaces `shown` with `next`. */
export async function changeElement(
  db: Database,
  collection: CollectionKey,
  { shown, next }: { shown: Element | undefined; next: Element | undefined },
): Promise<void> {
  const { key, type } = collection;
  const noun = elementNouns[type];
  const isRenamed = shown?.name !== next?.name;
  const needsFreeName = next && isRenamed && type !== 'list' && type !== 'stream';
  const unused = ['ECHO', ''];
  // Adding to a key that has expired would create it again, without its TTL and its tags.
  const reads = [
    ['EXISTS', key],
    shown ? readCommand(collection, shown.name) : unused,
    needsFreeName ? readCommand(collection, next.name) : unused,
    shown && next?.ttlMs === 'keep' ? ['HPEXPIRETIME', key, 'FIELDS', 1, shown.name] : unused,
  ];
  const writesFor = ([count, current = null, namesake, expiry]: readonly Reply[]): Command[] => {
    if (count === 0) {
      throw new ApiError('NOT_FOUND', 'Nothing was changed, because the key no longer exists.');
    }
    if (shown && !isAsShown(type, shown, current)) throw staleError(noun);
    if (needsFreeName && namesake !== null && namesake !== 0) {
      throw new ApiError('CONFLICT', `Nothing was changed, because this ${noun} exists.`);
    }
    const removal = shown && isRenamed ? removeCommands(collection, shown) : [];
    if (next === undefined) return removal;
    if (shown && type === 'list') return [['LSET', key, shown.name, next.value]];
    const atMs = Number(bytesOf(itemsOf(expiry)[0]));
    const keepingTtl = ['HSETEX', key, 'PXAT', atMs, 'FIELDS', 1, next.name, next.value];
    // Add before removing, because a collection that becomes empty loses its TTL.
    return [atMs > 0 ? keepingTtl : addCommand(key, type, next), ...removal];
  };
  await writeGuarded(db, { key, noun, reads, writesFor });
}
