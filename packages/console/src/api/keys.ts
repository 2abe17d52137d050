/** Reads and writes of whole keys, of any type. */
import type { Bytes } from '../ui/bytes.js';
import { ApiError } from './client.js';
import { bytesOf, type Command, checked, type Database, itemsOf, type Reply } from './execute.js';

export const keyTypes = ['string', 'hash', 'list', 'set', 'zset', 'stream'] as const;
export type KeyType = (typeof keyTypes)[number];
export type CollectionType = Exclude<KeyType, 'string'>;

export interface Description {
  readonly type: KeyType;
  readonly revision: number;
  readonly bytes: number;
  readonly ttlMs: number | undefined;
  readonly tags: readonly Bytes[];
}

export interface KeyState extends Description {
  readonly key: Bytes;
  /** Undefined for a collection, and for a string of more than `WHOLE_BYTES_MAX`. */
  readonly value: Bytes | undefined;
}

/** A larger value, once encoded in base64, would not fit into a request. */
export const WHOLE_BYTES_MAX: number = 1024 * 1024;
const REQUEST_KEY_BYTES_MAX = 512 * 1024;

const MISSING = 'The key does not exist.';
const CHANGED =
  'Nothing was changed, because the key has been modified or deleted since you loaded it. ' +
  'Reload it to see its current state.';

export function isKeyType(text: string): text is KeyType {
  return keyTypes.some((type) => type === text);
}

function descriptionOf(reply: Reply): Description | undefined {
  const [type = '', revision, bytes, ttlMs, ...tags] = itemsOf(reply).map((item) => bytesOf(item));
  if (!isKeyType(type)) return undefined;
  const ttl = Number(ttlMs) < 0 ? undefined : Number(ttlMs);
  return { type, revision: Number(revision), bytes: Number(bytes), ttlMs: ttl, tags };
}

async function describe(
  db: Database,
  key: Bytes,
  signal?: AbortSignal,
): Promise<Description | undefined> {
  return descriptionOf(await db.read(['cashe.describe', key], signal));
}

/** Splits keys into groups that each fit into a request. */
export function inRequests(keys: readonly Bytes[]): Bytes[][] {
  const groups: Bytes[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const key of keys) {
    if (bytes > REQUEST_KEY_BYTES_MAX) {
      groups.push([]);
      bytes = 0;
    }
    groups.at(-1)!.push(key);
    bytes += key.length + 64;
  }
  return groups;
}

/** A key that does not exist maps to undefined. This does not count as a use of the keys. */
export async function describeAll(
  db: Database,
  keys: readonly Bytes[],
  signal: AbortSignal,
): Promise<Map<Bytes, Description | undefined>> {
  const groups = inRequests(keys).map((group) => db.read(['cashe.mdescribe', ...group], signal));
  const described = (await Promise.all(groups)).flatMap((all) => itemsOf(all).map(descriptionOf));
  return new Map(keys.map((key, at) => [key, described[at]]));
}

/**
 * The revision is read before the value. If the key changes in between, an edit therefore fails
 * rather than overwrite a value that was never shown.
 */
export async function readKey(db: Database, key: Bytes, signal: AbortSignal): Promise<KeyState> {
  const described = await describe(db, key, signal);
  if (described === undefined) throw new ApiError('NOT_FOUND', MISSING);
  if (described.type !== 'string' || described.bytes > WHOLE_BYTES_MAX) {
    return { ...described, key, value: undefined };
  }
  const value = await db.read(['GET', key], signal);
  if (value === null) throw new ApiError('NOT_FOUND', MISSING);
  return { ...described, key, value: bytesOf(value) };
}

/** Reads part of a string, and rejects if it is no longer at the revision that is shown. */
export async function readRange(
  db: Database,
  { key, revision }: KeyState,
  { start, length }: { start: number; length: number },
  signal: AbortSignal,
): Promise<Bytes> {
  const commands = [
    ['cashe.describe', key],
    ['GETRANGE', key, start, start + length - 1],
  ];
  const [now = null, part] = itemsOf(await db.transaction(commands, [], { signal, isRead: true }));
  if (descriptionOf(now)?.revision === revision) return bytesOf(part);
  throw new ApiError('CONFLICT', 'The key has changed since you loaded it. Reload it.');
}

/** Runs the commands if the key is at `revision`, or, without one, if it does not exist. */
export async function writeUnlessChanged(
  db: Database,
  { key, revision }: { key: Bytes; revision?: number },
  commands: readonly Command[],
): Promise<void> {
  const watches = itemsOf(await db.read(['WATCH', key]));
  const isUnchanged = (await describe(db, key))?.revision === revision;
  const replies = isUnchanged ? await db.transaction(commands, watches) : null;
  if (replies === null) {
    const exists = 'Nothing was written, because this key already exists.';
    throw new ApiError('CONFLICT', revision === undefined ? exists : CHANGED);
  }
  for (const reply of itemsOf(replies)) checked(reply);
}

/** Undefined removes the TTL. */
export function expiryCommand(key: Bytes, ttlMs: number | undefined): Command {
  return ttlMs === undefined ? ['PERSIST', key] : ['PEXPIRE', key, String(ttlMs)];
}

/** Runs the command whatever the key holds, unless it does not exist. */
export async function writeIfPresent(db: Database, key: Bytes, command: Command): Promise<void> {
  const [exists] = itemsOf(await db.transaction([['EXISTS', key], command], [])).map(checked);
  if (exists === 0) throw new ApiError('NOT_FOUND', MISSING);
}
