/** Command-line options of `npm run bench`. */

import { oneOf, parseCommand, wholeNumber, wholeNumbers } from '../common/command-line.js';
import { type LoadOp, loadOps } from '../load/load-messages.js';
import type { LoadCase, Timing } from './measure.js';

const profileTargets = ['client', 'leader', 'followers'] as const;
export type ProfileTarget = (typeof profileTargets)[number];

export interface BenchOptions {
  readonly timing: Timing;
  readonly cases: readonly LoadCase[];
  readonly json: boolean;
  readonly profile: ProfileTarget | undefined;
  readonly dataDir: string | undefined;
  readonly groups: number;
}

export const benchUsage = `usage: npm run bench -- [options]
       npm run bench -- SUBCOMMAND [options]

Measures a cluster of three server processes on this machine, on loopback, with the log synced to
disk before every response. The load generator runs in a separate process.

  --ops LIST          any of set and get (SDK), unary (sets with the generated gRPC client) and
                      rest (sets over keep-alive HTTP); default all
  --callers LIST      concurrent requests; default 1,10,100,1000
  --value-bytes LIST  default 64,1024
  --seconds N         duration of each run; default 3
  --warm-up N         seconds before the first run of each case; default 1
  --runs N            runs per case, of which the median is shown; default 3
  --groups N          number of shards; default 1
  --data-dir DIR      disk to measure; default the system's temporary directory
  --profile WHO       client, leader or followers: writes their CPU profiles
  --json              print all measurements as JSON

Subcommands (each has its own --help):
  light       CPU time and wake-ups of a quiet cluster, compared with etcd
  redis       the Redis port, compared with Redis
  memory      resident bytes per entry and per connection, compared with Redis
  trace       hit ratio on an access trace, compared with an exact LRU cache
  mixed       how large values affect the latency of small ones
  split       speed on three shards compared with one
  growth      scaling as nodes are added
  caching     stale reads and request times of an application that caches rows
  blog        the same for a blog on PostgreSQL that has no invalidation code
  keyed       the cost of an idempotency key
  leadership  failover time and spurious elections

To compare Cashe with other servers, see: npm run bench -- --compare --help`;

/** Returns undefined for --help. */
export function parseBenchOptions(args: readonly string[]): BenchOptions | undefined {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean', default: false } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      ops: { ...text, default: loadOps.join(',') },
      callers: { ...text, default: '1,10,100,1000' },
      'value-bytes': { ...text, default: '64,1024' },
      seconds: { ...text, default: '3' },
      'warm-up': { ...text, default: '1' },
      runs: { ...text, default: '3' },
      groups: { ...text, default: '1' },
      'data-dir': text,
      profile: text,
      json: flag,
      help: flag,
    },
  });
  if (values.help) return undefined;
  const ops = values.ops.split(',').map((word) => oneOf('ops', word, loadOps));
  const sizes = wholeNumbers('value-bytes', values['value-bytes'], 0, 1_048_576);
  const callers = wholeNumbers('callers', values.callers, 1, 10_000);
  const { profile } = values;
  return {
    timing: {
      seconds: wholeNumber('seconds', values.seconds, 1, 3_600),
      warmupSeconds: wholeNumber('warm-up', values['warm-up'], 0, 3_600),
      runs: wholeNumber('runs', values.runs, 1, 99),
    },
    cases: casesOf(ops, sizes, callers),
    json: values.json,
    profile: profile === undefined ? undefined : oneOf('profile', profile, profileTargets),
    dataDir: values['data-dir'],
    groups: wholeNumber('groups', values.groups, 1, 12),
  };
}

function casesOf(
  ops: readonly LoadOp[],
  sizes: readonly number[],
  callers: readonly number[],
): LoadCase[] {
  return ops.flatMap((op) =>
    sizes.flatMap((valueBytes) => callers.map((count) => ({ op, valueBytes, callers: count }))),
  );
}
