/**
 * A Redis Cluster in the shape of a Cashe cluster: one primary on three nodes, and otherwise one on
 * each node. A primary has its two replicas on the next nodes, and every server syncs each write.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { REDIS_SLOT_COUNT } from '@cashe/codec';
import type { Subprocess } from '@cashe/server/runtime';
import { withRedis } from '../clients/redis-client.js';
import { freePorts } from '../cluster/free-ports.js';
import { waitUntil } from '../cluster/wait-until.js';
import { mainThreadMicros } from '../common/thread-time.js';
import { startForeign } from '../compare/foreign-process.js';
import { median } from '../rounds/ratios.js';
import { runClusterClient } from './cluster-client.js';

const COPIES = 3;
const OPS_PER_ROUND = 200_000;
const waitMsMax = 60_000;
const program = { command: 'redis-server', debianPackage: 'redis-server' };

/** Returns the busiest node's µs per SET and per GET. A node's time is that of all its servers. */
export async function redisClusterCosts(
  nodes: number,
  callersPerNode: number,
  rounds: number,
): Promise<number[]> {
  const count = COPIES * (nodes === COPIES ? 1 : nodes);
  const ports = await freePorts(2 * count);
  const busPorts = ports.splice(count);
  const home = mkdtempSync(join(tmpdir(), 'cashe-redis-cluster-'));
  const servers: Subprocess[] = [];
  const measure = async (op: 'set' | 'get'): Promise<number> => {
    const before = servers.map(({ child }) => mainThreadMicros(child));
    const { ops } = await runClusterClient(
      `127.0.0.1:${ports[0]}`,
      { op, nodes, callersPerNode },
      OPS_PER_ROUND,
    );
    const micros = new Array<number>(nodes).fill(0);
    for (const [at, { child }] of servers.entries()) {
      const node = (Math.floor(at / COPIES) + (at % COPIES)) % nodes;
      micros[node]! += mainThreadMicros(child) - before[at]!;
    }
    return Math.max(...micros) / ops;
  };
  try {
    for (const [at, port] of ports.entries()) servers.push(await start(home, port, busPorts[at]!));
    await formCluster(ports, busPorts);
    const [sets, gets]: [number[], number[]] = [[], []];
    for (let round = 0; round < rounds; round++) sets.push(await measure('set'));
    for (let round = 0; round < rounds; round++) gets.push(await measure('get'));
    return [median(sets), median(gets)];
  } finally {
    for (const { child } of servers) child.kill('SIGKILL');
    await Promise.all(servers.map(({ exited }) => exited));
    rmSync(home, { recursive: true, force: true });
  }
}

function start(home: string, port: number, busPort: number): Promise<Subprocess> {
  const dir = mkdtempSync(join(home, 'server-'));
  const options = {
    bind: '127.0.0.1',
    port,
    dir,
    save: '',
    appendonly: 'yes',
    appendfsync: 'always',
    'auto-aof-rewrite-percentage': 0,
    'cluster-enabled': 'yes',
    'cluster-port': busPort,
    'repl-diskless-sync-delay': 0,
  };
  const args = Object.entries(options).flatMap(([name, value]) => [`--${name}`, `${value}`]);
  return startForeign(program, args, join(dir, 'log'));
}

/** Every third server becomes a primary, and the next two its replicas. */
async function formCluster(ports: readonly number[], busPorts: readonly number[]): Promise<void> {
  const until = (at: number, command: string, expected = ''): Promise<string> =>
    waitUntil(command, waitMsMax, async () => {
      const [name = '', ...args] = command.split(' ');
      const reply = String(
        await withRedis(`127.0.0.1:${ports[at]}`, (redis) => redis.call(name, args)),
      );
      return reply.includes(expected) ? reply : undefined;
    });
  const edge = (at: number): number => Math.floor((REDIS_SLOT_COUNT * at) / ports.length);
  for (const at of ports.keys()) {
    if (at % COPIES === 0)
      await until(at, `CLUSTER ADDSLOTSRANGE ${edge(at)} ${edge(at + COPIES) - 1}`);
    if (at > 0) await until(at, `CLUSTER MEET 127.0.0.1 ${ports[0]} ${busPorts[0]}`);
  }
  const replicas = [...ports.keys()].filter((at) => at % COPIES > 0);
  for (const at of replicas) {
    await until(at, `CLUSTER REPLICATE ${await until(at - (at % COPIES), 'CLUSTER MYID')}`);
  }
  for (const at of replicas) await until(at, 'INFO replication', 'master_link_status:up');
  for (const at of ports.keys()) await until(at, 'CLUSTER INFO', 'cluster_state:ok');
}
