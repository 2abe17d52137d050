import { binaryOf, bytesOfBinary, CodecError, valueTypes } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { ElementTree } from '../../src/collections/element-tree.js';
import { checkValue, decodeElements, emptyLayout } from '../../src/collections/layouts.js';
import { LeafMemory } from '../../src/collections/leaf-memory.js';
import {
  collectionTypes,
  damaged,
  hashed,
  joined,
  positionOf,
  randomPair,
  scoreOf,
} from '../support/elements.js';
import { MapModel } from '../support/map-model.js';
import { seeded } from '../support/random.js';

/** Returns the header and the run of a collection. */
function stored(type, pairs, isCompact = true): string {
  const tree = ElementTree.stored(emptyLayout(type, isCompact), new LeafMemory());
  for (const [element, value] of pairs) tree.put(element, value);
  const run = new Uint8Array(tree.root.bytes);
  tree.pack(run, 0);
  return tree.layout.header + binaryOf(run);
}

const valueIn = (text: string) => ({
  bytes: bytesOfBinary(text),
  valueStart: 0,
  valueEnd: text.length,
});

describe.each([false, true])('compact: %s', (isCompact) => {
  it.each([0, 59, 60, 95, 96, 97, 500])('orders elements that share %i bytes', (length) => {
    const layout = emptyLayout('zset', isCompact);
    const suffixes = ['', '\0', '\0\xff', 'a', 'aa', 'ab', '\x80', '\xff', '\xff\0'];
    const elements = suffixes.map((suffix) => '\x80'.repeat(length) + suffix);
    for (const [at, element] of elements.entries()) {
      const entry = layout.encode(element, '');
      const run = new Uint8Array(entry.length);
      entry.writeTo(run, 0);
      const order = elements.map((other) => Math.sign(layout.compare(run, 0, other)));
      expect(order).toEqual(elements.map((_, other) => Math.sign(at - other)));
    }
  });

  it('rejects elements that are repeated or out of order', () => {
    const { header } = emptyLayout('set', isCompact);
    const names = ['1', 'a', 'b'.repeat(70), '22'].map(hashed).sort();
    const runs = names.map((name) => stored('set', [[name, '']], isCompact).slice(header.length));
    for (const [at, first] of runs.entries()) {
      for (const [other, second] of runs.entries()) {
        const check = () => checkValue(2, valueIn(header + first + second));
        if (at < other) check();
        else expect(check).toThrow(/out of order/);
      }
    }
  });
});

it.each(collectionTypes)('returns exactly what was put into a compact %s', (type) => {
  const random = seeded(type.length);
  for (let round = 0; round < 40; round++) {
    const pairs = Array.from({ length: 50 }, () => randomPair(random, type));
    const model = new MapModel();
    for (const pair of pairs) model.put(...pair);
    const value = valueIn(stored(type, pairs));
    checkValue(valueTypes.indexOf(type), value);
    const items = decodeElements(valueTypes.indexOf(type), value);
    expect(JSON.stringify(items)).toBe(JSON.stringify(model.entries.flat()));
  }
});

it.each(collectionTypes)('rejects a damaged compact %s, or reads it in order', (type) => {
  const random = seeded(type.length);
  const number = valueTypes.indexOf(type);
  let rejected = 0;
  for (let round = 0; round < 600; round++) {
    const pairs = Array.from({ length: 4 }, () => randomPair(random, type));
    const value = valueIn(damaged(random, stored(type, pairs)));
    try {
      checkValue(number, value);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      rejected++;
      continue;
    }
    const elements = decodeElements(number, value).filter((_, at) => at % 2 === 0);
    expect(elements.join()).toBe([...new Set(elements)].sort().join());
  }
  expect(rejected).toBeGreaterThan(100);
});

it('returns long ranges of entries that are much larger than their stored form', () => {
  const tree = ElementTree.stored(emptyLayout('stream', true), new LeafMemory());
  const items = Array.from({ length: 2000 }, (_, at) => [
    joined(String(1000 + at), '0'),
    joined(at < 1000 ? 'n' : 'n'.repeat(127), ''),
  ]).flat();
  for (let at = 0; at < items.length; at += 2) tree.put(items[at]!, items[at + 1]!);
  expect(tree.bytes).toBeLessThan(18_000);
  expect(tree.range(0, 2000).join()).toBe(items.join());
});

// Replicas of different releases must compute the same bytes, so these never change.
it.each([
  ['set', hashed('123456789'), '', '2c15cd5b07'],
  ['set', hashed('18446744073709551615'), '', '63ffe54a2a09fa824b04'],
  ['set', hashed('007'), '', '6e03303037'],
  ['set', 'no hash', '', 'f207006e6f2068617368'],
  ['set', hashed('n'.repeat(64)), '', `6e40${'6e'.repeat(64)}`],
  ['hash', hashed('f'), '0', '6f016600'],
  ['hash', hashed(''), 'v', '0a0176'],
  ['zset', hashed('7'), scoreOf(-2), '0c0703'],
  ['zset', hashed('7'), scoreOf(2 ** 47 - 1), '1107feffffffffff'],
  ['zset', `\x80${scoreOf(0.5)}7`, '', '8c07bfe0000000000000'],
  ['list', positionOf(0), '256', '020001'],
  ['list', positionOf(-1000), 'v', '9901e70376'],
  ['stream', joined('300', '2'), joined('a', '5', 'b', 'x'), '05000201610162a405022c010001050b78'],
])('keeps the format of a compact %s: %j %j', (type, element, value, hex) => {
  expect(Buffer.from(stored(type, [[element, value]]), 'latin1').toString('hex')).toBe(
    `8000${hex}`,
  );
});

it('stops sharing field names when their table is full', () => {
  const pairs = Array.from({ length: 9 }, (_, at) => [
    joined(String(at), '0'),
    joined(String(at).repeat(126), ''),
  ]);
  expect(stored('stream', pairs).slice(2, 4)).toBe('\0\x02');
});
