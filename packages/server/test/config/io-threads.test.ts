import { expect, it } from '@jest/globals';
import { ioThreadCount } from '../../src/config/io-threads.js';
import { NodeSection } from '../../src/config/sections/node.js';

const GIB = 2 ** 30;

it('sizes auto by the CPUs and the memory, and takes a number as it is', () => {
  const counts = [3, 4, 7, 64].map((cpus) => ioThreadCount('auto', 8 * GIB, cpus));
  expect(counts).toEqual([0, 2, 3, 4]);
  expect(ioThreadCount('auto', GIB / 2, 64)).toBe(1);
  expect(ioThreadCount(6, GIB, 2)).toBe(6);
});

it('accepts a count or auto, and says so otherwise', () => {
  const { schema } = new NodeSection()['node.io_threads'];
  expect(['auto', '2', 0].map((value) => schema.parse(value))).toEqual(['auto', 2, 0]);
  for (const value of ['yes', 65, '-1', 1.5, true]) {
    expect(() => schema.parse(value)).toThrow('must be an integer from 0 to 64 or auto');
  }
});
