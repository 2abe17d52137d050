/** `npm run bench -- ungrouped`: what BullMQ and other writes lose if it has no key group. */
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterProcess } from '../cluster/cluster-process.js';
import { ExtraPorts } from '../cluster/extra-ports.js';
import { parseCommand, runCommand, wholeNumber } from '../common/command-line.js';
import { Latencies } from '../common/latencies.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, markdownTable } from '../common/table.js';
import { librariesDir, loadBullMq, runJobs } from '../port/bullmq.js';
import { delaysOf, roundFlags } from '../rounds/options.js';
import { median, ratiosOf } from '../rounds/ratios.js';
import type { Work } from '../rounds/trial.js';
import { repeat, set } from './loads.js';

const usage = `usage: npm run bench -- ungrouped [options]

Measures a BullMQ queue with a key group and one without, on three nodes with two shards: alone,
and beside 10 connections of SET. The cases alternate in rounds, each of which uses the next node.

  --rounds N        default 3, after one that warms up
  --jobs N          per case and round; default 1000
  --concurrency N   of the worker; default 50
  --round-trip-ms N, --sync-ms N   add delays, as in the transactions benchmark
  --bullmq DIR      a project that has BullMQ installed; default test/system/redis-libraries`;

const SETS = set(10);
const SETS_ALONE_MS = 1000;
const cases = ['Jobs', 'Jobs beside `SET`', '`SET` beside jobs', '`SET` alone'];

/** Returns the rate of SET until `work` ends. */
async function setsDuring(endpoint: string, work: Promise<unknown>): Promise<number> {
  const [startMs, until, sets] = [performance.now(), { endMs: Infinity }, new Latencies()];
  const writers = Array.from({ length: SETS.connections }, () =>
    repeat(endpoint, SETS, until, sets),
  );
  const ended = work.finally(() => {
    until.endMs = performance.now();
  });
  await Promise.all([ended, ...writers]);
  return (1000 * sets.count) / (until.endMs - startMs);
}

/** Returns the rate of each case. */
async function measure(endpoint: string, jobs: () => Promise<Work>): Promise<number[]> {
  const rateOf = ({ ops, seconds }: Work): number => ops / seconds;
  const alone = rateOf(await jobs());
  const shared = jobs();
  const sets = await setsDuring(endpoint, shared);
  return [alone, rateOf(await shared), sets, await setsDuring(endpoint, sleep(SETS_ALONE_MS))];
}

async function run(args: readonly string[]): Promise<number> {
  const options = {
    rounds: { type: 'string', default: '3' },
    jobs: { type: 'string', default: '1000' },
    concurrency: { type: 'string', default: '50' },
    bullmq: { type: 'string', default: librariesDir },
    'round-trip-ms': roundFlags['round-trip-ms'],
    'sync-ms': roundFlags['sync-ms'],
    help: { type: 'boolean', default: false },
  } as const;
  const { values } = parseCommand({ args: [...args], options });
  process.stdout.write(`${values.help ? usage : machineText(describeMachine(tmpdir()))}\n`);
  if (values.help) return 0;
  const rounds = wholeNumber('rounds', values.rounds, 1, 99);
  const count = wholeNumber('jobs', values.jobs, 1, 1_000_000);
  const concurrency = wholeNumber('concurrency', values.concurrency, 1, 1000);
  const bullMq = loadBullMq(values.bullmq);
  if (bullMq === undefined) throw new Error(`BullMQ is missing: run npm ci in ${values.bullmq}`);
  const ports = new ExtraPorts('redisaddr');
  const cluster = await ClusterProcess.start({
    args: ['--groups=2', '--eviction=noeviction'],
    ...delaysOf(values).ofCluster(ports),
    config: { cluster: { key_groups: 'bull:together*' }, limits: { call_deadline_ms: 60_000 } },
  });
  const rates = { together: [] as number[][], apart: [] as number[][] };
  try {
    for (let round = 0; round <= rounds; round++) {
      const endpoint = ports.of(cluster.endpoints[round % cluster.endpoints.length] as string);
      for (const [queue, results] of Object.entries(rates)) {
        const jobs = (): Promise<Work> => runJobs(bullMq, endpoint, concurrency, count, queue);
        const measured = await measure(endpoint, jobs);
        if (round > 0) results.push(measured);
      }
    }
  } finally {
    await cluster.stop('kill');
  }
  const rows = cases.map((name, at) => {
    const [together = [], apart = []] = Object.values(rates).map((all) =>
      all.map((one) => one[at] as number),
    );
    const ratio = ratiosOf(apart, together).median.toFixed(2);
    return [name, grouped(median(together)), grouped(median(apart)), ratio];
  });
  const header = ['Per second', 'With the group', 'Without', 'Ratio'];
  process.stdout.write(`${markdownTable([header, ...rows])}\n`);
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('ungrouped', usage, () => run(args));
}
