/**
 * The mathematics of HyperLogLog. The hash and the number of registers are part of the stored
 * format, which is Redis's.
 */
import type { Bytes } from '@cashe/codec';

const INDEX_BITS = 14;
export const REGISTER_COUNT: number = 2 ** INDEX_BITS;
/** The bits of a hash that remain after the index. */
const RANK_BITS = 64 - INDEX_BITS;

const MULTIPLIER = 0xc6a4a7935bd1e995n;
const SEED = 0xadc83b19n;

function multiplied(value: bigint): bigint {
  return BigInt.asUintN(64, value * MULTIPLIER);
}

/** Reads up to 8 bytes, little-endian. */
function wordAt(text: Bytes, start: number): bigint {
  const half = (from: number): number => {
    let value = 0;
    for (let at = Math.min(from + 4, text.length) - 1; at >= from; at--) {
      value = value * 256 + text.charCodeAt(at);
    }
    return value;
  };
  return (BigInt(half(start + 4)) << 32n) | BigInt(half(start));
}

/** MurmurHash64A. */
function hashOf(text: Bytes): bigint {
  let hash = SEED ^ multiplied(BigInt(text.length));
  let at = 0;
  for (; at + 8 <= text.length; at += 8) {
    const word = multiplied(wordAt(text, at));
    hash = multiplied(hash ^ multiplied(word ^ (word >> 47n)));
  }
  if (at < text.length) hash = multiplied(hash ^ wordAt(text, at));
  hash = multiplied(hash ^ (hash >> 47n));
  return hash ^ (hash >> 47n);
}

/** Returns an element's register, and its rank: the position of the lowest set bit of the rest. */
export function observe(element: Bytes): { readonly index: number; readonly rank: number } {
  const hash = hashOf(element);
  let rest = Number(hash >> BigInt(INDEX_BITS));
  let rank = 1;
  for (; rank <= RANK_BITS && rest % 2 === 0; rest /= 2) rank++;
  return { index: Number(BigInt.asUintN(INDEX_BITS, hash)), rank };
}

/**
 * Estimates the number of distinct elements, as in Otmar Ertl, "New cardinality estimation
 * algorithms for HyperLogLog sketches".
 */
export function estimate(registers: Uint8Array): number {
  const histogram = new Uint32Array(64);
  for (let at = 0; at < REGISTER_COUNT; at++) histogram[registers[at]!]!++;
  let sum = REGISTER_COUNT * tau(1 - histogram[RANK_BITS + 1]! / REGISTER_COUNT);
  for (let rank = RANK_BITS; rank >= 1; rank--) sum = (sum + histogram[rank]!) / 2;
  sum += REGISTER_COUNT * sigma(histogram[0]! / REGISTER_COUNT);
  return Math.round((REGISTER_COUNT * REGISTER_COUNT) / (2 * Math.LN2) / sum);
}

/** The correction for empty registers. */
function sigma(share: number): number {
  if (share === 1) return Number.POSITIVE_INFINITY;
  let sum = share;
  for (let power = share, weight = 1, previous = -1; sum !== previous; weight *= 2) {
    previous = sum;
    power *= power;
    sum += power * weight;
  }
  return sum;
}

/** The correction for saturated registers. */
function tau(share: number): number {
  if (share === 0 || share === 1) return 0;
  let sum = 1 - share;
  for (let root = share, weight = 0.5, previous = -1; sum !== previous; weight /= 2) {
    previous = sum;
    root = Math.sqrt(root);
    sum -= (1 - root) ** 2 * weight;
  }
  return sum / 3;
}
