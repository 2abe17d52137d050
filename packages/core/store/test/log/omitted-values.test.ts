import { Code, expandReplies, MixedResultShortener, type OmittedValue } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { decodeOutcomes, encodeOutcomes } from '../../src/log/round.js';

function throughLog(result: string, omitted: readonly OmittedValue[]): readonly OmittedValue[] {
  const { bytes } = encodeOutcomes([{ code: Code.OK, group: 0, result, changes: [], omitted }]);
  return decodeOutcomes(bytes, 1)[0]!.omitted ?? [];
}

describe('a logged result', () => {
  it('omits each stored value that it contains whole, once per batch', () => {
    const [a, b] = ['a'.repeat(600), '\xff\r\n'.repeat(200)];
    const stored = new Map(Object.entries({ a, b }));
    const results = [`<${a.slice(1)}>`, `<${a},${b}>`, 'small', `<${b}appended>`];
    const shortener = new MixedResultShortener();
    const keys: string[][] = [];
    const restored = results.map((result) => {
      const { logged, omitted, sent } = shortener.shorten(result, [...stored]);
      keys.push(omitted.map(({ key }) => key));
      const whole = throughLog(logged, omitted).reduceRight(
        (text, { key, offset }) => text.slice(0, offset) + stored.get(key) + text.slice(offset),
        logged,
      );
      expect(whole).toBe(sent);
      return whole;
    });
    expect(keys).toEqual([[], ['a', 'b'], [], []]);
    expect(expandReplies(restored, [])).toEqual(results);
  });

  it.each([[[4]], [[2, 1]]])('is malformed with values at the offsets %j', (offsets) => {
    const omitted = offsets.map((offset) => ({ key: 'k', offset }));
    expect(() => throughLog('abc', omitted)).toThrow('out of order, or beyond its end');
  });
});
