/** `npm run bench -- registrations`: what it costs a cluster to keep many keys registered. */
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseCommand, runCommand, say, UsageError } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, markdownTable } from '../common/table.js';
import { allThreadsMicros } from '../common/thread-time.js';
import { type Contender, startCashe, startEtcd } from '../grpc/contenders.js';
import { type Open, openEtcd, openSdk, openUnary, RENEWAL_MS, TTL_MS } from './fleets.js';

const usage = `usage: npm run bench -- registrations [options]

Measures the CPU time of three nodes while 100 connections keep keys registered, each with a TTL of
10 s and three renewals per TTL. etcd has a lease for each key. Needs Linux and etcd.

  --keys N     default 10000
  --seconds N  duration of each measurement; default 15`;

const CONNECTIONS = 100;

/** Returns the cluster's CPU time in ms per second, and the number of failed renewals. */
async function measure(
  cluster: Contender,
  open: Open,
  keyCount: number,
  seconds: number,
): Promise<readonly number[]> {
  const endpoints = await cluster.prepare(false);
  let failures = 0;
  const registrars = await Promise.all(
    Array.from({ length: CONNECTIONS }, (_, at) =>
      open(endpoints[at % endpoints.length]!, () => failures++),
    ),
  );
  try {
    // Starting the keys one by one spreads their renewals evenly.
    const registered = Array.from({ length: keyCount }, async (_, at) => {
      await sleep((at / keyCount) * 3 * RENEWAL_MS);
      await registrars[at % CONNECTIONS]!.register(`service/${at}`);
    });
    // After a failure, the other keys must not begin their renewals on closed connections.
    await Promise.allSettled(registered);
    await Promise.all(registered);
    await sleep(TTL_MS / 2);
    const usedMicros = (): number =>
      cluster.processes.reduce((sum, one) => sum + allThreadsMicros(one), 0);
    const [beganMs, before] = [performance.now(), usedMicros()];
    await sleep(seconds * 1_000);
    return [(usedMicros() - before) / (performance.now() - beganMs), failures];
  } finally {
    await Promise.all(registrars.map((registrar) => registrar.close()));
  }
}

async function run(args: readonly string[]): Promise<number> {
  const { values } = parseCommand({
    args: [...args],
    options: {
      keys: { type: 'string', default: '10000' },
      seconds: { type: 'string', default: '15' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) {
    say(usage);
    return 0;
  }
  const [keyCount, seconds] = [Number(values.keys), Number(values.seconds)];
  if (!(keyCount >= 1 && seconds > 0))
    throw new UsageError('--keys and --seconds must be positive');
  const dataDir = tmpdir();
  say(machineText(describeMachine(dataDir)));
  const cashe = (): Promise<Contender> => startCashe(undefined, dataDir);
  const systems = [
    ['etcd, leases', () => startEtcd(dataDir), openEtcd],
    ['Cashe, SDK', cashe, openSdk],
    ['Cashe, unary calls', cashe, openUnary],
  ] as const;
  const rows = [['System', 'CPU time of the cluster, ms per second', 'Failed renewals']];
  for (const [title, start, open] of systems) {
    const cluster = await start();
    const cells = await measure(cluster, open, keyCount, seconds)
      .then(
        (results) => results.map((one) => grouped(one)),
        (error: unknown) => ['fails', String(error)],
      )
      .finally(() => cluster.stop());
    say(`${title}: ${cells.join('; ')}`);
    rows.push([title, ...cells]);
  }
  say(`\n${markdownTable(rows)}`);
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('registrations', usage, () => run(args));
}
