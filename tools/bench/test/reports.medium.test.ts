import { describe, expect, it } from '@jest/globals';
import { parseLeadershipOptions } from '../src/leadership/options.js';
import { runLoad } from '../src/load/load.js';
import { medianRun } from '../src/rounds/ratios.js';
import { Progress } from '../src/trace/progress.js';
import { traceReport } from '../src/trace/report.js';

describe('the report of a replay', () => {
  const model = { requests: 20_000, hits: 5_136, evictions: 14_764 };

  it('shows the cluster and the model, and says when they are equal', () => {
    expect(traceReport(model, model, { seconds: 10, callers: 1 })).toBe(
      [
        '           requests   hits  hit ratio  evictions  requests/s',
        'cashe        20,000  5,136     0.2568     14,764       2,000',
        'exact LRU    20,000  5,136     0.2568     14,764',
        'equal',
      ].join('\n'),
    );
  });

  it('shows the difference when they are not equal', () => {
    const other = { ...model, hits: 5_130, evictions: 14_770 };
    const text = traceReport(other, model, { seconds: 10, callers: 1 });
    expect(text).toMatch(/\ndiffer by 6 hits and 6 evictions$/);
    const parallel = traceReport(other, model, { seconds: 10, callers: 8 });
    expect(parallel).toMatch(/6 evictions \(with 8 callers the order is not that of the file\)$/);
  });
});

describe('progress', () => {
  const written = (isTTY: boolean, times: readonly number[]): string => {
    let text = '';
    let nowMs = 0;
    const progress = new Progress({ isTTY, write: (more) => (text += more) }, () => nowMs);
    for (const time of times) {
      nowMs = time;
      progress.update(() => `at ${time}`);
    }
    progress.end();
    return text;
  };

  it('rewrites one line on a terminal and erases it at the end', () => {
    expect(written(true, [100, 250, 300, 500])).toBe('\r\x1b[Kat 250\r\x1b[Kat 500\r\x1b[K');
  });

  it('writes occasional whole lines when not on a terminal', () => {
    expect(written(false, [5_000, 10_000, 15_000, 20_000])).toBe('at 10000\nat 20000\n');
  });
});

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
