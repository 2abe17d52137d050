/** `npm run bench -- transactions`: MULTI across two shards, next to MULTI within one. */
import { tmpdir } from 'node:os';
import { ClusterProcess } from '../cluster/cluster-process.js';
import { ExtraPorts } from '../cluster/extra-ports.js';
import { parseCommand, runCommand, wholeNumber } from '../common/command-line.js';
import { Latencies } from '../common/latencies.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, markdownTable } from '../common/table.js';
import { delaysOf, roundFlags } from '../rounds/options.js';
import { keyIn, type Load, repeat, set } from './loads.js';

const usage = `usage: npm run bench -- transactions [options]

Measures a MULTI and a script of two SETs on the Redis port of three nodes with two shards, and what
a steady stream of transactions across the shards costs other writes. The cases alternate in rounds,
each of which connects to the next node.

  --rounds N          default 6, after two that warm up
  --case-ms N         the duration of a case in each round; default 1000
  --round-trip-ms N   adds this much to each round trip between nodes
  --sync-ms N         adds this much to each disk sync; needs Linux and a C compiler`;

const WARM_UP_ROUNDS = 2;

function multi(secondGroup: number, connections: number): Load {
  const request = `MULTI\nSET ${keyIn(1, 'a')} 1\nSET ${keyIn(secondGroup, 'b')} 1\nEXEC\n`;
  return { request, reply: '+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n', connections };
}

function script(connections: number): Load {
  const source = "redis.call('SET', KEYS[1], 1) return redis.call('SET', KEYS[2], 1)";
  const request = `EVAL "${source}" 2 ${keyIn(1, 'a')} ${keyIn(2, 'b')}\n`;
  return { request, reply: '+OK\r\n', connections };
}

/** The first load of a case is measured. */
const cases: readonly (readonly [string, Load, Load?])[] = [1, 50].flatMap((connections) => [
  ['`MULTI` in one shard', multi(1, connections)],
  ['`MULTI` across two', multi(2, connections)],
  ['A script across two', script(connections)],
  ['`SET`', set(connections)],
  ['`SET` beside 10 connections of `MULTI` across two', set(connections), multi(2, 10)],
]);

async function measure(endpoints: string[], rounds: number, caseMs: number): Promise<string[][]> {
  const results = cases.map(() => new Latencies());
  for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
    const endpoint = endpoints.at(round % endpoints.length) as string;
    for (const [at, [, measured, other]] of cases.entries()) {
      const endMs = performance.now() + caseMs;
      const start = (load: Load, into = new Latencies()): Promise<void>[] =>
        Array.from({ length: load.connections }, () => repeat(endpoint, load, { endMs }, into));
      const main = start(measured, round < 0 ? undefined : results[at]);
      await Promise.all([...main, ...(other ? start(other) : [])]);
    }
  }
  return cases.map(([name, { connections }], at) => {
    const latencies = results[at] as Latencies;
    const times = [50, 99].map((percentile) => latencies.percentileMs(percentile).toFixed(2));
    return [
      name,
      `${connections}`,
      grouped((1000 * latencies.count) / (rounds * caseMs)),
      ...times,
    ];
  });
}

async function run(args: readonly string[]): Promise<number> {
  const options = {
    rounds: { type: 'string', default: '6' },
    'case-ms': { type: 'string', default: '1000' },
    'round-trip-ms': roundFlags['round-trip-ms'],
    'sync-ms': roundFlags['sync-ms'],
    help: { type: 'boolean', default: false },
  } as const;
  const { values } = parseCommand({ args: [...args], options });
  process.stdout.write(`${values.help ? usage : machineText(describeMachine(tmpdir()))}\n`);
  if (values.help) return 0;
  const rounds = wholeNumber('rounds', values.rounds, 1, 99);
  const caseMs = wholeNumber('case-ms', values['case-ms'], 10, 60_000);
  const ports = new ExtraPorts('redisaddr');
  const cluster = await ClusterProcess.start({
    args: ['--groups=2'],
    ...delaysOf(values).ofCluster(ports),
  });
  try {
    const rows = await measure(
      cluster.endpoints.map((one) => ports.of(one)),
      rounds,
      caseMs,
    );
    const header = ['Case', 'Connections', 'Per second', 'Median, ms', '99th percentile, ms'];
    process.stdout.write(`${markdownTable([header, ...rows])}\n`);
  } finally {
    await cluster.stop('kill');
  }
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('transactions', usage, () => run(args));
}
