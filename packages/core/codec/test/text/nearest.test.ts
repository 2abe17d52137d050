import { describe, expect, it } from '@jest/globals';
import { nearest } from '../../src/text/nearest.js';

describe('the nearest candidate', () => {
  it.each([
    ['capcity', ['capacity', 'eviction'], 'capacity'],
    ['Capacity', ['capacity'], 'capacity'],
    ['ge', ['get', 'set'], 'get'],
    ['statsu', ['status', 'set'], 'status'],
    ['gte', ['set', 'get', 'leave'], 'get'],
    ['', ['a'], 'a'],
    ['--tll', ['--tls', '--ttl'], '--ttl'],
    ['del', ['get', 'delete'], 'delete'],
  ])('of %j is found', (word, candidates, expected) => {
    expect(nearest(word, candidates)).toBe(expected);
  });

  it('is undefined when none is close', () => {
    expect(nearest('xyz', ['capacity', 'eviction'])).toBeUndefined();
    expect(nearest('capacity', [])).toBeUndefined();
    expect(nearest('list', ['listen.client', 'listen.raft'])).toBeUndefined();
  });

  it('is not looked for when the word is absurdly long', () => {
    expect(nearest('a'.repeat(100_000), ['a'.repeat(99_999)])).toBeUndefined();
  });
});
