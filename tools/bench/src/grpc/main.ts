/** `npm run bench -- grpc`: unary calls beside etcd, and the Node.js clients beside Redis. */
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { issueCertificates } from '../common/certificates.js';
import { parseCommand, runCommand, say } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { type HasPid, peakResidentBytes } from '../common/thread-time.js';
import { etcdVersion, RivalServer, redisVersion } from '../compare/rival-server.js';
import { LoadProcess } from '../load/load-process.js';
import { measure, measureFlags, measureOptionsOf, withOwned } from '../rounds/measure.js';
import type { RoundOptions } from '../rounds/options.js';
import type { Series } from '../rounds/rounds.js';
import type { Trial } from '../rounds/trial.js';
import { type ClientCase, caseNamesText, GROUPS, selectCases, type UnaryCase } from './cases.js';
import { CASHE_CLIENTS, type ClientSystem, clientTrials } from './client-trials.js';
import { type Contender, startCashe, startEtcd } from './contenders.js';
import { h2loadVersion } from './h2load.js';
import { clientTable, rivalCaseName, summary, unaryTable } from './report.js';
import { unaryTrial } from './unary-trial.js';

const usage = `usage: npm run bench -- grpc [options]

Measures unary gRPC calls to three nodes beside three of etcd, and Cashe's Node.js clients beside
ioredis on one Redis that syncs every write. The systems alternate in rounds, and a failed call ends
the run. Needs Linux, h2load, etcd, redis-server and openssl. The cases are:

${caseNamesText}

  --cases LIST    names, in which * stands for any text, as in 'set-64b-*,get-*'; default all
  --seconds N     duration of each run; default 0.4
  --warm-up N     seconds per step of the warm-up, which ends at a steady rate; default 1
  --rounds N      default 5
  --baseline DIR  measures another built checkout in the place of etcd and Redis
  --profile DIR   after the rounds, runs each case on Cashe again under the CPU profiler
  --data-dir DIR  disk to measure; default the system's temporary directory`;

/** The cases either all have TLS, or none has. */
function measureUnary(
  cases: readonly UnaryCase[],
  options: RoundOptions,
  dir: string,
  certsDir?: string,
): Promise<Series[]> {
  return withOwned(async (own) => {
    const { baseline } = options;
    const rival = own(
      await (baseline ? startCashe(baseline, dir, certsDir) : startEtcd(dir, certsDir)),
    );
    const cashe = own(await startCashe(undefined, dir, certsDir));
    const trialsOf = (one: UnaryCase): Trial[] => {
      const name = rivalCaseName(one, rival.name);
      const isMeasuredAnyway = cases.some((other) => other !== one && other.name === name);
      const theirs = isMeasuredAnyway ? [] : [unaryTrial(rival, { ...one, name }, dir)];
      return [...theirs, unaryTrial(cashe, one, dir)];
    };
    const series: Series[] = [];
    for (const group of GROUPS) {
      const trials = cases.filter(({ load }) => load.group === group).flatMap(trialsOf);
      if (trials.length === 0) continue;
      series.push(...(await measure(trials, [...cashe.processes, ...rival.processes], options)));
      say(`measured ${group}; peak memory of a node: ${[cashe, rival].map(peakText).join(', ')}`);
    }
    return series;
  });
}

function peakText({ name, processes }: Contender): string {
  return `${name} ${Math.round(Math.max(...processes.map(peakResidentBytes)) / 2 ** 20)} MiB`;
}

function measureClients(
  cases: readonly ClientCase[],
  options: RoundOptions,
  dir: string,
): Promise<Series[]> {
  return withOwned(async (own) => {
    const systems: ClientSystem[] = [];
    const processes: HasPid[] = [];
    for (const checkout of new Set([undefined, options.baseline])) {
      const cashe = own(await startCashe(checkout, dir));
      const shared = { servers: cashe.servers, endpoints: await cashe.prepare(true), checkout };
      for (const { title, kind } of CASHE_CLIENTS) {
        systems.push({ ...shared, kind, title: checkout ? `${title}, baseline` : title });
      }
      processes.push(...cashe.processes);
    }
    if (options.baseline === undefined) {
      const servers = own(await RivalServer.start('redis', dir));
      const endpoints = [servers.endpoint];
      systems.push({ title: 'One Redis', kind: 'redis-pipelined', servers, endpoints });
      processes.push(...servers.processes);
    }
    const trials = await clientTrials(systems, cases, () => own(new LoadProcess()));
    return measure(trials, processes, options);
  });
}

async function compareUnary(
  cases: readonly UnaryCase[],
  options: RoundOptions,
  dir: string,
): Promise<void> {
  const plain = cases.filter(({ load }) => load.group !== 'tls');
  const secured = cases.filter(({ load }) => load.group === 'tls');
  if (secured.length > 0) await issueCertificates(dir, ['n0', 'n1', 'n2']);
  const series = [
    ...(plain.length === 0 ? [] : await measureUnary(plain, options, dir)),
    ...(secured.length === 0 ? [] : await measureUnary(secured, options, dir, join(dir, 'certs'))),
  ];
  const rival = options.baseline === undefined ? 'etcd' : 'Baseline';
  say(`\nCalls per second:\n\n${unaryTable(series, cases, rival, 'rate')}`);
  say(`\n${summary(series, cases, rival)}`);
  say(`\nCPU µs of all nodes per call:\n\n${unaryTable(series, cases, rival, 'serversMicros')}\n`);
}

async function run(args: readonly string[]): Promise<number> {
  const { values } = parseCommand({ args: [...args], options: measureFlags('0.4', '1', '5') });
  if (values.help) {
    say(usage);
    return 0;
  }
  const options = measureOptionsOf(values);
  const { unary, clients } = selectCases(values.cases);
  say(machineText(describeMachine(options.dataDir)));
  if (unary.length > 0) say(await h2loadVersion());
  if (options.baseline === undefined) {
    say(`etcd ${etcdVersion() ?? 'is missing'}; Redis ${redisVersion() ?? 'is missing'}`);
  }
  const dir = mkdtempSync(join(options.dataDir, 'cashe-grpc-'));
  try {
    if (unary.length > 0) await compareUnary(unary, options, dir);
    if (clients.length > 0) {
      const table = clientTable(await measureClients(clients, options, dir), clients);
      say(`Calls per second, and CPU µs of all servers per call:\n\n${table}`);
    }
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('grpc', usage, () => run(args));
}
