import { expect, it } from '@jest/globals';
import { checkInvariants } from '../../src/index.js';
import { Driver } from '../support/driver.js';
import { commit, contentsOf, effectFor, numbered } from '../support/effects.js';

const put = (at: number, value = `v${at}`) => effectFor.putElement('h', numbered(at), value);
const ascending = (first: number, count: number) =>
  Array.from({ length: count }, (_, at) => put(first + at));

it.each([
  ['ascending elements', [], ascending(0, 2000)],
  ['elements after existing ones', ascending(0, 10), ascending(10, 600)],
  ['elements among existing ones', ascending(300, 900), ascending(0, 1500)],
  ['a repeated element', [], [...ascending(0, 300), put(299, 'again'), ...ascending(300, 300)]],
  [
    'a huge element',
    [],
    [...ascending(0, 300), put(300, 'x'.repeat(5000)), ...ascending(301, 300)],
  ],
  ['long values', [], ascending(0, 600).map((_, at) => put(at, 'x'.repeat(at)))],
  ['a deletion of most', [], [...ascending(0, 600), effectFor.deleteElements('h', 3, 600)]],
])('applies many edits like single ones: %s', (_name, before, edits) => {
  const [bulk, single] = [[edits], edits.map((edit) => [edit])].map((changes) => {
    const driver = new Driver();
    driver.session = driver.open();
    commit(driver, [effectFor.create('h', 'hash'), effectFor.putElement('h', '', ''), ...before]);
    commit(driver, ...changes);
    checkInvariants(driver.machine);
    return [contentsOf(driver.machine), driver.machine.stats().bytes];
  });
  expect(bulk).toEqual(single);
});
