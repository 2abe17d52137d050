/** `npm run bench -- typescript`: what one TypeScript program gets from each client. */
import { checkPeersInstalled, requirePeer } from '../caching/peers.js';
import { casesNamed, parseCommand, runCommand, say } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, markdownTable } from '../common/table.js';
import { etcdVersion } from '../compare/rival-server.js';
import { type Contender, startCashe, startEtcd } from '../grpc/contenders.js';
import { callTimeoutMs, WorkerProcess } from '../load/worker-process.js';
import { measure, measureFlags, measureOptionsOf, withOwned } from '../rounds/measure.js';
import type { RoundOptions } from '../rounds/options.js';
import { costTable, rateTable, systemRatio } from '../rounds/report.js';
import type { Trial } from '../rounds/trial.js';
import { GROUP_JOBS } from './calls.js';
import { CASES, type Case } from './cases.js';
import type { ClientChoice, JobRequest, JobResult } from './worker.js';

const usage = `usage: npm run bench -- typescript [options]

Measures Cashe's generated calls and the SDK's methods beside the npm client etcd3. Each client has
its own process, and three nodes with quorum reads. They alternate in rounds, and a failed call or a
wrong result ends the run. Needs Linux, etcd, and npm ci --prefix tools/bench/peers.

These cases end with the number of concurrent calls. watch is a set until one watcher has it, scan
reads 1,000 entries, lock also unlocks, and memory is the peak of a new process:

${namesText(CASES.flatMap(({ name }) => (/\d$/.test(name) ? [name] : [])))}

These compare only Cashe's two APIs. NAME-small has 2 keys or elements in each of 16 concurrent
calls, and NAME-large 1,000 in each of 4, or 100 in a transaction:

${namesText(GROUP_JOBS)}

  --cases LIST    names, in which * stands for any text, as in 'get-1mb-*,hash-*'; default all
  --seconds N     duration of each run; default 0.3
  --warm-up N     seconds per step of the warm-up, which ends at a steady rate; default 1
  --rounds N      default 3
  --baseline DIR  measures the server and SDK of another built checkout in the place of etcd
  --profile DIR   after the rounds, runs each case on Cashe again under the CPU profiler
  --data-dir DIR  disk to measure; default the system's temporary directory`;

const BURST_MS_MAX = 30_000;

interface System {
  readonly title: string;
  readonly cluster: Contender;
  readonly client: ClientChoice;
}

function namesText(names: readonly string[]): string {
  return names
    .join(' ')
    .replace(/(.{1,94})(?: |$)/g, '  $1\n')
    .trimEnd();
}

function takesPart({ client }: System, one: Case): boolean {
  return one.hasEtcd || client.kind !== 'etcd3';
}

function startWorker(): WorkerProcess<JobRequest> {
  return new WorkerProcess(new URL('../../dist/typescript/worker.js', import.meta.url));
}

function compareRates(
  systems: readonly System[],
  cases: readonly Case[],
  options: RoundOptions,
): Promise<void> {
  return withOwned(async (own) => {
    const workers = systems.map((system) => ({ ...system, worker: own(startWorker()) }));
    const trials = cases.flatMap((one) =>
      workers
        .filter((system) => takesPart(system, one))
        .map(
          ({ title, cluster, client, worker }): Trial => ({
            caseName: one.name,
            system: title,
            servers: cluster.servers,
            client: worker,
            prepare: () => cluster.prepare(false),
            run: (seconds) =>
              worker.request({ client, one, seconds }, callTimeoutMs + seconds * 1_000),
          }),
        ),
    );
    const processes = new Set(systems.flatMap(({ cluster }) => cluster.processes));
    const series = await measure(trials, [...processes], options);
    const ratios = [
      systemRatio('Generated', 'etcd3'),
      systemRatio('SDK', 'etcd3'),
      systemRatio('SDK', 'Baseline SDK'),
      systemRatio('Generated', 'SDK'),
    ];
    say(`\nJobs per second:\n\n${rateTable(series, ratios)}\n\n${costTable(series)}`);
  });
}

async function compareMemory(systems: readonly System[], cases: readonly Case[]): Promise<void> {
  const rows = [['Case', ...systems.map(({ title }) => title)]];
  const peakText = ({ client }: System, one: Case): Promise<string> =>
    withOwned(async (own) => {
      const worker = own(startWorker());
      try {
        const { peakBytes } = await worker.request<JobResult>(
          { client, one, seconds: 0 },
          BURST_MS_MAX,
        );
        return grouped(peakBytes / 2 ** 20);
      } catch (error) {
        // With so many calls at once, etcd3 can stall or lose its connection.
        if (client.kind !== 'etcd3') throw error;
        say(`\n${one.name} through etcd3: ${String(error)}`);
        return 'fails';
      }
    });
  for (const one of cases) {
    const row = [one.name];
    for (const system of systems)
      row.push(takesPart(system, one) ? await peakText(system, one) : '');
    rows.push(row);
  }
  say(`\nPeak resident memory of the client's process, in MiB:\n\n${markdownTable(rows)}`);
}

async function run(args: readonly string[]): Promise<number> {
  const { values } = parseCommand({ args: [...args], options: measureFlags('0.3', '1', '3') });
  if (values.help) {
    say(usage);
    return 0;
  }
  const options = measureOptionsOf(values);
  const { baseline, dataDir } = options;
  const cases = casesNamed(values.cases, CASES);
  const needsEtcd = baseline === undefined && cases.some(({ hasEtcd }) => hasEtcd);
  say(machineText(describeMachine(dataDir)));
  if (needsEtcd) {
    checkPeersInstalled(['etcd3']);
    say(
      `etcd ${etcdVersion() ?? 'is missing'}; etcd3 ${requirePeer('etcd3/package.json').version}`,
    );
  }
  await withOwned(async (own) => {
    const systems: System[] = [];
    const add = async (
      title: string,
      cluster: Contender,
      client: Omit<ClientChoice, 'endpoints'>,
    ) =>
      systems.push({
        title,
        cluster,
        client: { ...client, endpoints: await cluster.prepare(false) },
      });
    if (needsEtcd) await add('etcd3', own(await startEtcd(dataDir)), { kind: 'etcd3' });
    if (baseline !== undefined) {
      const old = own(await startCashe(baseline, dataDir));
      await add('Baseline SDK', old, { kind: 'sdk', checkout: baseline });
    }
    const cashe = own(await startCashe(undefined, dataDir));
    await add('Generated', cashe, { kind: 'generated' });
    await add('SDK', cashe, { kind: 'sdk' });
    const timed = cases.filter(({ isBurst }) => !isBurst);
    const bursts = cases.filter(({ isBurst }) => isBurst);
    if (timed.length > 0) await compareRates(systems, timed, options);
    if (bursts.length > 0) await compareMemory(systems, bursts);
  });
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('typescript', usage, () => run(args));
}
