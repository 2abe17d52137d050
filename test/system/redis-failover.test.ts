import { ClusterProcess, nodeStatus, waitUntil } from '@cashe/bench';
import { ProxiedMembers } from '@cashe/chaos';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { RespClient } from '../../packages/server/test/support/resp-client.js';
import { Project } from './support/projects.js';
import { Scenario } from './support/scenario.js';

const timeoutMs = 90_000;
const project = new Project();
let cluster: ClusterProcess;
let routes: ProxiedMembers;
let addresses: string[];
let workers: Scenario[] = [];
let tokenCount = 0;

async function call(index: number, ...commands: string[]) {
  const client = new RespClient(addresses[index]);
  return client.pipeline(...commands).finally(() => client.close());
}

async function startCluster(config: object, args: string[] = []) {
  routes = new ProxiedMembers({ hasRedis: true });
  cluster = await ClusterProcess.start({ routes, config, args });
  const statuses = cluster.nodes.map(({ clientAddress }) => nodeStatus(clientAddress, timeoutMs));
  addresses = (await Promise.all(statuses)).map(({ redisAddress }) => redisAddress);
}

async function stopCluster() {
  await cluster?.stop('kill');
  await routes.close();
}

async function stopWorkers() {
  for (const worker of workers) worker.kill();
  const outcomes = await Promise.all(workers.splice(0).map(({ outcome }) => outcome));
  // Shows the output of a worker that has crashed.
  expect(outcomes.filter(({ exit }) => exit !== 'SIGKILL')).toEqual([]);
}

/** Waits until a new token has reached every worker, both as a message and as a job. */
async function expectDelivery(through: number, names: string[]) {
  const token = `token${++tokenCount}`;
  await waitUntil('every worker has the token', timeoutMs, async () => {
    const late: string[] = [];
    const sends: string[] = [];
    const reads = names.flatMap((name) => [
      `MGET ${name}:heard ${name}:popped`,
      `LLEN ${name}:jobs`,
    ]);
    const replies = await call(through, ...reads);
    for (const name of names) {
      const [[received, popped], queued] = replies.splice(0, 2);
      if (received !== token) sends.push(`PUBLISH ${name} ${token}`);
      // A job is lost if it is popped for a connection that is being closed.
      if (popped !== token && queued === 0) sends.push(`RPUSH ${name}:jobs ${token}`);
      if (received !== token || popped !== token)
        late.push(`${name} has ${received} and ${popped}`);
    }
    if (late.length === 0) return true;
    // Gives the workers time before the next attempt.
    await call(through, ...sends, 'BLPOP empty 0.2');
    throw new Error(late.join('; '));
  });
}

/** Returns the index of the leader, once all workers wait on it. */
async function startWorkersOnLeader(names: string[]): Promise<number> {
  for (;;) {
    await cluster.waitUntilServing();
    const leader = cluster.nodes.indexOf(await cluster.leader(timeoutMs));
    // The leader comes first, so that clients also use it as their sentinel.
    const ports = [addresses[leader], ...addresses.toSpliced(leader, 1)]
      .map((address) => address.split(':')[1])
      .join();
    const isPython = (name) => name.startsWith('redis-py');
    const nodeNames = names.filter((name) => !isPython(name));
    workers = [
      new Scenario(project, process.execPath, ['workers/node-clients.js', ports, ...nodeNames]),
      ...names
        .filter(isPython)
        .map(
          (name) => new Scenario(project, '/usr/bin/python3', ['workers/redis-py.py', ports, name]),
        ),
    ];
    await expectDelivery(leader, names);
    const [list] = await call(leader, 'CLIENT LIST');
    const isThere = names.every((name) => list.includes(` name=${name} `));
    // On a busy machine, an election may have sent some clients elsewhere.
    if (isThere && (await cluster.leader(timeoutMs)) === cluster.node(leader)) return leader;
    await stopWorkers();
  }
}

beforeAll(async () => {
  await project.installRedisLibraries();
});
afterEach(stopWorkers);
afterAll(() => project.remove());

const others = (index: number) => [0, 1, 2].filter((other) => other !== index);
const sentinelClients = ['ioredis-sentinel', 'node-redis-sentinel', 'redis-py-sentinel'];
const clusterClients = ['ioredis-cluster', 'node-redis-cluster'];

describe('with one shard', () => {
  beforeAll(() => startCluster({ redis: { sentinel_name: 'jobs' } }));
  afterAll(stopCluster);

  it('Sentinel clients leave a leader that hangs', async () => {
    const leader = await startWorkersOnLeader(sentinelClients);
    cluster.node(leader).pause();
    await expectDelivery(others(leader)[0], sentinelClients).finally(() => {
      cluster.node(leader).resume();
    });
  });

  it('Sentinel clients leave a leader that is cut off, and it closes its connections', async () => {
    const leader = await startWorkersOnLeader(sentinelClients);
    const [subscriber, blocked] = [0, 1].map(() => new RespClient(addresses[leader]));
    await subscriber.call('SUBSCRIBE', 'news');
    blocked.write('BLPOP empty 0\r\n');
    for (const other of others(leader)) await routes.network.cut(leader, other);
    try {
      await expectDelivery(others(leader)[0], sentinelClients);
      await Promise.all([subscriber.closed, blocked.closed]);
      expect(await call(leader, 'SENTINEL GET-MASTER-ADDR-BY-NAME jobs')).toEqual([null]);
      expect(String(await call(leader, 'CLUSTER SLOTS'))).toMatch(/^-CLUSTERDOWN .*MASTERDOWN/);
    } finally {
      await routes.network.heal();
    }
  });

  it('Sentinel and cluster clients leave a leader that is killed', async () => {
    const names = [...sentinelClients, ...clusterClients];
    const leader = await startWorkersOnLeader(names);
    await cluster.node(leader).kill('SIGKILL');
    await expectDelivery(others(leader)[0], names);
  });
});

describe('with several shards, in announced cluster mode', () => {
  beforeAll(() => startCluster({ redis: { cluster_mode: 'on' } }, ['--groups=3']));
  afterAll(stopCluster);

  it('cluster clients leave a leader that is killed', async () => {
    const names = [...clusterClients, 'redis-py-cluster'];
    const leader = await startWorkersOnLeader(names);
    await cluster.node(leader).kill('SIGKILL');
    await expectDelivery(others(leader)[0], names);
  });
});
