/** `npm run bench -- caching`: stale reads and request times of an application that caches rows. */
import { Session } from 'node:inspector/promises';
import { tmpdir } from 'node:os';
import { checkoutAt } from '../common/checkout.js';
import { listOf, parseCommand, runCommand, say, wholeNumber } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { markdownTable } from '../common/table.js';
import { LOW_RATE_WARM_UP_SECONDS } from '../common/warm-up.js';
import { Delays } from '../delays/delays.js';
import { profile } from '../rounds/profile.js';
import { CaseRun, header } from './case-run.js';
import { type MissCase, measureMisses } from './misses.js';
import { checkPeersInstalled, withBentocache, withIoredis, withNodeRedis } from './peers.js';
import { withCachedFunction, withNamespace } from './sdk-instances.js';
import { type Servers, startCashe, startRedis } from './servers.js';
import { type Instance, type Rates, Workload } from './workload.js';

/** Short rounds expose all cases to the same changes in the machine's speed. */
const ROUND_SECONDS = 2;

const usage = `usage: npm run bench -- caching [options]

Instances of an application cache 2,000 rows of 2 KB. A request reads eight rows in turn, and an
update changes a row and then invalidates it. Both prefer the same hot rows. A read is stale if it
lacks an update that had completed before its request began. The database is a model whose median
query takes 20 ms. CPU times are per request: of the one thread that runs all instances, and of
all servers together. Exits with 1 if a case on Cashe other than maxStaleMs has a stale read.

With --misses, one instance reads new keys, one at a time. The table has the median time that a miss
adds to its query of 3 ms, and its ratio to a hit of ioredis or getOrSet on the same servers.

On one redis-server without persistence, after npm ci --prefix tools/bench/peers:
  ioredis      GET, and SET after a miss
  node-redis   the same with its client-side cache
  bentocache   its memory and Redis tiers, and its bus
On three nodes of Cashe:
  getOrSet     a namespace with only a TTL
  background   with storeInBackground
  near         with near: true
  scope        the same, with a scope for each request
  maxStaleMs   with near: { maxStaleMs }
  cached       cashe.cached with only a TTL, and a scope for each request
  lease        cashe.cached with near: { lease: true }, and no scopes

  --cases LIST        default all
  --seconds N         per case, in alternating rounds of up to ${ROUND_SECONDS}; default 40
  --warm-up N         seconds per case; default ${LOW_RATE_WARM_UP_SECONDS} divided by the number
                      of cases on Cashe, which share their servers
  --rate N            requests per second; default 150
  --updates N         updates per second; default 20
  --clients N         instances; default 4. Above 50, each preloads only its hottest rows
  --shards N          default 1
  --round-trip-ms N   added between the instances and the cache; default 0
  --sync-ms N         added to each of Cashe's disk syncs; default 0
  --misses            measures misses in place of the application
  --baseline DIR      also runs getOrSet, near, scope and maxStaleMs on this built checkout
  --max-stale-ms N    default 1000
  --profile DIR       at the end, profiles the application and the leader in each case on Cashe`;

interface Options extends Rates {
  readonly cases: readonly string[];
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly clients: number;
  readonly shards: number;
  readonly roundTripMs: number;
  readonly syncMs: number;
  readonly measuresMisses: boolean;
  readonly baseline: string | undefined;
  readonly maxStaleMs: number;
  readonly profileDir: string | undefined;
}

interface Case {
  readonly on: 'redis' | 'cashe';
  readonly needsPeers?: true;
  readonly isConsistent?: true;
  readonly hasBaseline?: true;
  open(endpoint: string, checkout: string | undefined, options: Options): Promise<Instance>;
}

const consistent = { on: 'cashe', isConsistent: true } as const;
const released = { ...consistent, hasBaseline: true } as const;

const cases: Readonly<Record<string, Case>> = {
  ioredis: { on: 'redis', open: withIoredis },
  'node-redis': { on: 'redis', needsPeers: true, open: withNodeRedis },
  bentocache: { on: 'redis', needsPeers: true, open: withBentocache },
  getOrSet: { ...released, open: (at, of) => withNamespace(at, of, {}) },
  background: {
    ...consistent,
    open: (at, of) => withNamespace(at, of, { storeInBackground: true }),
  },
  near: { ...released, open: (at, of) => withNamespace(at, of, { near: true }) },
  scope: { ...released, open: (at, of) => withNamespace(at, of, { near: true, isScoped: true }) },
  maxStaleMs: {
    on: 'cashe',
    hasBaseline: true,
    open: (at, of, { maxStaleMs }) => withNamespace(at, of, { near: { maxStaleMs } }),
  },
  cached: { ...consistent, open: (at) => withCachedFunction(at, false) },
  lease: { ...consistent, open: (at) => withCachedFunction(at, true) },
};

