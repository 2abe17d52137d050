import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { RecordMap } from '../../src/engine/record-map.js';

const record = fc.constantFrom(1, 2, 2 ** 17 - 1, 2 ** 17, 2 ** 24, 2 ** 24 + 1);

it('behaves like a Map across ranges of records', () => {
  const property = fc.property(fc.array(fc.tuple(record, fc.option(fc.nat()))), (edits) => {
    const [map, model] = [new RecordMap<number>(), new Map<number, number>()];
    for (const [key, value] of edits) {
      for (const each of [map, model]) value === null ? each.delete(key) : each.set(key, value);
      expect([map.size, map.get(key)]).toEqual([model.size, model.get(key)]);
    }
    for (const [key, value] of model) expect(map.get(key)).toBe(value);
  });
  fc.assert(property, { numRuns: 50 });
});
