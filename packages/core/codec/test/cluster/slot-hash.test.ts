import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import {
  binaryOfText,
  bytesOfBinary,
  ChangingGroups,
  databaseOfStored,
  fixedAnchor,
  GroupChange,
  joinKeyGroups,
  KeyGroups,
  keyOfStored,
  noKeyGroups,
  redisSlotOf,
  storedKeyOf,
} from '../../src/index.js';

const redis = noKeyGroups.withHash('redis');
const grouped = joinKeyGroups(redis, KeyGroups.parse('a*'));
const keys = fc.array(fc.constantFrom(...'ab{}é€')).map((letters) => letters.join(''));
const slotsOf = (groups: KeyGroups, stored: string) => [
  groups.slotOf(keyOfStored(stored), databaseOfStored(stored)),
  groups.slotAt(bytesOfBinary(stored), 0, stored.length),
];

it('gives a key a 16th of its Redis slot, in every form and database', () => {
  expect(redis.slotOfText('123456789')).toBe(0x31c);
  fc.assert(
    fc.property(keys, fc.nat(15), (key, database) => {
      const stored = storedKeyOf(database, binaryOfText(key));
      expect(redis.slotOfText(key)).toBe(Math.floor(redisSlotOf(binaryOfText(key)) / 16));
      for (const groups of [redis, grouped]) {
        expect(slotsOf(groups, stored)).toEqual(Array(2).fill(groups.slotOfText(key)));
      }
    }),
  );
});

it('keeps the hash with key groups, and in their layout', () => {
  const change = new GroupChange({
    firstId: 1,
    from: 'a*',
    to: '',
    slots: [512, 1, 1024, 2],
    hash: 'redis',
  });
  for (const { layout } of [grouped, new ChangingGroups(change, 1024)]) {
    const groups = ChangingGroups.ofLayout(layout);
    expect(groups.slotOfText('ab')).toBe(redis.slotOfText('a'));
    expect(groups.slotOfText('b')).toBe(redis.slotOfText('b'));
  }
});

it('leaves idempotency records without a key in their slots', () => {
  expect(slotsOf(redis, fixedAnchor(7))).toEqual(slotsOf(noKeyGroups, fixedAnchor(7)));
});
