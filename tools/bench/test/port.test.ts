import { describe, expect, it } from '@jest/globals';
import { CountedRuns } from '../src/port/counted-runs.js';
import { parseBenchmarkCsv } from '../src/port/redis-benchmark.js';

describe('the Redis port benchmark', () => {
  it('reads the rate and the percentiles from redis-benchmark', () => {
    const output = '"test","rps"\n"SET a,b","2000.00","1.1","0.2","0.9","2.5","4.5","9.0"\n';
    expect(parseBenchmarkCsv(output, 500)).toEqual({
      ops: 500,
      seconds: 0.25,
      p50Ms: 0.9,
      p99Ms: 4.5,
    });
    expect(() => parseBenchmarkCsv('ERR unknown', 1)).toThrow('unexpected output');
  });

  it('fills the warm-up with growing runs, and then sizes each run by the last rate', async () => {
    const counts: number[] = [];
    const runs = new CountedRuns(100, async (ops) => {
      counts.push(ops);
      return { ops, seconds: ops / 1_000 };
    });
    await runs.run(2);
    await runs.run(0.7);
    expect(counts).toEqual([100, 400, 1_500, 700]);
  });
});
