/**
 * `npm run bench -- --compare`: starts Cashe, Redis and etcd and runs each case on them in turn.
 */
import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { ClusterProcess } from '../cluster/cluster-process.js';
import { describeMachine, machineText } from '../common/machine.js';
import type { LoadResult } from '../load/load.js';
import { LoadProcess } from '../load/load-process.js';
import type { CompareOptions } from './options.js';
import { plotOf } from './plot.js';
import { type CompareCase, type Measured, reportOf } from './report.js';
import { RivalServer } from './rival-server.js';
import { type Rival, rivals, type Subject, subjectsOf } from './subjects.js';

/**
 * Time budget for all measured rounds. A round that is expected to exceed it is skipped, so that a
 * default comparison takes under ten minutes.
 */
const roundsMsMax = 540_000;

type Loads = ReadonlyMap<Subject, LoadProcess>;
type Say = (text: string) => void;

export async function runComparison(options: CompareOptions): Promise<void> {
  const dataDir = options.dataDir ?? tmpdir();
  const machine = describeMachine(dataDir);
  const say: Say = (text) => (options.json ? process.stderr : process.stdout).write(`${text}\n`);
  say(machineText(machine));
  const results = await withServers(options, dataDir, async (endpoints) => {
    const loads = new Map<Subject, LoadProcess>();
    try {
      for (const subject of subjectsOf(options.rivals)) {
        const load = new LoadProcess([]);
        loads.set(subject, load);
        await load.connect(endpoints(subject), subject);
        await load.fill(options.valueBytes);
      }
      return await measureAll(loads, options, say);
    } finally {
      await Promise.all([...loads.values()].map((load) => load.stop()));
    }
  });
  say(`\n${reportOf(results, options.rivals)}`);
  const date = new Date().toISOString().slice(0, 10);
  if (options.plot !== undefined) {
    const subtitle = `${machine.cpu}, ${machine.cores} cores, Node ${machine.node}, ${date}`;
    writeFileSync(options.plot, plotOf(results, subtitle));
  }
  if (options.json) {
    process.stdout.write(`${JSON.stringify({ machine, date, options, results }, undefined, 2)}\n`);
  }
}

/** Starts Cashe and the other servers, runs `work`, and always stops them afterwards. */
async function withServers<T>(
  { rivals: chosen }: CompareOptions,
  parentDir: string,
  work: (endpoints: (subject: Subject) => readonly string[]) => Promise<T>,
): Promise<T> {
  const servers = new Map<Rival, RivalServer>();
  // Cashe is started after Redis and etcd, so that a missing installation is reported immediately.
  let cluster: ClusterProcess | undefined;
  try {
    for (const rival of chosen) servers.set(rival, await RivalServer.start(rival, parentDir));
    cluster = await ClusterProcess.start({ parentDir });
    const { endpoints } = cluster;
    const leader = (await cluster.leader()).clientAddress;
    return await work((subject) => {
      const rival = rivals.find((one) => one === subject);
      if (rival !== undefined) return [servers.get(rival)?.endpoint ?? ''];
      return subject === 'grpc' ? [leader] : endpoints;
    });
  } finally {
    await Promise.all([cluster?.stop('kill'), ...[...servers.values()].map((one) => one.stop())]);
  }
}

async function measureAll(
  loads: Loads,
  { ops, callers, valueBytes, seconds, warmupSeconds, rounds }: CompareOptions,
  say: Say,
): Promise<readonly Measured[]> {
  const cases = ops.flatMap((op) => callers.map((count) => ({ op, callers: count })));
  const results = cases.map((one) => ({ ...one, runs: new Map<Subject, LoadResult[]>() }));
  // Warm up all cases before measuring any, because each new case triggers JIT recompilation.
  for (const one of cases) {
    for (const load of loads.values())
      await load.run({ ...one, valueBytes, seconds: warmupSeconds });
  }
  const startMs = performance.now();
  for (let round = 0; round < rounds; round += 1) {
    const elapsedMs = performance.now() - startMs;
    if (round > 0 && elapsedMs + elapsedMs / round > roundsMsMax) {
      say(`no time for more than ${round} of ${rounds} rounds`);
      break;
    }
    for (const { runs, ...one } of results) {
      // Reverse the order in every other round to cancel out ordering effects.
      const order = round % 2 === 0 ? [...loads] : [...loads].reverse();
      for (const [subject, load] of order) {
        const result = await load.run({ ...one, valueBytes, seconds });
        runs.set(subject, [...(runs.get(subject) ?? []), result]);
      }
    }
    say(`round ${round + 1} of ${rounds} done`);
  }
  return results.map(({ runs, ...one }) => measured(one, runs));
}

function measured(one: CompareCase, runs: ReadonlyMap<Subject, readonly LoadResult[]>): Measured {
  const rates = [...runs].map(([subject, results]) => [
    subject,
    results.map(({ ops, seconds }) => ops / seconds),
  ]);
  return { ...one, rates: Object.fromEntries(rates) };
}
