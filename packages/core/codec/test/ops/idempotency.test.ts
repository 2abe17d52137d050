import fc from 'fast-check';
import {
  bytesOfBinary,
  databaseOfStored,
  decodeIdempotencyToken,
  encodeIdempotencyToken,
  fixedAnchor,
  hashTag,
  IdempotentWrite,
  KeyGroups,
  keyOfStored,
  SLOT_COUNT,
  slotOfBinary,
  storedKeyOf,
} from '../../src/index.js';

const token = { id: 'twelve{byte}', fingerprint: 'request1', step: 1, ttlMs: 9, records: 'all' };
const textOf = (characters: string, length: object) =>
  fc.array(fc.constantFrom(...characters), length).map((list) => list.join(''));

it('decodes arbitrary bytes to nothing, or to a token that encodes to them', () => {
  fc.assert(
    fc.property(textOf('\0\0\0\x01\x02\x08\x10\xff', { minLength: 25, maxLength: 31 }), (bytes) => {
      const decoded = decodeIdempotencyToken(bytes);
      return decoded === undefined || encodeIdempotencyToken(decoded) === bytes;
    }),
  );
});

it('gives a record the slot of its key under any key groups', () => {
  const rules = fc.constantFrom('', 'a*', 'ab', '*b*', 'db=0', 'db=1').map(KeyGroups.parse);
  fc.assert(
    fc.property(rules, textOf('ab{}\xff', { maxLength: 6 }), fc.nat(1), (groups, key, database) => {
      let stored = '';
      const records = { owns: () => false, get: () => undefined, put: (name) => (stored = name) };
      const anchor = storedKeyOf(database, hashTag(key));
      new IdempotentWrite(records, 'alice', { ...token, anchor }).record('');
      const slot = groups.slotOf(key, database);
      expect(groups.slotAt(bytesOfBinary(stored), 0, stored.length)).toBe(slot);
      expect(groups.slotOf(keyOfStored(stored), databaseOfStored(stored))).toBe(slot);
    }),
  );
});

it('has a fixed anchor in every slot', () => {
  const anchors = Array.from({ length: 32_768 }, (_, number) => fixedAnchor(number));
  expect(new Set(anchors.map(keyOfStored).map(slotOfBinary)).size).toBe(SLOT_COUNT);
});
