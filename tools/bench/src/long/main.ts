/** `npm run bench -- long`: commands that handle a large part of the data, next to Redis. */

import { tmpdir } from 'node:os';
import { listOf, parseCommand, runCommand, say, wholeNumber } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, markdownTable } from '../common/table.js';
import { redisVersion } from '../compare/rival-server.js';
import { type PortServer, startPortServer } from '../port/port-servers.js';
import { profile } from '../rounds/profile.js';
import { type Sample, sampleOf, type Trial } from '../rounds/trial.js';
import { type LongCase, longCases } from './cases.js';
import { exchange } from './exchange.js';

const names = longCases.map(({ name }) => name);
const nameLines = names.join(', ').replace(/(.{50,}?,) /g, `$1\n${' '.repeat(22)}`);
const usage = `usage: npm run bench -- long [options]

Measures single long commands on the leader of three nodes, next to one Redis that syncs every
write. Each case runs at a tenth of its size and at full size. The table shows the fastest run,
and "growth" is how much longer the full size takes on Cashe. Needs redis-server.

  --cases LIST        default all: ${nameLines}
  --rounds N          runs at full size; default 2
  --profile DIR       runs each case on Cashe again under the CPU profiler, and prints a summary
  --data-dir DIR      disk to measure; default the system's temporary directory`;

/** The first runs at the small size also warm up the compiler. */
const SMALL_ROUNDS = 4;
const header = [
  ...['Case', 'Size', 'Redis, ms', 'Cashe, ms', 'Ratio', 'At a tenth', 'Growth'],
  ...['Redis CPU', 'Leader CPU', 'Follower CPU'],
];

const msOf = ({ rate }: Sample): number => 1000 / rate;

/** Replaces the server's data with that of the case. */
async function load(server: PortServer, longCase: LongCase, size: number): Promise<Trial> {
  const { name, fill, reset, run } = longCase;
  await exchange(await server.endpoint(), [['FLUSHALL'], ...(fill?.(size) ?? [])]);
  return {
    caseName: name,
    system: server.system,
    servers: server.servers,
    prepare: async () => {
      await exchange(await server.endpoint(), reset?.(size) ?? []);
      // The followers must not still be applying the preparation.
      if ('waitUntilEqual' in server.servers) await server.servers.waitUntilEqual(60_000);
    },
    run: async () => ({ ops: 1, seconds: await exchange(await server.endpoint(), run(size)) }),
  };
}

async function fastest(trial: Trial, rounds: number): Promise<Sample> {
  let best = await sampleOf(trial, 0);
  for (let round = 1; round < rounds; round++) {
    const sample = await sampleOf(trial, 0);
    if (sample.rate > best.rate) best = sample;
  }
  return best;
}

async function measure(
  [redis, cashe]: readonly [PortServer, PortServer],
  longCase: LongCase,
  rounds: number,
  profileDir: string | undefined,
): Promise<string[]> {
  const { name, size } = longCase;
  const smallRedis = await fastest(await load(redis, longCase, size / 10), SMALL_ROUNDS);
  const small = await fastest(await load(cashe, longCase, size / 10), SMALL_ROUNDS);
  const fullRedis = await fastest(await load(redis, longCase, size), rounds);
  const trial = await load(cashe, longCase, size);
  const full = await fastest(trial, rounds);
  if (profileDir !== undefined) say((await profile(trial, 0, profileDir)).join('\n'));
  const ratio = (one: Sample, other: Sample): string => (msOf(one) / msOf(other)).toFixed(1);
  const cpuMicros = [fullRedis.leaderMicros, full.leaderMicros, full.followerMicros];
  return [
    name,
    ...[size, msOf(fullRedis), msOf(full)].map(grouped),
    ...[ratio(full, fullRedis), ratio(small, smallRedis), ratio(full, small)],
    ...cpuMicros.map((micros = 0) => grouped(micros / 1000)),
  ];
}

async function run(args: readonly string[]): Promise<number> {
  const { values } = parseCommand({
    args: [...args],
    options: {
      cases: { type: 'string', default: names.join(',') },
      rounds: { type: 'string', default: '2' },
      profile: { type: 'string' },
      'data-dir': { type: 'string', default: tmpdir() },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    say(usage);
    return 0;
  }
  const chosen = listOf('cases', values.cases, names);
  const rounds = wholeNumber('rounds', values.rounds, 1, 99);
  const options = { dataDir: values['data-dir'], baseline: undefined, nodes: 3 };
  say(`${machineText(describeMachine(options.dataDir))}\nRedis ${redisVersion() ?? 'is missing'}`);
  const rows: string[][] = [];
  const redis = await startPortServer('Redis', options);
  let cashe: PortServer | undefined;
  try {
    cashe = await startPortServer('Cashe', options);
    for (const longCase of longCases.filter(({ name }) => chosen.includes(name))) {
      const row = await measure([redis, cashe], longCase, rounds, values.profile);
      rows.push(row);
      process.stderr.write(`measured ${longCase.name}: ratio ${row[header.indexOf('Ratio')]}\n`);
    }
  } finally {
    await Promise.all([redis.stop(), cashe?.stop()]);
    // Print the finished cases even if a later one failed.
    if (rows.length > 0) say(`\n${markdownTable([header, ...rows])}`);
  }
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('long', usage, () => run(args));
}
