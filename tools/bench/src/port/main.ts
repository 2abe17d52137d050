/** `npm run bench -- redis`: the Redis port of a three-node cluster, next to one Redis. */
import { withRedis } from '../clients/redis-client.js';
import { parseCommand, runCommand, UsageError, wholeNumber } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { redisVersion } from '../compare/rival-server.js';
import { LoadProcess } from '../load/load-process.js';
import { type RoundOptions, roundFlags, roundOptionsOf, roundUsage } from '../rounds/options.js';
import { profile } from '../rounds/profile.js';
import {
  costTable,
  mainThreadTable,
  type RatioColumn,
  rateTable,
  ratioText,
  systemRatio,
} from '../rounds/report.js';
import { runRounds, type Series } from '../rounds/rounds.js';
import type { Trial } from '../rounds/trial.js';
import { type BullMq, librariesDir, loadBullMq, runJobs } from './bullmq.js';
import { type BenchmarkLoadCase, type PortCase, runsOn, selectCases } from './cases.js';
import { CountedRuns } from './counted-runs.js';
import { value64 } from './fill.js';
import {
  type PortServer,
  type PortServerOptions,
  portSystemsOf,
  startPortServer,
} from './port-servers.js';
import { redisBenchmark, redisBenchmarks } from './redis-benchmark.js';
import { streamLoad } from './streams.js';

const usage = `usage: npm run bench -- redis [options]

Measures the Redis port on the leader of three nodes, next to one Redis that syncs every write.
SET is also measured on three bare Node.js processes that only replicate and sync, as the limit.
Values have 64 bytes. Needs redis-server and redis-benchmark. The groups and their cases are:

  strings   set-N, get-N: redis-benchmark with N connections, for N = 1, 50 and 500
            set-pipelined, get-pipelined: 50 connections with pipelines of 16
            set-5, sdk-5: 5 connections, and the key-value sets of 5 SDK clients
  grpc      sdk-get, unary-get: 50 SDK clients, or generated clients, on the gRPC port
  followers get-leader, get-follower: 50 connections to the leader, or to one follower
            get-spread: 50 connections to each node, with the same number of requests
  ioredis   ioredis-writes, ioredis-mixed (90% reads): one connection, 100 concurrent requests
  bullmq    bullmq-1, bullmq-50: jobs added and completed, with that worker concurrency
  streams   xadd: entries added by 50 connections
            group-1, group-10: entries read and acknowledged by 50 consumers, with that COUNT
  commands  set, incr (one key), script (a rate limiter): 50 connections
            hset, sadd, zadd, lpush: one key that starts each run with a thousand elements
            hset-million, sadd-million, zadd-million, lpush-million: with a million elements

For the memory of an idle connection, see: npm run bench -- memory --cases connections

  --cases LIST        cases or groups, to which their reference cases are added; default all
  --nodes N           the size of the cluster, which keeps one shard; default 3
  --io-threads N      measures Cashe and valkey-server with N I/O threads in the bare server's place
  --tls DIR           mTLS for the grpc cases, after CASHE_NODES="n0 n1 n2" ./gen.sh certs
  --no-redis          measures only Cashe
  --bullmq DIR        a project that has BullMQ installed; default test/system/redis-libraries
${roundUsage}`;

const ioredisCallers = 100;
/** With fewer requests per connection, a run would mostly measure the opening of connections. */
const requestsPerConnectionMin = 10;
/** redis-benchmark reports a rate of 0 for a run that takes less than a millisecond. */
const requestsMin = 500;
/** A worker fetches its first jobs one at a time, which would dominate a shorter run. */
const jobsPerConcurrencyMin = 100;

type Load = Pick<Trial, 'client' | 'prepare' | 'run'>;

const say = (text: string): void => void process.stdout.write(`${text}\n`);

async function benchmarkLoad(server: PortServer, load: BenchmarkLoadCase): Promise<Load> {
  let endpoints = await server.endpoints();
  if (load.fill !== undefined) await withRedis(endpoints[0]!, load.fill);
  const countMin = Math.max(
    requestsMin,
    requestsPerConnectionMin * load.connections * load.pipeline,
  );
  const runs = new CountedRuns(countMin, (count) => {
    if (load.via === 'all') return redisBenchmarks(endpoints, load, count);
    return redisBenchmark(endpoints.at(load.via === 'follower' ? -1 : 0)!, load, count);
  });
  return {
    prepare: async () => {
      endpoints = await server.endpoints();
      if (load.reset !== undefined) await withRedis(endpoints[0]!, load.reset);
    },
    run: (seconds) => runs.run(seconds),
  };
}

/** Starts servers and load generators, and stops them all at the end. */
class PortBench {
  readonly #options: RoundOptions & PortServerOptions;
  readonly #bullMq: BullMq | undefined;
  readonly #servers: PortServer[] = [];
  readonly #clients = new Map<string, LoadProcess>();

  constructor(options: RoundOptions & PortServerOptions, bullMq: BullMq | undefined) {
    this.#options = options;
    this.#bullMq = bullMq;
  }

