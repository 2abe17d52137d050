/** `npm run bench -- caching`: stale reads and request times of an application that caches rows. */
import { Session } from 'node:inspector/promises';
import { tmpdir } from 'node:os';
import { connect, type NearOptions } from '@cashe/client';
import { listOf, parseCommand, runCommand, say, wholeNumber } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { markdownTable } from '../common/table.js';
import { Delays } from '../delays/delays.js';
import { profile } from '../rounds/profile.js';
import { CaseRun, header } from './case-run.js';
import { checkPeersInstalled, withBentocache, withIoredis, withNodeRedis } from './peers.js';
import { type Servers, startCashe, startRedis } from './servers.js';
import { type Instance, type Rates, ROW_TTL_MS, type Row, Workload } from './workload.js';

/** Short rounds expose all cases to the same changes in the machine's speed. */
const ROUND_SECONDS = 2;

const usage = `usage: npm run bench -- caching [options]

Instances of an application cache 2,000 rows of 2 KB. A request reads eight rows in turn, and an
update changes a row and then invalidates it. Both prefer the same hot rows. A read is stale if it
lacks an update that had completed before its request began. The database is a model whose median
query takes 20 ms. CPU times are per request: of the one thread that runs all instances, and of
all servers together. Exits with 1 if getOrSet, near or scope has a stale read.

On one redis-server without persistence, after npm ci --prefix tools/bench/peers:
  ioredis      GET, and SET after a miss
  node-redis   the same with its client-side cache
  bentocache   its memory and Redis tiers, and its bus
On three nodes of Cashe:
  getOrSet     a namespace with only a TTL
  near         with near: true
  scope        the same, with a scope for each request
  maxStaleMs   with near: { maxStaleMs }

  --cases LIST        default all
  --seconds N         per case, in alternating rounds of up to ${ROUND_SECONDS}; default 40
  --warm-up N         seconds per case; default 10
  --rate N            requests per second; default 150
  --updates N         updates per second; default 20
  --clients N         instances; default 4. Above 50, each preloads only its hottest rows
  --shards N          default 1
  --round-trip-ms N   added between the instances and the cache; default 0
  --max-stale-ms N    default 1000
  --profile DIR       at the end, profiles the application and the leader in each case on Cashe`;

interface Options extends Rates {
  readonly cases: readonly string[];
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly clients: number;
  readonly shards: number;
  readonly roundTripMs: number;
  readonly maxStaleMs: number;
  readonly profileDir: string | undefined;
}

interface Case {
  readonly on: 'redis' | 'cashe';
  readonly needsPeers?: true;
  readonly isConsistent?: true;
  open(endpoint: string, options: Options): Promise<Instance>;
}

const cases: Readonly<Record<string, Case>> = {
  ioredis: { on: 'redis', open: withIoredis },
  'node-redis': { on: 'redis', needsPeers: true, open: withNodeRedis },
  bentocache: { on: 'redis', needsPeers: true, open: withBentocache },
  getOrSet: { on: 'cashe', isConsistent: true, open: (at) => withSdk(at, false) },
  near: { on: 'cashe', isConsistent: true, open: (at) => withSdk(at, true) },
  scope: { on: 'cashe', isConsistent: true, open: (at) => withSdk(at, true, true) },
  maxStaleMs: { on: 'cashe', open: (at, { maxStaleMs }) => withSdk(at, { maxStaleMs }) },
};

async function withSdk(
  endpoint: string,
  near: boolean | NearOptions,
  isScoped = false,
): Promise<Instance> {
  const cashe = await connect({ endpoints: [endpoint], timeoutMs: 60_000 });
  const rows = cashe.namespace<Row>('rows', { ttlMs: ROW_TTL_MS, near });
  return {
    read: (key, load) => rows.getOrSet(key, load),
    invalidate: (key) => rows.delete(key),
    ...(isScoped && { wrap: (handle) => cashe.scope(handle) }),
    close: () => cashe.close(),
  };
}

