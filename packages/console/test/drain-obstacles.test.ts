import { expect, it } from '@jest/globals';
import { drainObstacles } from '../src/overview/drain-obstacles.js';
import { overviewOf } from './overview-of.js';

it.each([
  ['a b c', ['ABC'], undefined],
  ['a b- c', ['ABC'], undefined],
  ['a b c- d', ['ABCd'], undefined],
  ['a b c d!', ['ABCd'], undefined],
  ['a b c d-', ['AbCD'], undefined],
  ['a b c d! e', ['ABCde', 'ABC'], undefined],
  ['b', ['B'], 'last member'],
  ['a b c-', ['ABC'], 'a majority without b: no response from c'],
  ['a b c-', ['ABC', 'ABC', 'ABC'], 'a majority without b: no response from c'],
  ['a b c d-', ['ABCd'], 'once d responds'],
  ['a b c d!', ['ABCd', 'ABC', 'ACD'], 'once d is uncordoned'],
])('predicts the removal of b from %s with the groups %j', (nodes, groups, cause) => {
  expect(drainObstacles(overviewOf(nodes, groups), 'b')).toEqual(
    cause === undefined ? [] : [expect.stringContaining(cause)],
  );
});

it('says when the data does not fit on the other nodes', () => {
  const groups = ['ABCd', 'ABC', 'BCD', 'ACD', 'ABD'];
  expect(drainObstacles(overviewOf('a b c d', groups, 25), 'b')).toEqual([]);
  expect(drainObstacles(overviewOf('a b c d', groups, 26), 'b')).toEqual([
    expect.stringContaining('does not fit'),
  ]);
});
