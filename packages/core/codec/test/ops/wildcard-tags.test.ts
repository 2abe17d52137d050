import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { coarsenTags, tagsError, wildcardsOf, wildcardTag } from '../../src/api.js';

const numbered = (prefix: string, length: number): string[] =>
  Array.from({ length }, (_, at) => prefix + at);

describe('wildcard tags', () => {
  it('exist for the empty prefix and for each of the first eight colons', () => {
    expect(wildcardsOf('a:b:c')).toEqual(['<cashe-any>', 'a:<cashe-any>', 'a:b:<cashe-any>']);
    expect(wildcardsOf(':'.repeat(20)).at(-1)).toBe(wildcardTag(':'.repeat(8)));
  });

  it.each(['user', 'a:b', ':'.repeat(9)])('reject the prefix %s, which never matches', (prefix) => {
    expect(() => wildcardTag(prefix)).toThrow('must be empty or end with a colon');
  });
});

describe('coarsenTags', () => {
  it('returns tags that every invalidation of an original tag reaches', () => {
    const parts = fc.constantFrom('a', 'b', ':', 'a:', '::::', '<cashe-any>');
    const tag = fc.array(parts, { minLength: 1, maxLength: 6 }).map((all) => all.join(''));
    const tags = fc.array(tag, { maxLength: 40, size: 'max' });
    const reaches = (invalidated: string, held: readonly string[]): boolean =>
      [invalidated, ...wildcardsOf(invalidated)].some((name) => held.includes(name));
    const property = fc.property(tags, tags, fc.integer({ min: 1, max: 30 }), (own, more, max) => {
      const coarse = coarsenTags(own, max);
      expect(coarse.length).toBeLessThanOrEqual(max);
      const missed = [...own, ...more].filter((it) => reaches(it, own) && !reaches(it, coarse));
      expect(missed).toEqual([]);
    });
    void fc.assert(property, { seed: 1, numRuns: 200 });
  });

  it('replaces only the large family, by its longest prefix', () => {
    const small = ['plain', ...numbered('user:', 100), ...numbered('app:db:a:b:c:', 2)];
    const coarse = coarsenTags([...numbered('app:db:row:', 100_000), ...small], 256);
    expect(coarse.sort()).toEqual([...small, wildcardTag('app:db:row:')].sort());
  });

  it.each([1000, 2043])('fits the byte limits with a prefix of %d wide characters', (length) => {
    expect(tagsError(coarsenTags(numbered(`a:${'é'.repeat(length)}:`, 200), 256))).toBeUndefined();
  });
});
