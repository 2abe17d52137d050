/** Command-line options of `npm run bench -- workloads`. */
import {
  listOf,
  parseCommand,
  secondsOf,
  wholeNumber,
  wholeNumbers,
} from '../common/command-line.js';
import { LOW_RATE_WARM_UP_SECONDS } from '../common/warm-up.js';
import type { ApplicationRun } from '../load/load-messages.js';
import { type RoundOptions, roundFlags, roundOptionsOf, roundUsage } from '../rounds/options.js';

const caseNames = ['pages', 'requests', 'sizes', 'batches'] as const;
const systemNames = ['sdk', 'port', 'grpc', 'redis', 'redis-replicated', 'etcd'] as const;
type SystemName = (typeof systemNames)[number];
/** These clients share their servers. */
const onCashe: readonly SystemName[] = ['sdk', 'port', 'grpc'];

export interface WorkloadOptions extends RoundOptions {
  readonly cases: readonly (typeof caseNames)[number][];
  readonly systems: readonly SystemName[];
  readonly rates: Readonly<Record<ApplicationRun['workload'], number>>;
  readonly applicationSeconds: number;
  /** Per application and system. */
  readonly applicationWarmupSeconds: number;
  readonly cacheBytes: number;
  readonly valueBytes: readonly number[];
}

export const workloadsUsage: string = `usage: npm run bench -- workloads [options]

Measures three nodes through the SDK, ioredis and unary gRPC, beside Redis and etcd. The cases are:

  pages      a full read-through cache at a fixed rate, through one client: skewed keys, TTLs, and
             values of up to 2 MB with a median of 2 KB; reports the latency of hits
  requests   the same cache; each request renews a session and counts towards a rate limit, then
             reads three pages, and then publishes an event; reports the latency of requests
  sizes      sets and gets of each size, by 16 clients with one request each; fewer above 1.25 MB
  batches    sets and gets of 64 bytes, by one client with 1,000 requests

  --cases LIST        default all
  --systems LIST      some of ${systemNames.join(', ')}; default all,
                      but etcd only without delays; the last two run no application
  --pages-rate N      per second; default 2000
  --requests-rate N   per second; default 300
  --app-seconds N     duration of each run of pages and requests; default 5
  --cache-mib N       default 256
  --value-bytes LIST  default 64,1000,10000,100000,1000000,10000000
${roundUsage}

The Redis port and Redis are called through ioredis, with auto-pipelining in the case batches. Unary
calls go to the leader of Cashe or etcd through grpc-js, without TLS or idempotency keys.

Without --warm-up, the applications first run on Cashe for ${LOW_RATE_WARM_UP_SECONDS} s in total,
because V8 compiles for that long at their rates. A case on Redis runs as long as one on Cashe.`;

export function isApplication(name: string): name is ApplicationRun['workload'] {
  return name === 'pages' || name === 'requests';
}

/** Returns undefined for --help. */
export function parseWorkloadOptions(args: readonly string[]): WorkloadOptions | undefined {
  const text = { type: 'string' } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      cases: { ...text, default: caseNames.join() },
      systems: text,
      'pages-rate': { ...text, default: '2000' },
      'requests-rate': { ...text, default: '300' },
      'app-seconds': { ...text, default: '5' },
      'cache-mib': { ...text, default: '256' },
      'value-bytes': { ...text, default: '64,1000,10000,100000,1000000,10000000' },
      ...roundFlags,
      'warm-up': text,
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return undefined;
  const warmUp = values['warm-up'];
  const rounds = roundOptionsOf({ ...values, 'warm-up': warmUp ?? roundFlags['warm-up'].default });
  const isDelayed = rounds.delays.roundTripMs + rounds.delays.syncMs > 0;
  const possible = systemNames.filter((name) => name !== 'etcd' || !isDelayed);
  const cases = listOf('cases', values.cases, caseNames);
  const systems = listOf('systems', values.systems ?? possible.join(), possible);
  const sharingCount =
    cases.filter(isApplication).length * systems.filter((name) => onCashe.includes(name)).length;
  const sharedSeconds = LOW_RATE_WARM_UP_SECONDS / (sharingCount || 1);
  return {
    ...rounds,
    cases,
    systems,
    applicationWarmupSeconds: warmUp === undefined ? sharedSeconds : rounds.warmupSeconds,
    rates: {
      pages: wholeNumber('pages-rate', values['pages-rate'], 1, 100_000),
      requests: wholeNumber('requests-rate', values['requests-rate'], 1, 100_000),
    },
    applicationSeconds: secondsOf('app-seconds', values['app-seconds']),
    cacheBytes: wholeNumber('cache-mib', values['cache-mib'], 16, 512) * 2 ** 20,
    valueBytes: wholeNumbers('value-bytes', values['value-bytes'], 1, 16_000_000),
  };
}
