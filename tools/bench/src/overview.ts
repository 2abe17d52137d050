/** `npm run bench` without a known benchmark: lists the benchmarks. */
import { runCommand, say, UsageError } from './common/command-line.js';

const usage = `usage: npm run bench -- BENCHMARK [options]

Each benchmark has its own --help. For throughput, start with grpc.

  hit           the time of a request that reads a few cached rows, compared with Redis and etcd
  grpc          unary calls compared with etcd, and the Node.js clients compared with Redis
  typescript    the generated calls and the SDK's methods, compared with etcd's npm client
  caching       stale reads and request times of an application that caches rows
  blog          the same for a blog on PostgreSQL that has no invalidation code
  light         CPU time and wake-ups of a quiet cluster, compared with etcd
  registrations CPU time for 10,000 registered keys, compared with etcd's leases
  redis         the Redis port, compared with Redis
  follow        the write rates that cashe import --follow can copy
  transactions  MULTI across two shards compared with one
  memory        resident bytes per entry and per connection, compared with Redis
  limit         peak memory of full nodes under a real memory limit
  split         speed on three shards compared with one
  growth        scaling as nodes are added
  leadership    failover time and spurious elections`;

export function main([name = '--help']: readonly string[]): Promise<void> {
  return runCommand('bench', usage, async () => {
    if (name !== '--help') throw new UsageError(`there is no benchmark named ${name}`);
    say(usage);
    return 0;
  });
}
