/**
 * The stored form of a hash's field or of a member: a 31-bit hash of the name, then the name. The
 * hash gives each element a number that never changes, which serves as a scan cursor.
 * See docs/internals/formats.md#encodings-of-the-collection-types.
 */
import type { Bytes, CommandArgs } from '@cashe/codec';
import type { CommandContext } from '../../command.js';

const HASH_BYTES = 4;
const HASHED_BYTES_PER_STEP = 128;
const SORTED_BYTES_PER_STEP = 512;
/** All hashes are less than this. */
export const HASH_END: number = 2 ** 31;

/**
 * Returns the name prefixed with its hash, which is FNV-1a without the lowest bit. The hash is part
 * of the stored format and must not change.
 */
export function elementOf(context: CommandContext, name: Bytes): Bytes {
  return prefixOf(hashOfName(context, name)) + name;
}

function hashOfName(context: CommandContext, name: Bytes): number {
  if (name.length > HASHED_BYTES_PER_STEP) context.charge(name.length / HASHED_BYTES_PER_STEP);
  let hash = 0x811c9dc5 | 0;
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  return hash >>> 1;
}

/** From this many arguments on, a write gains from `inStoredOrder`. */
export const BULK_ARGUMENTS_MIN = 4096;
/** A hash and a position below this fit in one double. */
const POSITIONS = 2 ** 22;

/**
 * Returns a bulk write's arguments with its items in the order of their elements, so that the
 * leader and every replica fill one leaf after the other. The items start at `first`, and each has
 * `width` arguments with the name at `nameAt`. Items of the same name keep their order.
 */
export function inStoredOrder(
  context: CommandContext,
  args: CommandArgs,
  first: number,
  width: number,
  nameAt = 0,
): CommandArgs {
  const count = (args.length - first) / width;
  if (args.length < BULK_ARGUMENTS_MIN || count > POSITIONS) return args;
  context.charge(2 * count);
  const keys = new Float64Array(count);
  const startOf = (key: number): number =>
    first + width * (key - POSITIONS * Math.floor(key / POSITIONS));
  const name = (key: number): Bytes => args[startOf(key) + nameAt]!;
  for (let at = 0; at < count; at++) keys[at] = hashOfName(context, name(at)) * POSITIONS + at;
  keys.sort();
  const sorted = args.slice();
  for (let at = 0, to = first; at < count; at++) {
    const key = keys[at]!;
    const next = at + 1 < count ? keys[at + 1]! : Infinity;
    // More than two names rarely share a hash, and a wrong order costs only time.
    if (Math.floor(key / POSITIONS) === Math.floor(next / POSITIONS) && name(next) < name(key)) {
      keys.set([next, key], at);
    }
    const start = startOf(keys[at]!);
    for (let from = start; from < start + width; from++) sorted[to++] = args[from]!;
  }
  return sorted;
}

export function nameOf(element: Bytes): Bytes {
  return element.slice(HASH_BYTES);
}

export function prefixOf(hash: number): Bytes {
  return String.fromCharCode(hash >>> 24, (hash >>> 16) & 255, (hash >>> 8) & 255, hash & 255);
}

export function hashOf(element: Bytes): number {
  let hash = 0;
  for (let at = 0; at < HASH_BYTES; at++) hash = hash * 256 + element.charCodeAt(at);
  return hash;
}

/** A name and its stored value. */
export type Entry = readonly [name: Bytes, value: Bytes];

/** Up to this many elements, replies list a collection sorted instead of in hash order. */
export const SMALL_SIZE_MAX = 512;

/** Converts the alternating elements and values of `Collection.range` into name-value pairs. */
export function entriesOf(items: readonly Bytes[]): Entry[] {
  const entries: Entry[] = [];
  for (let at = 0; at < items.length; at += 2) entries.push([nameOf(items[at]!), items[at + 1]!]);
  return entries;
}

/** Returns the least string that is greater than all strings with the prefix. */
export function afterPrefix(prefix: Bytes): Bytes {
  let last = prefix.length - 1;
  while (prefix.charCodeAt(last) === 0xff) last--;
  return prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1);
}

export function compareBytes(a: Bytes, b: Bytes): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** Counts the cost of sorting `count` items with names of `bytes` in total against the budget. */
export function chargeSort(context: CommandContext, count: number, bytes: number): void {
  context.charge(Math.log2(count + 1) * (count / 4 + bytes / SORTED_BYTES_PER_STEP));
}

/** Sorts the entries by name, in place, if there are few. */
export function sortIfSmall(context: CommandContext, entries: Entry[]): Entry[] {
  if (entries.length > SMALL_SIZE_MAX) return entries;
  chargeSort(
    context,
    entries.length,
    entries.reduce((sum, [name]) => sum + name.length, 0),
  );
  return entries.sort((a, b) => compareBytes(a[0], b[0]));
}
