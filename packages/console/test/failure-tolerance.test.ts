import { expect, it } from '@jest/globals';
import { toleranceOf } from '../src/overview/failure-tolerance.js';
import { overviewOf } from './overview-of.js';

it.each([
  ['a', ['A'], 0, undefined],
  ['a b c', ['ABC'], 1, 0],
  ['a b- c', ['ABC'], 0, 0],
  ['a b c d', ['ABCd'], 1, 1],
  ['a b c d-', ['ABCd'], 1, 0],
  ['a b c d e', ['ABCDE'], 2, 1],
  ['a b c d e', ['ABCDE', 'CDE'], 1, 1],
  ['a b c', ['abc'], undefined, undefined],
])('%s with the groups %j survive %p failures, and %p without a', (nodes, groups, now, after) => {
  const overview = overviewOf(nodes, groups);
  expect([toleranceOf(overview)?.failures, toleranceOf(overview, 'a')?.failures]).toEqual([
    now,
    after,
  ]);
});
