/**
 * Maps keys to hash slots and groups. This is public protocol and must be identical in every client
 * and node: slot = MurmurHash3 x86_32(UTF-8 of hashTag(key), seed 0) mod 1024, unless the key
 * is in a key group or the cluster uses the hash of Redis (key-groups.ts).
 */
import { utf8Bytes, writeUtf8 } from '../wire/utf8.js';

export const SLOT_COUNT = 1024;
/** Masking is faster than `%`, which V8 computes in floating point for hashes above 31 bits. */
const SLOT_MASK = SLOT_COUNT - 1;

/** `{` and `}`. */
const OPEN = 0x7b;
const CLOSE = 0x7d;

const C1 = 0xcc9e2d51;
const C2 = 0x1b873593;

/** Returns the unsigned MurmurHash3 x86_32 of a byte range. */
export function murmur3(
  bytes: Uint8Array,
  seed: number,
  start: number = 0,
  end: number = bytes.length,
): number {
  const length = end - start;
  const blocksEnd = start + (length & ~3);
  let hash = seed;
  for (let at = start; at < blocksEnd; at += 4) {
    const low = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16);
    hash = mixBlock(hash, low | (bytes[at + 3]! << 24));
  }
  let tail = 0;
  for (let at = end - 1; at >= blocksEnd; at--) tail = (tail << 8) | bytes[at]!;
  return finish(hash, tail, length);
}

/** MurmurHash3 of a string's code units as bytes, seed 0; -1 if one of them exceeds `unitMax`. */
function murmur3Units(text: string, unitMax: 0x7f | 0xff): number {
  const { length } = text;
  const blocksEnd = length & ~3;
  let hash = 0;
  let units = 0;
  for (let at = 0; at < blocksEnd; at += 4) {
    const first = text.charCodeAt(at);
    const second = text.charCodeAt(at + 1);
    const third = text.charCodeAt(at + 2);
    const fourth = text.charCodeAt(at + 3);
    units |= first | second | third | fourth;
    hash = mixBlock(hash, first | (second << 8) | (third << 16) | (fourth << 24));
  }
  let tail = 0;
  for (let at = length - 1; at >= blocksEnd; at--) {
    const unit = text.charCodeAt(at);
    units |= unit;
    tail = (tail << 8) | unit;
  }
  return units <= unitMax ? finish(hash, tail, length) : -1;
}

function mixBlock(hash: number, block: number): number {
  const mixed = hash ^ scramble(block);
  return (Math.imul((mixed << 13) | (mixed >>> 19), 5) + 0xe6546b64) | 0;
}

function scramble(block: number): number {
  const product = Math.imul(block, C1);
  return Math.imul((product << 15) | (product >>> 17), C2);
}

/** An empty tail scrambles to 0, so it needs no special case. */
function finish(hash: number, tail: number, length: number): number {
  let mixed = hash ^ scramble(tail) ^ length;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

/**
 * Returns the part of the key that is hashed. As in Redis Cluster, that is the text between the
 * first `{` and the next `}` if it is not empty, and otherwise the whole key.
 */
export function hashTag(key: string): string {
  const open = key.indexOf('{');
  if (open < 0) return key;
  const close = key.indexOf('}', open + 1);
  return close > open + 1 ? key.slice(open + 1, close) : key;
}

export function slotOfKey(key: string): number {
  return hashText(hashTag(key)) & SLOT_MASK;
}

/** The slot of a command's key outside all key groups, which is the same in every database. */
export function slotOfBinary(key: string): number {
  return hashOfBinary(hashTag(key)) & SLOT_MASK;
}

/** MurmurHash3 of a binary string, with seed 0. */
export function hashOfBinary(text: string): number {
  return murmur3Units(text, 0xff);
}

/**
 * The first byte of an extended key: the stored form of a Redis key that is empty, not UTF-8 or
 * outside database 0. See commands/stored-key.ts.
 */
export const EXTENDED_KEY_MARK = 0xff;

/**
 * The hidden database of idempotency records. Their keys are a prefix of this size and then another
 * stored key, the anchor, whose slot they share. See ops/idempotency.ts.
 */
export const IDEMPOTENCY_DATABASE = 16;
export const IDEMPOTENCY_PREFIX_BYTES = 24;

export function isIdempotencyRecordAt(bytes: Uint8Array, start: number): boolean {
  return bytes[start] === EXTENDED_KEY_MARK && bytes[start + 1] === IDEMPOTENCY_DATABASE;
}

interface GroupedTags {
  slotOfTagAt(bytes: Uint8Array, start: number, end: number): number | undefined;
}

/**
 * Like `slotOfKey`, for a key inside a buffer. If the key is stored with a prefix (0xff and its
 * database), the prefix is not hashed.
 */
export function slotOfKeyAt(
  bytes: Uint8Array,
  start: number,
  keyEnd: number,
  groups?: GroupedTags,
): number {
  if (isIdempotencyRecordAt(bytes, start)) {
    return slotOfKeyAt(bytes, start + IDEMPOTENCY_PREFIX_BYTES, keyEnd, groups);
  }
  const keyStart = bytes[start] === EXTENDED_KEY_MARK ? start + 2 : start;
  let open = keyStart;
  while (open < keyEnd && bytes[open] !== OPEN) open++;
  let close = open + 1;
  while (close < keyEnd && bytes[close] !== CLOSE) close++;
  const hasTag = close < keyEnd && close > open + 1;
  const first = hasTag ? open + 1 : keyStart;
  const end = hasTag ? close : keyEnd;
  return groups?.slotOfTagAt(bytes, first, end) ?? murmur3(bytes, 0, first, end) & SLOT_MASK;
}

function hashText(text: string): number {
  const hash = murmur3Units(text, 0x7f);
  if (hash >= 0) return hash;
  const bytes = new Uint8Array(utf8Bytes(text));
  writeUtf8(text, bytes, 0);
  return murmur3(bytes, 0);
}

/**
 * Returns the number of shards (groups that hold keys). With several groups, group 0 holds only
 * cluster metadata, so that client load cannot delay it.
 */
export function keyGroupCount(groupCount: number): number {
  return Math.max(1, groupCount - 1);
}

/**
 * Returns the group that owns the slot at bootstrap. Each shard gets a contiguous range of slots,
 * and the ranges' sizes differ by at most one.
 */
export function groupOfSlot(slot: number, groupCount: number): number {
  if (groupCount === 1) return 0;
  return 1 + Math.floor((slot * keyGroupCount(groupCount)) / SLOT_COUNT);
}

export function groupOfKey(key: string, groupCount: number): number {
  return groupCount === 1 ? 0 : groupOfSlot(slotOfKey(key), groupCount);
}
