import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import {
  ChangingGroups,
  CodecError,
  decodeKeyMoves,
  GroupChange,
  initialSlots,
  isTransitSlot,
  packSlots,
} from '../../src/index.js';

const map = initialSlots(8);
const patterns = fc.constantFrom('a', 'a*', 'ab*', '*b*', '*c*', '*d*', 'db=1');
const groups = fc.array(fc.array(patterns, { minLength: 1, maxLength: 2 }), { maxLength: 3 });
const texts = groups.map((all) => all.map((group) => group.join(' ')).join(', '));
const keys = [...'abcdx'].flatMap((first) => ['', ...'abcdx'].map((second) => first + second));

it('the listed transit slots take every key to its new shard', () => {
  const property = fc.property(texts, texts, fc.nat(1), (from, to, database) => {
    const change = new GroupChange({ firstId: 1, from, to, slots: packSlots(map) });
    const listed = change.transitSlots();
    const after = ChangingGroups.ofLayout(new ChangingGroups(change, change.slotsEnd).layout);
    return keys.every((key) => {
      const newSlot = change.to.slotOf(key, database);
      const slot = change.between(change.from.slotOf(key, database), newSlot);
      const isListed = !isTransitSlot(slot) || listed.includes(slot);
      return isListed && map[after.slotOf(key, database)] === map[newSlot];
    });
  });
  fc.assert(property, { examples: [['*b*, *c*, *d*', '*d*, *c*, *b*', 0]] });
});

it.each([
  ['a*, b*', 'a*', 'a*'],
  ['a*', 'a* c*, b*', 'a*'],
  ['a* b* c*', 'a* c*, b*', 'a* c*'],
  ['a*', 'ab*', ''],
])('while "%s" becomes "%s", clients route by "%s"', (from, to, routed) => {
  const change = new GroupChange({ firstId: 1, from, to, slots: packSlots(map) });
  expect(new ChangingGroups(change, 0).routingText).toBe(routed);
});

it('malformed layouts and states of a change are rejected', () => {
  const numbers = fc.array(fc.nat(1023)).map(String);
  fc.assert(
    fc.property(fc.json(), fc.oneof(numbers, fc.string()), (json, text) => {
      expect(() => decodeKeyMoves(json)).toThrow(CodecError);
      expect(() => ChangingGroups.ofLayout(`a\nb\n${text}`)).toThrow(CodecError);
    }),
  );
});
