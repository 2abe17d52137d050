/**
 * Elements as the commands encode them
 * (docs/internals/formats.md#encodings-of-the-collection-types).
 */
import { type Bytes, binaryOf, type CollectionType } from '@cashe/codec';
import type { seeded } from './random.js';

type Random = ReturnType<typeof seeded>;
type Pair = [element: Bytes, value: Bytes];

export const collectionTypes = ['hash', 'set', 'zset', 'list', 'stream'] as const;

export function hashed(name: Bytes): Bytes {
  let hash = 0x811c9dc5;
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  const prefix = Buffer.alloc(4);
  prefix.writeUInt32BE(hash >>> 1);
  return binaryOf(prefix) + name;
}

export function scoreOf(score: number): Bytes {
  const bytes = Buffer.alloc(8);
  bytes.writeDoubleBE(score);
  const isNegative = bytes[0]! >= 0x80;
  return binaryOf(bytes.map((byte, at) => byte ^ (isNegative ? 0xff : at === 0 ? 0x80 : 0)));
}

export function positionOf(integer: number): Bytes {
  const magnitude = integer < 0 ? -integer - 1 : integer;
  const hex = magnitude.toString(16);
  const digits = Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex');
  const bytes = magnitude < 120 ? [0x80 + magnitude] : [0xf7 + digits.length, ...digits];
  return binaryOf(Uint8Array.from(bytes, (byte) => (integer < 0 ? ~byte : byte)));
}

/** Puts each string after its length. This also makes a stream ID of two decimal strings. */
export function joined(...strings: readonly Bytes[]): Bytes {
  const varint = (length: number): Bytes =>
    length < 0x80
      ? String.fromCharCode(length)
      : String.fromCharCode(0x80 | (length & 0x7f)) + varint(length >>> 7);
  return strings.map((text) => varint(text.length) + text).join('');
}

/** An integer of up to `bits` bits, often next to a power of two. */
function integer(random: Random, bits: number): number {
  const power = 2 ** random(bits);
  return random(2) === 0 ? Math.max(0, power - 2 + random(4)) : Math.floor(power * 1.37);
}

function text(random: Random): Bytes {
  const choice = random(20);
  if (choice < 5) return String(integer(random, 53));
  if (choice < 10) return Array.from({ length: random(23) }, () => '0912'[random(4)]).join('');
  const length = [random(9), 62 + random(5), 115 + random(16), random(random(9) ? 600 : 9000)];
  return `-1\xff${random(99)}`.repeat(3000).slice(random(3), length[Math.max(0, choice - 16)]);
}

function usualPair(random: Random, type: CollectionType): Pair {
  const sign = random(2) === 0 ? 1 : -1;
  if (type === 'list') return [positionOf(sign * integer(random, 53)), text(random)];
  if (type === 'stream') {
    const names = [['a'], ['name', ''], ['a', 'b', 'c'], [text(random)]][random(4)]!;
    const id = joined(String(integer(random, 53)), String(integer(random, 24)));
    return [id, joined(...names.flatMap((name) => [name, text(random)]))];
  }
  if (type !== 'zset') return [hashed(text(random)), type === 'set' ? '' : text(random)];
  const score = scoreOf(
    sign * [integer(random, 53), 0, 0.5, Infinity][Math.max(0, random(9) - 5)]!,
  );
  return random(2) === 0 ? [hashed(text(random)), score] : [`\x80${score}${text(random)}`, ''];
}

/** Changes, inserts or removes a byte, or cuts the string short. */
export function damaged(random: Random, bytes: Bytes): Bytes {
  const at = random(Math.min(random(2) === 0 ? 4 : 1000, bytes.length) + 1);
  const byte = String.fromCharCode([0, 0x30, 0x80, 0xff, random(256)][random(5)]!);
  return bytes.slice(0, at) + [byte, ''][random(2)] + bytes.slice(at + [0, 1, 1e6][random(3)]!);
}

/** Returns an element and its value. Most are as the type has them, and the others nearly so. */
export function randomPair(random: Random, type: CollectionType): Pair {
  const pair = usualPair(random, type);
  const part = random(8);
  if (part < 2) pair[part] = damaged(random, pair[part]!);
  return pair;
}
