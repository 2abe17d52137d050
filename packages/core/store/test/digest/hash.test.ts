import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { DigestSum, type Hashed } from '../../src/digest/digest-sum.js';
import { Hash64 } from '../../src/digest/hash.js';

const offset = 3;

function hashed(run: (hash: Hash64) => void): readonly number[] {
  const hash = new Hash64();
  hash.start(7);
  run(hash);
  return [hash.high, hash.low];
}

describe('Hash64.copy', () => {
  it.each([0, 1, 4, 15, 16, 63, 1_023, 1_024, 1_025, 1_026, 1_027, 5_000])(
    'hashes %i bytes like Hash64.bytes, and copies only those',
    (length) => {
      const bytes = Uint8Array.from({ length: offset + length + 5 }, (_, at) => (at * 37) % 251);
      const taken = (length + 3) >>> 2;
      const words = new Int32Array(2 + taken + 1).fill(-1);
      const end = offset + length;
      const expected = hashed((hash) => hash.bytes(bytes, offset, end));
      const source = new DataView(bytes.buffer);
      expect(hashed((hash) => hash.copy(source, offset, end, words, 2))).toEqual(expected);
      const copied = new Uint8Array(words.buffer);
      expect(copied.subarray(8, 8 + length)).toEqual(bytes.subarray(offset, end));
      const rest = copied.subarray(8 + length, 8 + 4 * taken);
      expect(rest.every((byte) => byte === 0)).toBe(true);
      expect([words[1], words.at(-1)]).toEqual([-1, -1]);
    },
  );
});

it.each(['k', 'plain:key', 'é', 'a€b', 'x😀'])('hashes the UTF-8 of %s like the string', (key) => {
  const bytes = Buffer.from(`..${key}`);
  const ofText = hashed((hash) => hash.text(key));
  expect(hashed((hash) => hash.key(7, bytes, 2, bytes.length))).toEqual(ofText);
});

it('adds and subtracts digests as 64-bit numbers', () => {
  const term = fc.record({ high: fc.integer(), low: fc.integer() });
  const big = ({ high, low }: Hashed): bigint => (BigInt(high) << 32n) + BigInt(low >>> 0);
  const property = fc.property(term, term, term, (first, second, third) => {
    const sum = new DigestSum();
    sum.add(first);
    sum.add(second);
    sum.subtract(third);
    expect(big(sum)).toBe(BigInt.asIntN(64, big(first) + big(second) - big(third)));
  });
  fc.assert(property);
});
