/** `npm run bench -- blog`: an application on PostgreSQL, without invalidation code. */
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { migrationSql } from '@cashe/postgres';
import { checkPeersInstalled } from '../caching/peers.js';
import { type Servers, startCashe, startRedis } from '../caching/servers.js';
import { runCommand, say } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { markdownTable } from '../common/table.js';
import { Delays } from '../delays/delays.js';
import { applications } from './application.js';
import { PRUNE_SQL } from './change-log.js';
import {
  type Instance,
  openPool,
  withCashe,
  withDrizzleCache,
  withLag,
  withoutCache,
  withResponseCache,
  withTracking,
} from './instances.js';
import { watchNewProcess } from './new-process.js';
import { CONNECTIONS, type Options, optionsOf, ROUND_SECONDS, usage } from './options.js';
import { overHttp } from './over-http.js';
import { compareUpdates } from './pgbench.js';
import { Postgres } from './postgres.js';
import { ratioRows, resultRows, Tally } from './tally.js';
import { Traffic } from './traffic.js';

/** Lets the background work of a round end before the next case begins. */
const PAUSE_MS = 100;

const cases = {
  none: { start: undefined, open: withoutCache, hasTriggers: false },
  drizzle: { start: startRedis, open: withDrizzleCache, hasTriggers: false },
  tracked: { start: startCashe, open: withTracking, hasTriggers: true },
  cashe: { start: startCashe, open: withCashe, hasTriggers: true },
  lagging: { start: startCashe, open: withLag, hasTriggers: true },
};

interface Run {
  readonly name: keyof typeof cases;
  readonly traffic: Traffic;
  readonly url: string;
  readonly endpoint: string;
}

/** Gives each case a database of its name, so that only Cashe pays for triggers. */
async function createDatabases(postgres: Postgres, options: Options): Promise<void> {
  await postgres.query('template1', applications[options.app].schemaSql(options.posts));
  await postgres.query('template1', 'VACUUM ANALYZE');
  for (const name of options.cases) {
    await postgres.query('postgres', `CREATE DATABASE ${name} STRATEGY file_copy`);
    if (cases[name].hasTriggers) await postgres.query(name, migrationSql());
  }
}

/** Runs the cases in turns, and returns their tallies. */
async function alternate(
  postgres: Postgres,
  runs: readonly Run[],
  seconds: number,
): Promise<Map<string, Tally>> {
  const tallies = new Map(runs.map(({ name }) => [name, new Tally()]));
  for (let left = seconds; left > 0; left -= ROUND_SECONDS) {
    for (const { name, traffic } of runs) {
      await traffic.run(Math.min(left, ROUND_SECONDS), tallies.get(name)!);
      // Only cached calls prune the log, and triggers do less work once it is full.
      if (name === 'tracked') await postgres.query(name, PRUNE_SQL);
      await sleep(PAUSE_MS);
    }
  }
  return tallies;
}

async function compareCases(
  postgres: Postgres,
  runs: readonly Run[],
  seconds: number,
): Promise<Map<string, Tally>> {
  const tallies = await alternate(postgres, runs, seconds);
  say(markdownTable(resultRows('Cache', tallies)));
  if (tallies.has('none') && tallies.size > 1)
    say(`\n${markdownTable(ratioRows('none', tallies))}`);
  return tallies;
}

async function runApplications(postgres: Postgres, options: Options): Promise<void> {
  const { app, instances, poolSize, seconds, warmUpSeconds } = options;
  const links = new Delays(options.roundTripMs);
  const database = await links.linkTo(postgres.endpoint);
  const started: Servers[] = [];
  const opened: Instance[] = [];
  const runs: Run[] = [];
  try {
    for (const name of options.cases) {
      process.stderr.write(`warming up ${name}\n`);
      const servers = await cases[name].start?.(links, 1);
      if (servers) started.push(servers);
      const [url, endpoint] = [postgres.urlOf(name, database), servers?.endpoint ?? ''];
      for (let count = 0; count < instances; count++) {
        const open = options.http && name === 'cashe' ? withResponseCache : cases[name].open;
        const instance = await open(app, openPool(url, poolSize), endpoint);
        opened.push(options.http ? await overHttp(instance) : instance);
      }
      const traffic = new Traffic(opened.slice(-instances), options);
      runs.push({ name, traffic, url, endpoint });
      if (options.keys === 'zipf') await traffic.preload();
      const isCached = name === 'cashe' || name === 'lagging';
      await alternate(postgres, runs.slice(-1), warmUpSeconds / (isCached ? 1 : 4));
    }
    process.stderr.write('measuring\n');
    const tallies = options.newProcess
      ? await watchNewProcess(postgres, runs[0]!, options)
      : await compareCases(postgres, runs, seconds);
    for (const [name, { staleReads }] of tallies) {
      if (staleReads > 0 && name !== 'drizzle') throw new Error(`stale reads in ${name}`);
    }
  } finally {
    await Promise.allSettled(opened.map((instance) => instance.close()));
    await Promise.all(started.map((servers) => servers.stop()));
  }
}

async function run(args: readonly string[]): Promise<number> {
  const options = optionsOf(args);
  say(options === undefined ? usage : machineText(describeMachine(tmpdir())));
  if (options === undefined) return 0;
  const { instances, pgbench, poolSize, posts, seconds } = options;
  if (!pgbench && options.app === 'blog') checkPeersInstalled(['drizzle-orm']);
  const postgres = new Postgres();
  try {
    await postgres.start(CONNECTIONS + options.cases.length * (instances + 1) * (poolSize + 1));
    say(postgres.version);
    await createDatabases(postgres, options);
    if (pgbench) say(markdownTable(await compareUpdates(postgres, posts, seconds)));
    else await runApplications(postgres, options);
  } finally {
    await postgres.stop();
  }
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('blog', usage, () => run(args));
}
