/** `npm run bench -- blog`: a Drizzle application on PostgreSQL, without invalidation code. */
import { tmpdir } from 'node:os';
import { migrationSql } from '@cashe/postgres';
import { Pool } from 'pg';
import { checkPeersInstalled } from '../caching/peers.js';
import { type Servers, startCashe, startRedis } from '../caching/servers.js';
import { listOf, parseCommand, runCommand, say, wholeNumber } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { markdownTable } from '../common/table.js';
import { LOW_RATE_WARM_UP_SECONDS } from '../common/warm-up.js';
import { Delays } from '../delays/delays.js';
import { COMMENTS_PER_POST, schemaSql } from './application.js';
import { type Instance, withCashe, withDrizzleCache, withoutCache } from './instances.js';
import { compareUpdates } from './pgbench.js';
import { Postgres } from './postgres.js';
import { header, Tally, Traffic, type TrafficOptions } from './traffic.js';

/** Short rounds expose all cases to the same changes in the machine's speed. */
const ROUND_SECONDS = 2;
/** The pools of a case share this many connections, but each has at least two. */
const CONNECTIONS = 40;

const usage = `usage: npm run bench -- blog [options]

Instances of a blog read pages of one to three queries, add comments, and edit posts and authors.
A read is stale if it lacks a write that had returned before it began. Exits with 1 if none or
cashe has a stale read. Needs PostgreSQL 15 and Redis 7.4, or newer ones, on the PATH, and
npm ci --prefix tools/bench/peers.

  none      no cache
  drizzle   Drizzle's query cache, on one redis-server without persistence
  cashe     cached functions and a tracked pool, on three nodes

  --cases LIST        default all
  --seconds N         per case, in alternating rounds of up to ${ROUND_SECONDS}; default 20
  --warm-up N         seconds, after each active page was read once. Cases without Cashe get a
                      quarter of it; default ${LOW_RATE_WARM_UP_SECONDS}
  --rows N            posts and comments together; default 50000
  --active-posts N    the posts that get traffic; default 500
  --rate N            reads per second; default 285
  --writes N          per second; default 15
  --instances N       default 4
  --round-trip-ms N   added between the instances and both the database and the cache; default 0
  --pgbench           instead, the rate of single-row updates with and without triggers`;

const cases = {
  none: { start: undefined, open: withoutCache },
  drizzle: { start: startRedis, open: withDrizzleCache },
  cashe: { start: startCashe, open: withCashe },
};

interface Options extends TrafficOptions {
  readonly cases: readonly (keyof typeof cases)[];
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly instances: number;
  readonly poolSize: number;
  readonly roundTripMs: number;
  readonly pgbench: boolean;
}

/** Returns undefined for --help. */
function optionsOf(args: readonly string[]): Options | undefined {
  const options = {
    cases: { type: 'string', default: Object.keys(cases).join() },
    seconds: { type: 'string', default: '20' },
    'warm-up': { type: 'string', default: String(LOW_RATE_WARM_UP_SECONDS) },
    rows: { type: 'string', default: '50000' },
    'active-posts': { type: 'string', default: '500' },
    rate: { type: 'string', default: '285' },
    writes: { type: 'string', default: '15' },
    instances: { type: 'string', default: '4' },
    'round-trip-ms': { type: 'string', default: '0' },
    pgbench: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  } as const;
  const { values } = parseCommand({ args: [...args], options });
  if (values.help) return undefined;
  const rows = wholeNumber('rows', values.rows, 2_500, 100_000_000);
  const posts = Math.ceil(rows / (1 + COMMENTS_PER_POST));
  const instances = wholeNumber('instances', values.instances, 1, 200);
  const chosen = listOf('cases', values.cases, ['none', 'drizzle', 'cashe']);
  return {
    cases: values.pgbench ? ['none', 'cashe'] : chosen,
    seconds: wholeNumber('seconds', values.seconds, 1, 600),
    warmUpSeconds: wholeNumber('warm-up', values['warm-up'], 0, 600),
    posts,
    activePosts: wholeNumber('active-posts', values['active-posts'], 1, posts),
    readsPerSecond: wholeNumber('rate', values.rate, 1, 20_000),
    writesPerSecond: wholeNumber('writes', values.writes, 0, 10_000),
    instances,
    poolSize: Math.max(2, Math.floor(CONNECTIONS / instances)),
    roundTripMs: wholeNumber('round-trip-ms', values['round-trip-ms'], 0, 200),
    pgbench: values.pgbench,
  };
}

/** Gives each case a database of its name, so that only Cashe pays for triggers. */
async function createDatabases(postgres: Postgres, options: Options): Promise<void> {
  await postgres.query('template1', schemaSql(options.posts));
  await postgres.query('template1', 'VACUUM ANALYZE authors, posts, comments');
  for (const name of options.cases) {
    await postgres.query('postgres', `CREATE DATABASE ${name} STRATEGY file_copy`);
    if (name === 'cashe') await postgres.query(name, migrationSql());
  }
}

async function compareCaches(postgres: Postgres, options: Options): Promise<void> {
  const links = new Delays(options.roundTripMs);
  const database = await links.linkTo(postgres.endpoint);
  const started: Servers[] = [];
  const opened: Instance[] = [];
  const runs: { name: string; traffic: Traffic; tally: Tally }[] = [];
  try {
    for (const name of options.cases) {
      process.stderr.write(`warming up ${name}\n`);
      const servers = await cases[name].start?.(links, 1);
      if (servers) started.push(servers);
      const connectionString = postgres.urlOf(name, database);
      for (let count = 0; count < options.instances; count++) {
        const pool = new Pool({ connectionString, max: options.poolSize, idleTimeoutMillis: 0 });
        pool.on('error', () => undefined); // The server may stop before a connection has closed.
        opened.push(await cases[name].open(pool, servers?.endpoint ?? ''));
      }
      const traffic = new Traffic(opened.slice(-options.instances), options);
      await traffic.preload();
      await traffic.run(Math.ceil(options.warmUpSeconds / (name === 'cashe' ? 1 : 4)), new Tally());
      runs.push({ name, traffic, tally: new Tally() });
    }
    process.stderr.write('measuring\n');
    for (let left = options.seconds; left > 0; left -= ROUND_SECONDS) {
      for (const { traffic, tally } of runs)
        await traffic.run(Math.min(left, ROUND_SECONDS), tally);
    }
  } finally {
    await Promise.allSettled(opened.map((instance) => instance.close()));
    await Promise.all(started.map((servers) => servers.stop()));
  }
  say(markdownTable([header, ...runs.map(({ name, tally }) => [name, ...tally.cells()])]));
  const broken = runs.find(({ name, tally }) => tally.staleReads > 0 && name !== 'drizzle');
  if (broken !== undefined) throw new Error(`stale reads in ${broken.name}`);
}

async function run(args: readonly string[]): Promise<number> {
  const options = optionsOf(args);
  say(options === undefined ? usage : machineText(describeMachine(tmpdir())));
  if (options === undefined) return 0;
  const { instances, pgbench, poolSize, posts, seconds } = options;
  if (!pgbench) checkPeersInstalled(['drizzle-orm']);
  const postgres = new Postgres();
  try {
    await postgres.start(CONNECTIONS + options.cases.length * instances * (poolSize + 1));
    say(postgres.version);
    await createDatabases(postgres, options);
    if (pgbench) say(markdownTable(await compareUpdates(postgres, posts, seconds)));
    else await compareCaches(postgres, options);
  } finally {
    await postgres.stop();
  }
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('blog', usage, () => run(args));
}
