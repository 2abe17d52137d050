import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { globMatches, literalOf } from '../src/glob.js';

const free = () => undefined;
const letter = fc.constantFrom('a', 'b', 'c', '\xff');
const character = fc.oneof({ weight: 4, arbitrary: letter }, fc.constantFrom(...'*?[]\\^-'));
const texts = fc.array(character, { maxLength: 6 }).map((chars) => chars.join(''));

// A token is its source text and the characters that it accepts; a star has no `accepts`.
const plain = letter.map((char) => ({ source: char, accepts: (other) => other === char }));
const escaped = character.map((char) => ({
  source: `\\${char}`,
  accepts: (other) => other === char,
}));
const range = fc.tuple(letter, letter).map(([from, to]) => {
  const [low, high] = [from, to].sort();
  return { source: `${from}-${to}`, accepts: (char) => char >= low && char <= high };
});
const characterClass = fc
  .tuple(fc.boolean(), fc.array(fc.oneof(plain, escaped, range), { maxLength: 3 }))
  .map(([isNegated, members]) => ({
    source: `[${isNegated ? '^' : ''}${sourceOf(members)}]`,
    accepts: (char) => members.some(({ accepts }) => accepts(char)) !== isNegated,
  }));
const star = fc.constant({ source: '*' });
const any = fc.constant({ source: '?', accepts: () => true });

function sourceOf(tokens) {
  return tokens.map(({ source }) => source).join('');
}

function naiveMatch(tokens, text) {
  if (tokens.length === 0) return text === '';
  const [{ accepts }, ...rest] = tokens;
  if (accepts) return text !== '' && accepts(text[0]) && naiveMatch(rest, text.slice(1));
  return naiveMatch(rest, text) || (text !== '' && naiveMatch(tokens, text.slice(1)));
}

describe('glob patterns', () => {
  it('match what a naive matcher does', () => {
    const tokens = fc.array(fc.oneof(star, star, any, plain, escaped, characterClass), {
      maxLength: 6,
    });
    let matches = 0;
    const property = fc.property(tokens, fc.array(texts, { minLength: 4 }), (pattern, candidates) =>
      candidates.every((text) => {
        const expected = naiveMatch(pattern, text);
        if (expected) matches++;
        return globMatches(sourceOf(pattern), text, free) === expected;
      }),
    );
    void fc.assert(property, { seed: 1, numRuns: 1000 });
    expect(matches).toBeGreaterThan(500);
  });

  it('without a wildcard match exactly their literal', () => {
    const property = fc.property(texts, texts, (pattern, text) => {
      const literal = literalOf(pattern);
      if (literal === undefined) return /[*?[]/.test(pattern);
      return (
        globMatches(pattern, literal, free) &&
        globMatches(pattern, text, free) === (text === literal)
      );
    });
    void fc.assert(property, { seed: 1, numRuns: 1000 });
    expect(literalOf('a\\*\\')).toBe('a*\\');
  });

  it('treat an unclosed class as closed at the end', () => {
    expect(['a', 'c', '[ab'].map((text) => globMatches('[ab', text, free))).toEqual([
      true,
      false,
      false,
    ]);
  });

  it('do not backtrack exponentially, and charge for their work', () => {
    let steps = 0;
    const charge = (more) => {
      steps += more;
    };
    expect(globMatches(`${'a*'.repeat(50)}b`, 'a'.repeat(1000), charge)).toBe(false);
    expect(steps).toBeGreaterThan(10);
    expect(steps).toBeLessThan(1000);
  });
});
