/** The command line of `npm run bench -- blog`, and its method. */
import { listOf, oneOf, parseCommand, UsageError, wholeNumber } from '../common/command-line.js';
import { LOW_RATE_WARM_UP_SECONDS } from '../common/warm-up.js';
import { COMMENTS_PER_POST } from './application.js';
import type { TrafficOptions } from './traffic.js';

/** Short rounds expose all cases to the same changes in the machine's speed. */
export const ROUND_SECONDS = 2;
/** The pools of a case share this many connections, but each has at least two. */
export const CONNECTIONS = 40;
const CASES = ['none', 'drizzle', 'tracked', 'cashe', 'lagging'] as const;

export const usage: string = `usage: npm run bench -- blog [options]

Runs an application on PostgreSQL with each kind of cache, on a database of its own. All instances
share one thread. Needs PostgreSQL 15 or newer on the PATH. The blog also needs
npm ci --prefix tools/bench/peers, and the case drizzle Redis 7.4 or newer.

  none      no cache
  drizzle   Drizzle's query cache, on one redis-server without persistence
  tracked   triggers, a tracked pool and a scope per request, but nothing is cached. Its change log
            is pruned between the rounds, which is not timed
  cashe     the same with each page as a cached function, on three nodes
  lagging   the same with a maxLagMs of 1000, which checks the schema only once a second

A read is a hit if it sends none of its queries, and stale if it lacks a write that had returned
before it began. Exits with 1 if a case other than drizzle has a stale read. Times count from the
start of a call. Rates are those of completed requests, up to the end of each round's last one.

  --app NAME          blog (default): Drizzle reads pages of one to three queries, adds comments,
                      and edits posts and authors. lookup: pg reads or updates one row by its key
  --http              reads are HTTP requests from the same thread to a node:http server, and the
                      case cashe caches whole responses with @cashe/client/http
  --cases LIST        default none,drizzle,cashe; for lookups none,cashe
  --seconds N         per case, in alternating rounds of up to ${ROUND_SECONDS}; default 20
  --warm-up N         seconds. Cases without cached functions get a quarter of it;
                      default ${LOW_RATE_WARM_UP_SECONDS}
  --rows N            posts and comments together, or the rows for lookups; default 50000
  --keys NAME         how reads and writes choose among the active posts. zipf (default): by Zipf's
                      law, and each page is read once before the warm-up. uniform: evenly
  --active-posts N    the posts that get traffic; default 500, or all with uniform keys
  --instances N       default 4
  --round-trip-ms N   added between the instances and both the database and the cache; default 0

Requests start at a fixed rate, whether or not earlier ones have ended:
  --rate N            reads per second; default 285
  --writes N          per second; default 15
Or each starts when another has ended, which finds the capacity:
  --concurrency N     requests in flight
  --write-percent N   default 5

Instead of comparing the cases:
  --new-process       The hits of a new process in each of its first --seconds. After the warm-up,
                      plain SQL fills the change log with 100,000 inserts of unseen posts.
                      After each tenth, the usual traffic stores further results for half a second.
                      Then the process starts, and gets as many reads as the other instances, which
                      go on, get requests. Its times include a message from and to this process.
  --pgbench           The rate of single-row updates on four connections, in alternating seconds
                      without and with triggers, beside a log of at least 100,000 rows. The log is
                      pruned and vacuumed between the turns. "Ratio" leaves that out, and "With
                      pruning" counts it as if the writers had waited. Nothing reads the log.`;

export interface Options extends TrafficOptions {
  readonly cases: readonly (typeof CASES)[number][];
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly instances: number;
  readonly poolSize: number;
  readonly roundTripMs: number;
  readonly newProcess: boolean;
  readonly http: boolean;
  readonly pgbench: boolean;
}

type PaceFlags = { [Name in 'rate' | 'writes' | 'concurrency' | 'write-percent']?: string };

function paceOf(flags: PaceFlags): Pick<Options, 'pace' | 'writeShare'> {
  if (flags.concurrency === undefined) {
    if (flags['write-percent']) throw new UsageError('--write-percent needs --concurrency');
    const writes = wholeNumber('writes', flags.writes ?? '15', 0, 10_000);
    const perSecond = wholeNumber('rate', flags.rate ?? '285', 1, 20_000) + writes;
    return { pace: { perSecond }, writeShare: writes / perSecond };
  }
  if (flags.rate || flags.writes) {
    throw new UsageError('--concurrency takes --write-percent instead of --rate and --writes');
  }
  return {
    pace: { concurrency: wholeNumber('concurrency', flags.concurrency, 1, 1_000) },
    writeShare: wholeNumber('write-percent', flags['write-percent'] ?? '5', 0, 100) / 100,
  };
}

/** Returns undefined for --help. */
export function optionsOf(args: readonly string[]): Options | undefined {
  const options = {
    app: { type: 'string', default: 'blog' },
    cases: { type: 'string' },
    seconds: { type: 'string', default: '20' },
    'warm-up': { type: 'string', default: String(LOW_RATE_WARM_UP_SECONDS) },
    rows: { type: 'string', default: '50000' },
    keys: { type: 'string', default: 'zipf' },
    'active-posts': { type: 'string' },
    instances: { type: 'string', default: '4' },
    'round-trip-ms': { type: 'string', default: '0' },
    rate: { type: 'string' },
    writes: { type: 'string' },
    concurrency: { type: 'string' },
    'write-percent': { type: 'string' },
    'new-process': { type: 'boolean', default: false },
    http: { type: 'boolean', default: false },
    pgbench: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  } as const;
  const { values } = parseCommand({ args: [...args], options });
  if (values.help) return undefined;
  const { http, pgbench, 'new-process': newProcess } = values;
  if (pgbench && newProcess) throw new UsageError('choose either --pgbench or --new-process');
  if (http && (pgbench || newProcess)) throw new UsageError('--http only compares the cases');
  if (http && values.cases?.includes('lagging')) throw new UsageError('--http has no case lagging');
  const app = oneOf('app', values.app, ['blog', 'lookup']);
  const keys = oneOf('keys', values.keys, ['zipf', 'uniform']);
  const rows = wholeNumber('rows', values.rows, 2_500, 100_000_000);
  const posts = app === 'lookup' ? rows : Math.ceil(rows / (1 + COMMENTS_PER_POST));
  const activePosts = values['active-posts'] ?? String(keys === 'uniform' ? posts : 500);
  const instances = wholeNumber('instances', values.instances, 1, 200);
  const possible = CASES.filter((name) => app === 'blog' || name !== 'drizzle');
  const chosen =
    values.cases ?? possible.filter((name) => name !== 'tracked' && name !== 'lagging').join();
  return {
    app,
    cases: listOf('cases', pgbench ? 'none,cashe' : newProcess ? 'cashe' : chosen, possible),
    seconds: wholeNumber('seconds', values.seconds, 1, 600),
    warmUpSeconds: wholeNumber('warm-up', values['warm-up'], 0, 600),
    keys,
    posts,
    activePosts: wholeNumber('active-posts', activePosts, 1, posts),
    ...paceOf(values),
    instances,
    poolSize: Math.max(2, Math.floor(CONNECTIONS / instances)),
    roundTripMs: wholeNumber('round-trip-ms', values['round-trip-ms'], 0, 200),
    http,
    newProcess,
    pgbench,
  };
}
