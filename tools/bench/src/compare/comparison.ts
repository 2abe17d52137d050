/**
 * `npm run bench -- --compare`: starts Cashe, Redis and etcd and runs each case on them in turn.
 */
import { writeFileSync } from 'node:fs';
import { ClusterProcess } from '../cluster/cluster-process.js';
import { serverOf } from '../common/checkout.js';
import { describeMachine, machineText } from '../common/machine.js';
import { LoadProcess } from '../load/load-process.js';
import { profile } from '../rounds/profile.js';
import { ratesOf } from '../rounds/report.js';
import { runRounds, type Series } from '../rounds/rounds.js';
import type { Trial } from '../rounds/trial.js';
import type { CompareOptions } from './options.js';
import { plotOf } from './plot.js';
import { type CompareCase, caseNameOf, type Measured, reportOf } from './report.js';
import { hasWaitAof, RivalServer, redisVersion } from './rival-server.js';
import { type Rival, type Subject, subjectsOf, subjectTitles } from './subjects.js';

/** One measured client (`subject`), with the servers that it calls and its load generator. */
interface System {
  readonly subject: Subject;
  readonly servers: ClusterProcess | RivalServer;
  readonly load: LoadProcess;
}

type Say = (text: string) => void;

export async function runComparison(options: CompareOptions): Promise<void> {
  const machine = describeMachine(options.dataDir);
  const say: Say = (text) => (options.json ? process.stderr : process.stdout).write(`${text}\n`);
  say(machineText(machine));
  const workloads = workloadsOf(options);
  const subjects = subjectsOf(availableRivals(options, say), options.baseline !== undefined).filter(
    (subject) => workloads.flat().some((one) => takesPart(subject, one)),
  );
  const series: Series[] = [];
  await withSystems(subjects, options, async (systems) => {
    for (const cases of workloads) series.push(...(await measure(systems, cases, options, say)));
  });
  say(`\n${reportOf(series, subjects)}`);
  const date = new Date().toISOString().slice(0, 10);
  const plotted = workloads.flat().filter(({ clients }) => clients === 1);
  if (options.plot !== undefined && plotted.length > 0) {
    const subtitle = `${machine.cpu}, ${machine.cores} cores, Node ${machine.node}, ${date}`;
    const results = plotted.map((one) => measuredOf(one, series, subjects));
    writeFileSync(options.plot, plotOf(results, subtitle));
  }
  if (options.json) {
    process.stdout.write(`${JSON.stringify({ machine, date, options, series }, undefined, 2)}\n`);
  }
}

/**
 * Groups the cases by their number of clients, so that each group connects only as many clients as
 * it uses. Idle connections would distort the measurement.
 */
function workloadsOf({ ops, callers, clients }: CompareOptions): CompareCase[][] {
  const one = ops.flatMap((op) => callers.map((count) => ({ op, clients: 1, callers: count })));
  const many = clients.map((count) => ops.map((op) => ({ op, clients: count, callers: count })));
  return [one, ...many].filter((cases) => cases.length > 0);
}

function takesPart(subject: Subject, { op, clients }: CompareCase): boolean {
  // WAITAOF blocks its connection, so one client cannot have concurrent writes.
  if (subject === 'redis-replicated') return op === 'set' && clients > 1;
  return clients === 1 || subject !== 'redis-pipelined';
}

function availableRivals({ rivals }: CompareOptions, say: Say): readonly Rival[] {
  const version = rivals.some((rival) => rival !== 'etcd') ? redisVersion() : undefined;
  if (version === undefined) return rivals;
  say(`Redis ${version}`);
  if (hasWaitAof(version) || !rivals.includes('redis-replicated')) return rivals;
  say('skipping the replicated Redis: WAITAOF needs redis-server 7.2 or newer on the PATH');
  return rivals.filter((rival) => rival !== 'redis-replicated');
}

/** Starts the servers and load generators to compare, runs `work`, and always stops them. */
async function withSystems(
  subjects: readonly Subject[],
  { dataDir: parentDir, baseline, delays }: CompareOptions,
  work: (systems: readonly System[]) => Promise<void>,
): Promise<void> {
  const started: (ClusterProcess | RivalServer)[] = [];
  const systems: System[] = [];
  const start = async (subject: Exclude<Subject, 'grpc'>): Promise<void> => {
    const build = await serverOf(subject === 'baseline' ? baseline : undefined);
    const servers = await (subject === 'sdk' || subject === 'baseline'
      ? ClusterProcess.start({ ...build, ...delays.ofCluster(), parentDir })
      : RivalServer.start(subject, parentDir, delays));
    started.push(servers);
    const users: Subject[] = subject === 'sdk' ? ['sdk', 'grpc'] : [subject];
    for (const user of users.filter((one) => subjects.includes(one))) {
      systems.push({ subject: user, servers, load: new LoadProcess([]) });
    }
  };
  try {
    // Cashe is started after Redis and etcd, so that a missing installation is reported at once.
    for (const subject of subjects.toReversed()) if (subject !== 'grpc') await start(subject);
    await work(subjects.flatMap((subject) => systems.filter((one) => one.subject === subject)));
  } finally {
    await Promise.all(systems.map(({ load }) => load.stop()));
    await Promise.all(started.map((servers) => servers.stop('kill')));
  }
}

async function connect(
  { subject, servers, load }: System,
  clients: number,
  baseline: string | undefined,
): Promise<void> {
  const kind = subject === 'baseline' ? 'sdk' : subject;
  const options = { clients, checkout: subject === 'baseline' ? baseline : undefined };
  if (servers instanceof RivalServer) return load.connect([servers.endpoint], kind, options);
  const endpoints = kind === 'grpc' ? [(await servers.leader()).clientAddress] : servers.endpoints;
  return load.connect(endpoints, kind, options);
}

/** Measures cases that have the same number of clients. */
async function measure(
  systems: readonly System[],
  cases: readonly CompareCase[],
  options: CompareOptions,
  say: Say,
): Promise<Series[]> {
  const { valueBytes, baseline, profileDir } = options;
  const clients = cases[0]?.clients ?? 1;
  for (const system of systems) {
    if (!cases.some((one) => takesPart(system.subject, one))) continue;
    await connect(system, clients, baseline);
    // Skip the replicated Redis: it runs only sets, which need no existing keys, and filling it
    // would wait for WAITAOF key by key.
    if (system.subject !== 'redis-replicated') await system.load.fill(valueBytes);
  }
  const trials = cases.flatMap((one) =>
    systems
      .filter(({ subject }) => takesPart(subject, one))
      .map(
        ({ subject, servers, load }): Trial => ({
          caseName: caseNameOf(one),
          system: subjectTitles[subject],
          servers,
          client: load,
          run: (seconds) => load.run({ op: one.op, callers: one.callers, valueBytes, seconds }),
        }),
      ),
  );
  const series = await runRounds(trials, options);
  process.stderr.write(`measured ${clients === 1 ? 'one client' : `${clients} clients`}\n`);
  if (profileDir === undefined) return series;
  for (const trial of trials) {
    for (const summary of await profile(trial, options.seconds, profileDir)) say(`\n${summary}`);
  }
  return series;
}

function measuredOf(
  one: CompareCase,
  series: readonly Series[],
  subjects: readonly Subject[],
): Measured {
  const ofCase = series.filter(({ caseName }) => caseName === caseNameOf(one));
  const rates = subjects.flatMap((subject) =>
    ofCase
      .filter(({ system }) => system === subjectTitles[subject])
      .map((found) => [subject, ratesOf(found)]),
  );
  return { ...one, rates: Object.fromEntries(rates) };
}