/** A case on its running servers. */
interface Setup {
  readonly name: string;
  readonly kind: Case;
  readonly servers: Servers;
  open(kind: Case): Promise<Instance>;
}

/** Returns undefined for --help. */
function optionsOf(args: readonly string[]): Options | undefined {
  const options = {
    cases: { type: 'string', default: Object.keys(cases).join() },
    seconds: { type: 'string', default: '40' },
    'warm-up': { type: 'string' },
    rate: { type: 'string', default: '150' },
    updates: { type: 'string', default: '20' },
    clients: { type: 'string', default: '4' },
    shards: { type: 'string', default: '1' },
    'round-trip-ms': { type: 'string', default: '0' },
    'max-stale-ms': { type: 'string', default: '1000' },
    'sync-ms': { type: 'string', default: '0' },
    misses: { type: 'boolean', default: false },
    baseline: { type: 'string' },
    profile: { type: 'string' },
    help: { type: 'boolean', default: false },
  } as const;
  const { values } = parseCommand({ args: [...args], options });
  if (values.help) return undefined;
  const chosen = listOf('cases', values.cases, Object.keys(cases));
  const sharingCount = chosen.filter((name) => cases[name]!.on === 'cashe').length || 1;
  const warmUp = values['warm-up'] ?? String(Math.ceil(LOW_RATE_WARM_UP_SECONDS / sharingCount));
  return {
    cases: chosen,
    seconds: wholeNumber('seconds', values.seconds, 1, 600),
    warmUpSeconds: wholeNumber('warm-up', warmUp, 0, 600),
    requestsPerSecond: wholeNumber('rate', values.rate, 1, 20_000),
    updatesPerSecond: wholeNumber('updates', values.updates, 0, 10_000),
    clients: wholeNumber('clients', values.clients, 1, 1_000),
    shards: wholeNumber('shards', values.shards, 1, 64),
    roundTripMs: wholeNumber('round-trip-ms', values['round-trip-ms'], 0, 200),
    maxStaleMs: wholeNumber('max-stale-ms', values['max-stale-ms'], 1, 600_000),
    syncMs: wholeNumber('sync-ms', values['sync-ms'], 0, 200),
    measuresMisses: values.misses,
    baseline: checkoutAt(values.baseline),
    profileDir: values.profile,
  };
}

async function runMisses(setups: readonly Setup[], options: Options): Promise<void> {
  const runs: MissCase[] = [];
  for (const { kind, name, open } of setups) {
    const remote = await open(cases[kind.on === 'redis' ? 'ioredis' : 'getOrSet']!);
    runs.push({ name, instance: await open(kind), remote });
  }
  await measureMisses(runs, options.warmUpSeconds);
  say(markdownTable(await measureMisses(runs, options.seconds)));
}

async function runApplication(setups: readonly Setup[], options: Options): Promise<void> {
  const runs: CaseRun[] = [];
  for (const { kind, name, open, servers } of setups) {
    const instances: Instance[] = [];
    while (instances.length < options.clients) instances.push(await open(kind));
    runs.push(new CaseRun(name, servers, new Workload(name, instances)));
  }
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
  say(markdownTable([header, ...runs.map((one) => one.cells())]));
  const broken = runs.find(
    ({ tally }, at) => tally.staleReads > 0 && setups[at]!.kind.isConsistent,
  );
  if (broken !== undefined) throw new Error(`stale reads in ${broken.name}`);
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
  const links = new Delays(options.roundTripMs, options.syncMs);
  const starters = { redis: startRedis, cashe: startCashe };
  const started: Record<string, Servers> = {};
  const opened: Instance[] = [];
  const setUp = async (name: string, kind: Case, checkout?: string): Promise<Setup> => {
    const system = checkout ?? kind.on;
    const servers = started[system] ?? (await starters[kind.on](links, options.shards, checkout));
    started[system] = servers;
    const open = async (one: Case): Promise<Instance> => {
      opened.push(await one.open(servers.endpoint, checkout, options));
      return opened.at(-1)!;
    };
    return { name, kind, servers, open };
  };
  try {
    const setups: Setup[] = [];
    for (const name of options.cases) {
      const kind = cases[name]!;
      setups.push(await setUp(name, kind));
      if (kind.hasBaseline && options.baseline !== undefined) {
        setups.push(await setUp(`${name}, baseline`, kind, options.baseline));
      }
    }
    await (options.measuresMisses ? runMisses : runApplication)(setups, options);
  } finally {
    await Promise.allSettled(opened.map((instance) => instance.close()));
    await Promise.all(Object.values(started).map((servers) => servers.stop()));
  }
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('caching', usage, () => run(args));
}
