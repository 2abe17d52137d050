/**
 * Changes single elements of a collection. A change depends only on its own element being as it
 * was shown, so it succeeds in a collection that others keep writing to.
 */
import type { Bytes } from '../ui/bytes.js';
import { ApiError } from './client.js';
import type { Element } from './collections.js';
import { type Command, type Database, itemsOf } from './execute.js';
import type { CollectionType, KeyType } from './keys.js';

export interface CollectionKey {
  readonly key: Bytes;
  readonly type: CollectionType;
}

/** A read, and what it must return: `-` for nil, `+` for anything else, or `=` and a string. */
type Condition = readonly [expected: Bytes, ...read: Command];

/** Only the start of a value is compared, so that a large one still fits into a request. */
const COMPARED_BYTES_MAX = 256 * 1024;

/**
 * ARGV holds groups, each after its length: conditions, and then writes, which start with `!`.
 * Returns the number of the condition that failed, or 0.
 */
const SCRIPT = `local at, number = 1, 0
while at <= #ARGV do
  local last, expected = at + ARGV[at], ARGV[at + 1]
  local reply = redis.pcall(unpack(ARGV, at + 2, last))
  if type(reply) == 'table' and reply.err then return reply end
  at, number = last + 1, number + 1
  local found = (not reply or reply == 0) and '-' or '+'
  local start = type(reply) == 'string' and '=' .. reply:sub(1, ${COMPARED_BYTES_MAX})
  if expected ~= '!' and expected ~= found and expected ~= start then
    return number
  end
end
return 0`;

const lookups = { hash: 'HEXISTS', set: 'SISMEMBER', zset: 'ZSCORE' };
const STALE =
  'Nothing was changed, because this element has been modified, moved or removed since you ' +
  'loaded it. Reload the key to see its current state.';

/** The command that adds an element. For a list, its name is LPUSH or RPUSH. */
export function addCommand(key: Bytes, type: KeyType, element: Element): Command {
  const { name, value, fields, ttlMs } = element;
  if (ttlMs !== undefined) {
    const expiry = ttlMs === 'keep' ? ['KEEPTTL'] : ['PX', ttlMs];
    return ['HSETEX', key, ...expiry, 'FIELDS', 1, name, value];
  }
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

function unchanged({ key, type }: CollectionKey, { name, value }: Element): Condition[] {
  const expected = `=${value.slice(0, COMPARED_BYTES_MAX)}`;
  if (type === 'hash') return [[expected, 'HGET', key, name]];
  if (type === 'list') return [[expected, 'LINDEX', key, name]];
  return type === 'stream' ? [] : [['+', lookups[type], key, name]];
}

/** Adds `next`, removes `shown`, or replaces `shown` with `next`. */
export async function changeElement(
  db: Database,
  collection: CollectionKey,
  { shown, next }: { shown: Element | undefined; next: Element | undefined },
): Promise<void> {
  const { key, type } = collection;
  const conditions = shown ? unchanged(collection, shown) : [];
  const staleCount = conditions.length;
  const writes: Command[] = [];
  const isRenamed = shown?.name !== next?.name;
  if (next && isRenamed && type !== 'list' && type !== 'stream') {
    conditions.push(['-', lookups[type], key, next.name]);
  }
  if (shown && isRenamed && next?.ttlMs === 'keep') {
    const [leftMs] = itemsOf(await db.read(['HPTTL', key, 'FIELDS', 1, shown.name])).map(Number);
    const ttlMs = leftMs! > 0 ? leftMs : undefined;
    return changeElement(db, collection, { shown, next: { ...next, ttlMs } });
  }
  // Add before removing, because a collection that becomes empty loses its TTL.
  if (next && shown && type === 'list') writes.push(['LSET', key, shown.name, next.value]);
  else if (next) writes.push(addCommand(key, type, next));
  if (shown && isRenamed) writes.push(...removeCommands(collection, shown));
  if (conditions.length === 0 && writes.length === 1) {
    await db.run(writes[0]!);
    return;
  }
  const groups = [...conditions, ...writes.map((write) => ['!', ...write])];
  const args = groups.flatMap((group) => [group.length, ...group]);
  const failed = Number(await db.run(['EVAL', SCRIPT, 1, key, ...args]));
  if (failed === 0) return;
  const taken = `Nothing was changed, because this ${type === 'hash' ? 'field' : 'member'} exists.`;
  throw new ApiError('CONFLICT', failed <= staleCount ? STALE : taken);
}
