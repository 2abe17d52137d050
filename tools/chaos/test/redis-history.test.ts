import { describe, expect, it } from '@jest/globals';
import { type RedisCall, RedisHistory } from '../src/check/redis-history.js';

type Step = readonly [RedisCall, Parameters<ReturnType<RedisHistory['begin']>>[0]];

const key = 'k';
const ok = { outcome: 'ok' } as const;
const increment = (count: number): Step => [
  { kind: 'increment', key },
  { ...ok, count },
];
const read = (count: number): Step => [
  { kind: 'count', key },
  { ...ok, count },
];
const push = (element: string): Step => [{ kind: 'push', key, element }, ok];
const pop = (...popped: string[]): Step => [
  { kind: 'pop', key },
  { ...ok, popped },
];
const unknown = ([call]: Step): Step => [call, { outcome: 'unknown' }];
const rejected = ([call]: Step): Step => [call, { outcome: 'notCommitted' }];

function violationsOf(steps: readonly Step[]): string[] {
  const history = new RedisHistory();
  for (const [call, result] of steps) history.begin(call)(result);
  return history.violations();
}

describe('the history of counters and queues', () => {
  it.each<[string, Step[]]>([
    ['an unknown increment that is late', [unknown(increment(0)), increment(1), read(2)]],
    ['an element that an unknown pop took', [push('a'), push('b'), unknown(pop()), pop('b')]],
    ['an unknown push that is late', [unknown(push('a')), push('b'), pop('b', 'a')]],
  ])('accepts %s', (_, steps) => {
    expect(violationsOf(steps)).toEqual([]);
  });

  it.each<[string, Step[], string]>([
    ['a repeated increment', [increment(1), increment(3)], 'returned 3, expected 2 to 2'],
    ['a stale read', [increment(1), increment(2), read(1)], 'returned 1, expected 2 to 2'],
    ['a rejected increment that counts', [rejected(increment(0)), read(1)], 'expected 0 to 0'],
    ['a repeated push', [push('a'), pop('a'), pop('a')], 'a was popped twice'],
    ['a rejected push that arrives', [rejected(push('a')), pop('a')], 'but not pushed'],
    ['a pop out of order', [push('a'), push('b'), pop('b'), pop('a')], 'skipped a'],
    ['an empty pop of a full queue', [push('a'), pop(), pop('a')], 'skipped a'],
    ['a lost element', [push('a'), push('b'), pop('b')], 'a lost'],
  ])('reports %s', (_, steps, text) => {
    expect(violationsOf(steps)).toEqual([expect.stringContaining(text)]);
  });

  it('reports concurrent increments that return the same count', () => {
    const history = new RedisHistory();
    const ends = [1, 2].map(() => history.begin({ kind: 'increment', key }));
    for (const end of ends) end({ ...ok, count: 1 });
    expect(history.violations()).toEqual(['k: two increments returned 1']);
  });
});
