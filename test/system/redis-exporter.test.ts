// Debian's prometheus-redis-exporter must find the metrics of the usual Redis dashboard.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { freePorts, waitUntil } from '@cashe/bench';
import { expect, it } from '@jest/globals';
import { startRedisNodes } from '../../packages/server/test/support/redis-nodes.js';

const dashboard = `uptime_in_seconds connected_clients memory_used_bytes memory_max_bytes
  memory_used_rss_bytes memory_used_peak_bytes commands_processed_total keyspace_hits_total
  keyspace_misses_total net_input_bytes_total net_output_bytes_total config_maxclients
  cpu_user_seconds_total commands_duration_seconds_total{cmd="set"}`.split(/\s+/);

it('redis_exporter reports true values and logs no error', async () => {
  const cluster = await startRedisNodes(1);
  const [port] = await freePorts(1);
  const exporter = spawn('prometheus-redis-exporter', [
    `-redis.addr=redis://${cluster.nodes[0].redisAddress}`,
    `-web.listen-address=127.0.0.1:${port}`,
  ]);
  const closed = once(exporter, 'close');
  let log = '';
  exporter.stderr.on('data', (text) => {
    log += text;
  });
  try {
    await cluster.connect().pipeline('SET a 1', 'SET b 1 EX 900', 'GET a', 'GET no', 'LLEN a');
    const page = await waitUntil('the metrics', 60_000, async () =>
      (await fetch(`http://127.0.0.1:${port}/metrics`)).text(),
    );
    const samples = [...page.matchAll(/^redis_(\S+) (\S+)$/gm)];
    const metrics = Object.fromEntries(samples.map(([, name, value]) => [name, Number(value)]));
    expect(dashboard.filter((name) => !(metrics[name] >= 0))).toEqual([]);
    expect(metrics).toMatchObject({
      up: 1,
      'db_keys{db="db0"}': 2,
      'db_keys_expiring{db="db0"}': 1,
      'commands_total{cmd="set"}': 2,
      'errors_total{err="WRONGTYPE"}': 1,
      blocked_clients: 0,
      evicted_keys_total: 0,
      expired_keys_total: 0,
      rejected_connections_total: 0,
    });
    expect(log).toMatch(/level=info/);
    expect(log).not.toMatch(/level=error/);
  } finally {
    exporter.kill();
    await Promise.allSettled([closed, cluster.stop()]);
  }
});
