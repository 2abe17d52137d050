/** What a miss adds to its query, compared with the latency of a remote hit. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Latencies } from '../common/latencies.js';
import { grouped } from '../common/table.js';
import { type Instance, type Row, rowOf } from './workload.js';

const QUERY_MS = 3;
/** In this time, a store in the background usually ends. */
const PAUSE_MS = 10;

const header = [
  'Case',
  'Samples',
  'Remote hit, ms',
  'A miss adds, ms',
  'p90, ms',
  'To a hit',
  'Right after a miss, ms',
  'To a hit',
];

export interface MissCase {
  readonly name: string;
  readonly instance: Instance;
  /** A client of the same servers that keeps nothing in memory. */
  readonly remote: Instance;
}

/** Makes one call at a time, with the cases in turn, and returns the table. */
export async function measureMisses(
  cases: readonly MissCase[],
  seconds: number,
): Promise<string[][]> {
  const runs = cases.map((one) => {
    return { ...one, hits: new Latencies(), misses: new Latencies(), next: new Latencies() };
  });
  const endMs = performance.now() + seconds * 1_000 * cases.length;
  for (const { remote } of runs) await addedMs(remote, 'hit');
  while (performance.now() < endMs) {
    for (const { hits, instance, misses, next, remote } of runs) {
      await sleep(PAUSE_MS);
      hits.note(await addedMs(remote, 'hit'));
      await sleep(PAUSE_MS);
      misses.note(await addedMs(instance, crypto.randomUUID()));
      next.note(await addedMs(instance, crypto.randomUUID()));
    }
  }
  const rows = runs.map(({ hits, misses, name, next }) => {
    const hitMs = hits.percentileMs(50);
    const [missMs, nextMs] = [misses.percentileMs(50), next.percentileMs(50)];
    const cells = [hitMs, missMs, misses.percentileMs(90), missMs / hitMs, nextMs, nextMs / hitMs];
    return [name, grouped(misses.count), ...cells.map((cell) => cell.toFixed(2))];
  });
  return [header, ...rows];
}

/** Returns the time of a read without that of its query. */
async function addedMs(instance: Instance, key: string): Promise<number> {
  let queryMs = 0;
  const query = async (): Promise<Row> => {
    const beganMs = performance.now();
    const row = await sleep(QUERY_MS, rowOf(0));
    queryMs = performance.now() - beganMs;
    return row;
  };
  const handle = async (): Promise<void> => void (await instance.read(key, query));
  const startMs = performance.now();
  await (instance.wrap?.(handle) ?? handle());
  return performance.now() - startMs - queryMs;
}