  async start(cases: readonly PortCase[], hasRedis: boolean): Promise<void> {
    const systems = portSystemsOf(this.#options.baseline, hasRedis);
    const { ioThreads } = this.#options;
    if (ioThreads) systems.splice(systems.indexOf('Cashe') + 1, 0, 'Threads');
    if (hasRedis) systems.splice(-1, 0, ioThreads ? 'Valkey' : 'Bare');
    // Redis starts first, so that a missing installation is reported at once.
    for (const system of systems.toReversed()) {
      if (!cases.some((one) => runsOn(system, one))) continue;
      this.#servers.unshift(await startPortServer(system, this.#options));
    }
  }

  async measure(cases: readonly PortCase[]): Promise<Series[]> {
    const trials: Trial[] = [];
    for (const one of cases) {
      const { name, load } = one;
      for (const server of this.#servers.filter(({ system }) => runsOn(system, one))) {
        const { system, servers } = server;
        trials.push({ caseName: name, system, servers, ...(await this.#loadOf(server, load)) });
      }
    }
    const series = await runRounds(trials, this.#options);
    const { profileDir, seconds } = this.#options;
    if (profileDir === undefined) return series;
    for (const trial of trials) {
      for (const summary of await profile(trial, seconds, profileDir)) say(`\n${summary}`);
    }
    return series;
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#clients.values()].map((client) => client.stop()));
    await Promise.all(this.#servers.map((server) => server.stop()));
  }

  async #loadOf(server: PortServer, load: PortCase['load']): Promise<Load> {
    if (load.kind === 'redis-benchmark') return benchmarkLoad(server, load);
    if (load.kind === 'stream') return streamLoad(() => server.endpoint(), load.count);
    if ('clients' in load) {
      const client = await this.#clientOf(server, load.kind, load.clients);
      const request = { op: load.op, callers: load.clients, valueBytes: value64.length } as const;
      return { client, run: (seconds) => client.run({ ...request, seconds }) };
    }
    if (load.kind === 'ioredis') {
      const client = await this.#clientOf(server, 'redis', 1);
      const request = { op: load.op, callers: ioredisCallers, valueBytes: value64.length };
      return { client, run: (seconds) => client.run({ ...request, seconds }) };
    }
    const runs = new CountedRuns(jobsPerConcurrencyMin * load.concurrency, async (count) =>
      runJobs(this.#bullMq as BullMq, await server.endpoint(), load.concurrency, count),
    );
    return { run: (seconds) => runs.run(seconds) };
  }

  async #clientOf(
    server: PortServer,
    kind: 'sdk' | 'grpc' | 'redis',
    clients: number,
  ): Promise<LoadProcess> {
    const { system, servers } = server;
    const name = `${system} ${kind} ${clients}`;
    const known = this.#clients.get(name);
    if (known !== undefined) return known;
    const client = new LoadProcess();
    this.#clients.set(name, client);
    const endpoint =
      kind !== 'redis' && 'leader' in servers
        ? (await servers.leader()).clientAddress
        : await server.endpoint();
    await client.connect([endpoint], kind, { clients, certsDir: this.#options.certsDir });
    await client.fill(value64.length);
    return client;
  }
}

function ratioColumnsOf(cases: readonly PortCase[]): RatioColumn[] {
  const versusOf = (caseName: string): string =>
    cases.find(({ name }) => name === caseName)?.versus ?? '';
  return [
    systemRatio('Cashe', 'Baseline'),
    systemRatio('Threads', 'Cashe'),
    systemRatio('Cashe', 'Bare'),
    systemRatio('Cashe', 'Redis'),
    { title: 'Reference', cell: (_, name) => versusOf(name) },
    {
      title: 'Cashe : its reference',
      cell: (find, name) => ratioText(find('Cashe'), find('Cashe', versusOf(name))),
    },
  ];
}

async function run(args: readonly string[]): Promise<number> {
  const flag = { type: 'boolean', default: false } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      cases: { type: 'string' },
      nodes: { type: 'string', default: '3' },
      'io-threads': { type: 'string', default: '0' },
      tls: { type: 'string' },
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
  const options = {
    ...roundOptionsOf(values),
    nodes: wholeNumber('nodes', values.nodes, 1, 9),
    ioThreads: wholeNumber('io-threads', values['io-threads'], 0, 16),
    certsDir: values.tls,
  };
  let cases = selectCases(values.cases);
  if (values.tls !== undefined && cases.some(({ group }) => group !== 'grpc')) {
    throw new UsageError('--tls works only with --cases grpc');
  }
  say(`${machineText(describeMachine(options.dataDir))}\nRedis ${redisVersion() ?? 'is missing'}`);
  const needsBullMq = cases.some(({ group }) => group === 'bullmq');
  const bullMq = needsBullMq ? loadBullMq(values.bullmq) : undefined;
  if (needsBullMq && bullMq === undefined) {
    say(
      `skipping BullMQ, which is not installed: npm ci --omit=optional --prefix ${values.bullmq}`,
    );
    cases = cases.filter(({ group }) => group !== 'bullmq');
    if (cases.length === 0) return 1;
  }
  const bench = new PortBench(options, bullMq);
  const series: Series[] = [];
  try {
    await bench.start(cases, !values['no-redis']);
    for (const name of new Set(cases.map(({ group }) => group))) {
      series.push(...(await bench.measure(cases.filter(({ group }) => group === name))));
      process.stderr.write(`measured ${name}\n`);
    }
  } finally {
    await bench.stop();
    // Print the finished groups even if a later one failed.
    if (series.length > 0) {
      say(`\n${rateTable(series, ratioColumnsOf(cases))}\n\n${costTable(series)}`);
      say(`\n${mainThreadTable(series, options.baseline === undefined ? 'Cashe' : 'Baseline')}`);
    }
  }
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('redis', usage, () => run(args));
}
