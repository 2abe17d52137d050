/** `npm run bench -- redis`: the Redis port of a three-node cluster, next to one Redis. */
import { withRedis } from '../clients/redis-client.js';
import { listOf, parseCommand, runCommand, say } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { redisVersion } from '../compare/rival-server.js';
import { roundFlags, roundOptionsOf, roundUsage } from '../rounds/options.js';
import { profile } from '../rounds/profile.js';
import { costTable, rateTable, systemRatio, warmUpText } from '../rounds/report.js';
import { runRounds } from '../rounds/rounds.js';
import type { Trial } from '../rounds/trial.js';
import { type BullMq, librariesDir, loadBullMq, runJobs } from './bullmq.js';
import { CountedRuns } from './counted-runs.js';
import { addElements, twelveDigits, value64 } from './fill.js';
import { type PortServer, portSystemsOf, startPortServer } from './port-servers.js';
import { redisBenchmark } from './redis-benchmark.js';

const usage = `usage: npm run bench -- redis [options]

Measures the Redis port on the leader of three nodes, next to one Redis that syncs every write.
Values have 64 bytes. Needs redis-server and redis-benchmark. The cases are:

  get, set                      redis-benchmark with 50 connections
  get-pipelined, set-pipelined  the same with pipelines of 16
  bullmq                        jobs added and completed, 50 at a time

  --cases LIST        default all
  --no-redis          measures only Cashe
  --bullmq DIR        a project that has BullMQ installed; default test/system/redis-libraries
${roundUsage}`;

const CASE_NAMES = ['get', 'set', 'get-pipelined', 'set-pipelined', 'bullmq'] as const;
const KEY_COUNT = 10_000;
const CONNECTIONS = 50;
/** With fewer requests per connection, a run would mostly measure the opening of connections. */
const REQUESTS_PER_CONNECTION_MIN = 10;
/** A worker fetches its first jobs one at a time, which would dominate a shorter run. */
const JOBS_MIN = 5_000;

function runsOf(server: PortServer, name: string, bullMq: BullMq | undefined): CountedRuns {
  if (name === 'bullmq') {
    return new CountedRuns(JOBS_MIN, async (count) =>
      runJobs(bullMq as BullMq, await server.endpoint(), CONNECTIONS, count),
    );
  }
  const key = 'key:__rand_int__';
  const command = name.startsWith('set') ? ['SET', key, value64] : ['GET', key];
  const pipeline = name.endsWith('pipelined') ? 16 : 1;
  const load = { command, range: KEY_COUNT, connections: CONNECTIONS, pipeline };
  return new CountedRuns(REQUESTS_PER_CONNECTION_MIN * CONNECTIONS * pipeline, async (count) =>
    redisBenchmark(await server.endpoint(), load, count),
  );
}

async function fill(server: PortServer): Promise<void> {
  await withRedis(await server.endpoint(), (redis) =>
    addElements(redis, ['MSET'], KEY_COUNT, (index) => [`key:${twelveDigits(index)}`, value64]),
  );
}

async function run(args: readonly string[]): Promise<number> {
  const flag = { type: 'boolean', default: false } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      cases: { type: 'string', default: CASE_NAMES.join() },
      'no-redis': flag,
      bullmq: { type: 'string', default: librariesDir },
      ...roundFlags,
      help: flag,
    },
  });
  if (values.help) {
    say(usage);
    return 0;
  }
  const options = { ...roundOptionsOf(values), nodes: 3 };
  const cases = listOf('cases', values.cases, CASE_NAMES);
  const bullMq = loadBullMq(values.bullmq);
  if (cases.includes('bullmq') && bullMq === undefined) {
    throw new Error(`BullMQ is not installed: npm ci --omit=optional --prefix ${values.bullmq}`);
  }
  say(`${machineText(describeMachine(options.dataDir))}\nRedis ${redisVersion() ?? 'is missing'}`);
  const started: PortServer[] = [];
  try {
    // Redis starts first, so that a missing installation is reported at once.
    for (const system of portSystemsOf(options.baseline, !values['no-redis']).toReversed()) {
      started.unshift(await startPortServer(system, options));
    }
    for (const server of started) await fill(server);
    const trials = cases.flatMap((caseName) =>
      started.map((server): Trial => {
        const runs = runsOf(server, caseName, bullMq);
        const { system, servers } = server;
        return { caseName, system, servers, run: (seconds) => runs.run(seconds) };
      }),
    );
    const series = await runRounds(trials, options);
    const ratios = [systemRatio('Cashe', 'Baseline'), systemRatio('Cashe', 'Redis')];
    say(`\n${rateTable(series, ratios)}\n\n${costTable(series)}\n\n${warmUpText(series)}`);
    const { profileDir, seconds } = options;
    if (profileDir === undefined) return 0;
    for (const trial of trials) {
      for (const summary of await profile(trial, seconds, profileDir)) say(`\n${summary}`);
    }
    return 0;
  } finally {
    await Promise.all(started.map((server) => server.stop()));
  }
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('redis', usage, () => run(args));
}
