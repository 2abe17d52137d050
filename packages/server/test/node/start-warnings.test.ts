// Tests that startup warns once on an end-of-life Node.js version, and never on other versions.
import { expect, it } from '@jest/globals';
import {
  warnAtStart,
  warnOfFewMappings,
  warnOfMissingMemory,
  warnOfSmallHeap,
} from '../../src/node/start-warnings.js';
import { fakeLogger } from '../support/fake-logger.js';

it.each([
  ['20.19.0', 1],
  ['20.20.2', 1],
  ['22.22.2', 0],
  ['23.11.1', 1],
  ['24.0.0', 0],
  ['26.1.0', 0],
])('a start on Node.js %s warns %d times', (version, times) => {
  const log = fakeLogger();
  warnAtStart(log, false, version);
  expect(log.lines.filter((line) => line.startsWith('warn this Node.js version'))).toHaveLength(
    times,
  );
  expect(log.lines).toHaveLength(times);
});

it('warns if collections could fill the heap before they fill the cache', () => {
  const log = fakeLogger();
  warnOfSmallHeap(log, 16 * 2 ** 30, 4 * 2 ** 30);
  expect(log.lines).toEqual([]);
  warnOfSmallHeap(log, 20 * 2 ** 30, 4 * 2 ** 30);
  expect(log.lines).toEqual([expect.stringContaining('the heap limit is too low')]);
});

it('warns if the heap could need more mappings than Linux allows', () => {
  const log = fakeLogger();
  warnOfFewMappings(log, 12 * 2 ** 30, 65_530);
  warnOfFewMappings(log, 64 * 2 ** 30, 1_048_576);
  warnOfFewMappings(log, 64 * 2 ** 30, undefined);
  expect(log.lines).toEqual([]);
  warnOfFewMappings(log, 16 * 2 ** 30, 65_530);
  expect(log.lines).toEqual([expect.stringContaining('vm.max_map_count is too low')]);
});

it('warns if the specified memory is not there', () => {
  const log = fakeLogger();
  for (const specified of [undefined, 1000, 1001]) warnOfMissingMemory(log, specified, 1000);
  expect(log.lines).toEqual([expect.stringContaining('node.memory_bytes')]);
});
