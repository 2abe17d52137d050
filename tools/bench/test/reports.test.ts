import { describe, expect, it } from '@jest/globals';
import { parseLeadershipOptions } from '../src/leadership/options.js';
import { runLoad } from '../src/load/load.js';
import { medianRun } from '../src/rounds/ratios.js';

describe('the bench', () => {
  it('shows the run with the median rate', () => {
    const runs = [30, 10, 20].map((opsPerSecond) => ({ opsPerSecond }));
    expect(medianRun(runs)).toBe(runs[2]);
    expect(medianRun(runs.slice(0, 2))).toBe(runs[1]);
    expect(() => medianRun([])).toThrow(RangeError);
  });
});

describe('the load', () => {
  const options = { callers: 3, seconds: 0.02, keys: ['a', 'b'] };

  it('counts responses and measures their latency', async () => {
    let calls = 0;
    let inFlight = 0;
    let inFlightMax = 0;
    const result = await runLoad(options, async () => {
      calls += 1;
      inFlight += 1;
      inFlightMax = Math.max(inFlightMax, inFlight);
      await new Promise((resolve) => setImmediate(resolve));
      inFlight -= 1;
    });
    expect(result.ops).toBe(calls);
    expect(inFlightMax).toBe(3);
    expect(result.seconds).toBeGreaterThanOrEqual(0.02);
    expect(result.p99Ms).toBeGreaterThanOrEqual(result.p50Ms);
    expect(result.maxMs).toBeGreaterThanOrEqual(result.p99Ms);
  });

  it('makes a call for each caller, even if the time is up before it starts', async () => {
    expect((await runLoad({ ...options, seconds: 0 }, async () => undefined)).ops).toBe(3);
  });

  it('fails with the first call that fails', async () => {
    await expect(runLoad(options, () => Promise.reject(new Error('down')))).rejects.toThrow('down');
  });
});

describe('npm run bench -- leadership', () => {
  it('accepts --faults or --minutes, but not both', () => {
    const faults = {
      kind: 'faults',
      faults: ['kill', 'stop', 'term', 'move'],
      rounds: 10,
      busyLoops: 0,
    };
    expect(parseLeadershipOptions([])).toEqual(faults);
    const steady = { kind: 'steady', minutes: 30, busyLoops: 8 };
    expect(parseLeadershipOptions(['--minutes=30', '--busy-loops=8'])).toEqual(steady);
    expect(() => parseLeadershipOptions(['--minutes=3', '--rounds=2'])).toThrow('omit');
    expect(() => parseLeadershipOptions(['--faults=fire'])).toThrow('not fire');
  });
});