/** Returns undefined for --help. */
function optionsOf(args: readonly string[]): Options | undefined {
  const options = {
    cases: { type: 'string', default: Object.keys(cases).join() },
    seconds: { type: 'string', default: '40' },
    'warm-up': { type: 'string', default: '10' },
    rate: { type: 'string', default: '150' },
    updates: { type: 'string', default: '20' },
    clients: { type: 'string', default: '4' },
    shards: { type: 'string', default: '1' },
    'round-trip-ms': { type: 'string', default: '0' },
    'max-stale-ms': { type: 'string', default: '1000' },
    profile: { type: 'string' },
    help: { type: 'boolean', default: false },
  } as const;
  const { values } = parseCommand({ args: [...args], options });
  if (values.help) return undefined;
  return {
    cases: listOf('cases', values.cases, Object.keys(cases)),
    seconds: wholeNumber('seconds', values.seconds, 1, 600),
    warmUpSeconds: wholeNumber('warm-up', values['warm-up'], 0, 600),
    requestsPerSecond: wholeNumber('rate', values.rate, 1, 20_000),
    updatesPerSecond: wholeNumber('updates', values.updates, 0, 10_000),
    clients: wholeNumber('clients', values.clients, 1, 1_000),
    shards: wholeNumber('shards', values.shards, 1, 64),
    roundTripMs: wholeNumber('round-trip-ms', values['round-trip-ms'], 0, 200),
    maxStaleMs: wholeNumber('max-stale-ms', values['max-stale-ms'], 1, 600_000),
    profileDir: values.profile,
  };
}

async function measure(runs: readonly CaseRun[], options: Options): Promise<void> {
  for (const { name, workload } of runs) {
    process.stderr.write(`warming up ${name}\n`);
    await workload.preload();
    await workload.run(options.warmUpSeconds, options);
  }
  process.stderr.write('measuring\n');
  for (let left = options.seconds; left > 0; left -= ROUND_SECONDS) {
    for (const one of runs) await one.round(Math.min(left, ROUND_SECONDS), options);
  }
  for (const one of runs) await printProfiles(one, options);
}

async function printProfiles(
  { name, servers, workload }: CaseRun,
  options: Options,
): Promise<void> {
  if (options.profileDir === undefined) return;
  const session = new Session();
  session.connect();
  const trial = {
    caseName: name,
    system: 'caching',
    servers: servers.processes,
    client: { inspect: async (method: string) => session.post(method) },
    run: (seconds: number) => workload.run(seconds, options),
  };
  for (const summary of await profile(trial, options.seconds, options.profileDir)) say(summary);
  session.disconnect();
}

async function run(args: readonly string[]): Promise<number> {
  const options = optionsOf(args);
  say(options === undefined ? usage : machineText(describeMachine(tmpdir())));
  if (options === undefined) return 0;
  if (options.cases.some((name) => cases[name]!.needsPeers)) {
    checkPeersInstalled(['redis', 'bentocache']);
  }
  const links = new Delays(options.roundTripMs);
  const starters = { redis: startRedis, cashe: startCashe };
  const started: { redis?: Servers; cashe?: Servers } = {};
  const opened: Instance[] = [];
  const runs: CaseRun[] = [];
  try {
    for (const name of options.cases) {
      const { on, open } = cases[name]!;
      const servers = started[on] ?? (await starters[on](links, options.shards));
      started[on] = servers;
      for (let count = 0; count < options.clients; count++) {
        opened.push(await open(servers.endpoint, options));
      }
      runs.push(new CaseRun(name, servers, new Workload(name, opened.slice(-options.clients))));
    }
    await measure(runs, options);
  } finally {
    await Promise.allSettled(opened.map((instance) => instance.close()));
    await Promise.all(Object.values(started).map((servers) => servers.stop()));
  }
  say(markdownTable([header, ...runs.map((one) => one.cells())]));
  const broken = runs.find(({ name, tally }) => tally.staleReads > 0 && cases[name]!.isConsistent);
  if (broken !== undefined) throw new Error(`stale reads in ${broken.name}`);
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('caching', usage, () => run(args));
}
