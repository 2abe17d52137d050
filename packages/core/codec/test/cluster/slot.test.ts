// The hash, the hash tag rule and these vectors are public protocol: a change breaks every client.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  groupOfKey,
  groupOfSlot,
  hashTag,
  keyGroupCount,
  murmur3,
  SLOT_COUNT,
  slotOfKey,
} from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { holds } from '../support/holds.js';

describe('murmur3', () => {
  // Test vectors published with ports of the MurmurHash3 reference implementation.
  it.each([
    ['', 0, 0],
    ['', 1, 0x514e28b7],
    ['', 0xffffffff, 0x81f16f39],
    ['ffffffff', 0, 0x76293b50],
    ['21436587', 0, 0xf55b516b],
    ['21436587', 0x5082edee, 0x2362f9de],
    ['214365', 0, 0x7e4a8634],
    ['2143', 0, 0xa0f7b07a],
    ['21', 0, 0x72661cf4],
    ['00000000', 0, 0x2362f9de],
    ['000000', 0, 0x85f0b427],
    ['0000', 0, 0x30f4c306],
    ['00', 0, 0x514e28b7],
  ])('of %s with seed %d', (hex, seed, hash) => {
    expect(murmur3(Buffer.from(hex, 'hex'), seed)).toBe(hash);
  });

  it.each([
    ['test', 0, 0xba6bd213],
    ['test', 0x9747b28c, 0x704b81dc],
    ['Hello, world!', 0, 0xc0363e43],
    ['Hello, world!', 0x9747b28c, 0x24884cba],
    ['The quick brown fox jumps over the lazy dog', 0, 0x2e4ff723],
    ['The quick brown fox jumps over the lazy dog', 0x9747b28c, 0x2fa826cd],
  ])('of "%s" with seed %d', (text, seed, hash) => {
    expect(murmur3(Buffer.from(text), seed)).toBe(hash);
  });
});

describe('the test vectors', () => {
  const page = readFileSync(join(__dirname, '../../../../../proto/README.md'), 'utf8');
  const section = page.split(/^#+ /m).find((text) => text.startsWith('Key placement\n')) ?? '';
  const rows = section.split('\n').filter((line) => line.startsWith('| `'));
  const documented = rows.map((row) => row.replaceAll('`', '').slice(2, -2).split(' | '));
  const vectors = [
    ...documented,
    ['a', 'a', '3c2569b2', '434', '1', '3'],
    ['foo', 'foo', 'f6a5c420', '32', '1', '1'],
    ['user:session:0000012345', 'user:session:0000012345', 'd57765de', '478', '1', '3'],
    ['{user1000}.followers', 'user1000', '899d6f93', '915', '2', '6'],
    ['foo{bar}{zap}', 'bar', '450e998d', '397', '1', '3'],
    ['foo}bar{zap}', 'zap', '2e299420', '32', '1', '1'],
    ['foo{bar', 'foo{bar', '616cac69', '105', '1', '1'],
    ['{', '{', 'cdfb52b1', '689', '2', '5'],
    ['}{', '}{', 'a45f0416', '22', '1', '1'],
    ['键', '键', '984b54b2', '178', '1', '2'],
    ['🔑', '🔑', '3310d305', '773', '2', '5'],
    ['a{ключ}', 'ключ', '9a592042', '66', '1', '1'],
  ];

  it('are in proto/README.md', () => {
    expect(documented.length).toBeGreaterThanOrEqual(5);
  });

  it.each(vectors)('hold for %s', (key = '', ...reported) => {
    const tag = hashTag(key);
    const hash = murmur3(Buffer.from(tag), 0).toString(16).padStart(8, '0');
    const numbers = [slotOfKey(key), groupOfKey(key, 3), groupOfKey(key, 7)];
    expect([tag, hash, ...numbers.map(String)]).toEqual(reported);
  });
});

describe('slotOfKey', () => {
  it('hashes the UTF-8 of any key’s hash tag', () => {
    const latin1 = fc.array(fc.nat(0xff)).map((codes) => String.fromCharCode(...codes));
    const key = fc.oneof(
      fc.string({ unit: 'binary' }),
      fc.string({ unit: 'grapheme-ascii' }),
      latin1,
    );
    holds(
      fc.property(key, (text) => {
        expect(slotOfKey(text)).toBe(murmur3(Buffer.from(hashTag(text)), 0) % SLOT_COUNT);
      }),
      { numRuns: 1000 },
    );
  });
});

describe('groups', () => {
  it.each([2, 3, 4, 8, 65, 1025])('%d share the slots evenly and in order', (groupCount) => {
    const groups = Array.from({ length: SLOT_COUNT }, (_, slot) => groupOfSlot(slot, groupCount));
    const sizes = Array.from(
      { length: keyGroupCount(groupCount) },
      (_, at) => groups.filter((found) => found === at + 1).length,
    );
    expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1);
    expect(groups).toEqual([...groups].sort((a, b) => a - b));
    expect([groups[0], groups.at(-1)]).toEqual([1, groupCount - 1]);
  });

  it('own keys by slot', () => {
    expect(groupOfKey('a', 1)).toBe(0);
    expect(groupOfKey('a', 3)).toBe(groupOfSlot(slotOfKey('a'), 3));
    expect(groupOfKey('{t}1', 1024)).toBe(groupOfKey('{t}2', 1024));
  });
});
