import { expect, it } from '@jest/globals';
import { SATURATION_SAMPLE_MS, saturationCheck } from '../../src/telemetry/saturation.js';
import { fakeLogger } from '../support/fake-logger.js';

/** The log after periods in which the main thread was busy for these parts of the time. */
function logAfter(busyParts: number[], { idleCores = 6, cores = 8, ioThreads = 0 } = {}) {
  const log = fakeLogger();
  let [nowMs, busyMs] = [0, 0];
  const check = saturationCheck(log, ioThreads, {
    nowMs: () => nowMs,
    mainBusyMs: () => busyMs,
    machineIdleMs: () => nowMs * idleCores,
    processMs: () => busyMs,
    cores: () => cores,
  });
  for (const part of busyParts) {
    nowMs += SATURATION_SAMPLE_MS;
    busyMs += SATURATION_SAMPLE_MS * part;
    check();
  }
  return log.lines;
}

it('recommends I/O threads to a saturated node, and shards if it has them', () => {
  expect(logAfter([1, 0.95])).toEqual([expect.stringContaining('--io-threads {"idleCores":6')]);
  expect(logAfter([1, 1], { ioThreads: 2 })).toEqual([expect.stringContaining('shards')]);
});

it('warns once an hour', () => {
  expect(logAfter(new Array(300).fill(1))).toHaveLength(2);
});

it('ignores bursts, a busy machine, and cores that the process may not use', () => {
  expect(logAfter([1, 0.5, 1, 0.8])).toEqual([]);
  expect(logAfter([1, 1], { idleCores: 1 })).toEqual([]);
  expect(logAfter([1, 1], { cores: 2 })).toEqual([]);
});
