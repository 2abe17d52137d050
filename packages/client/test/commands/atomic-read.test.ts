import { expect, it } from '@jest/globals';
import { mgetAcross } from '../support/driver.js';

/**
 * Reads `a` from shard 1 and `b` from shard 2. A pass has their stamps: the shard, its revision,
 * when the key last changed, and the latest span. The values are the number of the pass.
 */
function read(passes, known = []) {
  let count = 0;
  const run = async ({ commands }, slot) => {
    const pass = count++ >> 1;
    const stamp = passes[pass].split(', ')[slot].split(' ');
    if (stamp[0] === 'none') return null;
    return [stamp, commands[1].slice(1).map(() => pass)];
  };
  return mgetAcross(['a', 'b'], run, known);
}

it('reads once if no transaction is new, or all shards have the same one', async () => {
  expect(await read(['1 9 0 1.1, 2 9 0 1.2'])).toEqual([0, 0]);
  expect(await read(['1 9 5 1.1, 2 9 0 1.2'], [[1, 5]])).toEqual([0, 0]);
  expect(await read(['1 9 9 1.2, 2 9 9 1.2'])).toEqual([0, 0]);
});

it('reads again if a transaction may have come between its parts', async () => {
  expect(await read(['1 9 9 1.2, 2 8 0 1.1', '1 9 9 1.2, 2 9 9 1.2'])).toEqual([1, 1]);
  expect(await read(['1 9 9 , 2 8 0 ', '1 9 9 , 2 8 0 '])).toEqual([1, 1]);
  expect(await read(['1 8 0 1.1, 1 9 0 1.1', '1 9 0 1.1'])).toEqual([1, 1]);
});

const CONFLICTS = ['1 1 1 1.1, 2 1 0 ', '1 2 2 1.2, 2 1 0 '];
const VERSIONS = ['1 9 0 1.3, 2 9 0 1.4', '1 9 0 1.3, 2 9 0 1.4'];

it('uses versions if its keys keep changing, unless slots arrive meanwhile', async () => {
  expect(await read([...CONFLICTS, ...VERSIONS])).toEqual([3, 3]);
  const arrived = '1 9 5 1.3, 2 9 0 1.4';
  expect(await read([...CONFLICTS, arrived, arrived, arrived, arrived])).toEqual([5, 5]);
  expect(await read([...CONFLICTS, VERSIONS[0], arrived, arrived, arrived])).toEqual([5, 5]);
});

it('runs as a transaction if a leader never keeps its versions', async () => {
  expect(await read([...CONFLICTS, ...new Array(28).fill('1 9 0 1.3, none')])).toBe('coordinated');
});

it('does not wait for versions from the meta group, which has none', async () => {
  const conflicts = ['0 1 1 1.1, 2 1 0 ', '0 2 2 1.2, 2 1 0 '];
  expect(await read([...conflicts, ...VERSIONS])).toBe('coordinated');
});
