/** Compares the index with a Map, using hashes that collide far more often than real ones. */
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { Hash64 } from '../../src/digest/hash.js';
import { KeyIndex } from '../../src/engine/key-index.js';
import { Pages } from '../../src/engine/pages.js';
import { NONE, Records } from '../../src/engine/records.js';

const KEYS = 60;
const hash = fc
  .tuple(fc.constantFrom(0, 1, 2, 7, 0xffff), fc.constantFrom(0, 1, 0x7f))
  .map(([home, mark]) => (511 << 23) | (home << 7) | mark);
const hashes = fc.array(hash, { minLength: KEYS, maxLength: KEYS });
const toggled = fc.array(fc.nat(KEYS - 1), { maxLength: 300, size: 'max' });

it('finds exactly the keys it holds, despite collisions', () => {
  const records = new Records();
  const pages = new Pages(records);
  const bytes = Uint8Array.from({ length: KEYS }, (_, key) => key);
  const numbers = Array.from(bytes, (key) => {
    const record = records.create();
    const item = { bytes, keyStart: key, keyEnd: key + 1, valueStart: 0, valueEnd: 0 };
    pages.place(record, item, new Hash64());
    return record;
  });
  const property = fc.property(hashes, toggled, (hashOf, keys) => {
    const index = new KeyIndex(pages);
    const held = new Map<number, number>();
    for (const key of keys) {
      const [own = 0, record = NONE] = [hashOf[key], numbers[key]];
      if (held.delete(key)) index.remove(own, record);
      else {
        index.insert(own, record);
        held.set(key, record);
      }
      const wrong = hashOf.findIndex((one, at) => {
        return index.find(one, bytes, at, at + 1) !== (held.get(at) ?? NONE);
      });
      expect([wrong, index.size]).toEqual([-1, held.size]);
    }
  });
  fc.assert(property, { numRuns: 30 });
});

it('spreads the keys of a table that has more buckets than homes', () => {
  // As many keys as each table has when the index holds 360 million.
  const count = 700_000;
  const hashOf = (record: number) => Math.imul(record, 0x9e3779b1) & 0x7fffff;
  const index = new KeyIndex({ hasKey: (record, _, wanted) => record === wanted } as Pages);
  const isFound = (record: number) =>
    index.find(hashOf(record), new Uint8Array(0), record, 0) === record;
  for (let record = 1; record <= count; record++) index.insert(hashOf(record), record);
  for (let record = 7; record <= count; record += 7) index.remove(hashOf(record), record);
  const seen = new Uint8Array(count + 1);
  let cursor = 0;
  do {
    const found: number[] = [];
    cursor = index.scan(cursor, 1000, found);
    for (const record of found) seen[record]++;
  } while (cursor !== 0);
  expect(seen.findIndex((times, record) => times !== Math.sign(record % 7))).toBe(-1);
  expect([1, 7, 8, count - 1, count].map(isFound)).toEqual([true, false, true, true, false]);
});
