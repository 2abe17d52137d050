/** Runs `redis-benchmark` and parses its result. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { hostAndPort } from '../clients/redis-client.js';
import type { Work } from '../rounds/trial.js';

interface BenchmarkLoad {
  /** Each `__rand_int__` is replaced by a random number below `range`. */
  readonly command: readonly string[];
  readonly range: number;
  readonly connections: number;
  readonly pipeline: number;
}

const timeoutMs = 180_000;

/** Rejects if the server returns an error, because redis-benchmark then exits with status 1. */
export async function redisBenchmark(
  endpoint: string,
  { command, range, connections, pipeline }: BenchmarkLoad,
  count: number,
): Promise<Work> {
  const { host, port } = hostAndPort(endpoint);
  const ops = Math.ceil(count / pipeline) * pipeline;
  const flags = Object.entries({ h: host, p: port, c: connections, P: pipeline, r: range, n: ops });
  const args = [...flags.flatMap(([name, value]) => [`-${name}`, String(value)]), '--csv'];
  try {
    const run = promisify(execFile)('redis-benchmark', [...args, ...command], {
      timeout: timeoutMs,
    });
    return parseBenchmarkCsv((await run).stdout, ops);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    throw new Error('redis-benchmark is not installed; on Debian: apt-get install -y redis-tools');
  }
}

/** Runs one redis-benchmark per endpoint at the same time. They share the `count` requests. */
export async function redisBenchmarks(
  endpoints: readonly string[],
  load: BenchmarkLoad,
  count: number,
): Promise<Work> {
  const share = Math.ceil(count / endpoints.length);
  return totalOf(await Promise.all(endpoints.map((one) => redisBenchmark(one, load, share))));
}

/** The work of concurrent runs. */
export function totalOf(runs: readonly Work[]): Work {
  return {
    ops: runs.reduce((sum, { ops }) => sum + ops, 0),
    seconds: Math.max(...runs.map(({ seconds }) => seconds)),
  };
}

/** The last columns are the rate, then the mean, minimum, p50, p95, p99 and maximum latency. */
export function parseBenchmarkCsv(output: string, ops: number): Work {
  const cells = output.trimEnd().replaceAll('"', '').split(',');
  const [rate = 0, , , p50Ms = 0, , p99Ms = 0] = cells.slice(-7).map(Number);
  if (!(rate > 0)) throw new Error(`unexpected output of redis-benchmark: ${output}`);
  return { ops, seconds: ops / rate, p50Ms, p99Ms };
}
