import { groupText, KeyGroups } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { BusyKeys } from '../../src/placement/busy-keys.js';

/** Runs `count` calls at this interval, and returns what is reported. */
function reportsOf(count: number, gapMs: number, keysOf: (at: number) => string, groups = '') {
  const reports: string[] = [];
  const busy = new BusyKeys((patterns) => reports.push(groupText(patterns)));
  const configured = KeyGroups.parse(groups);
  for (let at = 0; at < count; at++) {
    busy.tick(at * gapMs, configured);
    busy.sample(
      keysOf(at)
        .split(' ')
        .map((tag) => ({ tag, database: 0 })),
    );
  }
  return reports;
}

const nameOf = (at: number) => `${at}`.replace(/\d/g, (digit) => 'ghijklmnop'[Number(digit)]!);

it('reports a family in each minute with a hundred calls', () => {
  const order = (at) => (at % 2 ? `stock:${at} cart:${at}` : `cart:${at} stock:${at}`);
  expect(reportsOf(240, 500, order)).toEqual(['cart:* stock:*', 'cart:* stock:*']);
  expect(reportsOf(500, 700, order)).toEqual([]);
  expect(reportsOf(240, 500, order, 'cart:* stock:*')).toEqual([]);
});

it('does not widen a busy family for a rare command', () => {
  expect(reportsOf(150, 1, (at) => (at === 0 ? 'job:1 page:1' : 'job:1 job:2'))).toEqual(['job:*']);
});

it('finds a family beside one that is a hundred times as busy', () => {
  const keysOf = (at) => (at % 101 === 100 ? 'todo doing' : 'job:1 job:2');
  expect(reportsOf(11_000, 1, keysOf)).toEqual(['job:*', 'todo doing']);
});

it('finds a family whose keys have names in place of ids', () => {
  const keysOf = (at) => `${nameOf(at)}:inbox ${nameOf(at)}:sent`;
  expect(reportsOf(200, 1, keysOf)).toEqual(['*:inbox* *:sent*']);
});

it('examines only a sample of a flood', () => {
  expect(reportsOf(1_000, 0.1, (at) => (at < 200 ? '1 2' : 'todo doing'))).toEqual([]);
});
