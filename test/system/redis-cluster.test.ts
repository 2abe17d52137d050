// Stock cluster clients on the cluster port. Each responds to a line of input: to `round` with the
// sum of its 30 counters, which it increments, and to `list` with the number of its primaries and
// of the counters that they have. Two also subscribe to 30 shard channels, and respond to `heard`
// with the number of new messages. The tests run in order.
import { balanced, ClusterProcess, ExtraPorts, shrinkTo, waitUntil } from '@cashe/bench';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { RespClient } from '../../packages/server/test/support/resp-client.js';
import { Project } from './support/projects.js';
import { Scenario } from './support/scenario.js';

jest.setTimeout(600_000);
const timeoutMs = 120_000;
const KEY_COUNT = 30;
const subscribers = ['ioredis', 'node-redis'];
const project = new Project();
const clients = new Map<string, Scenario>();
let cluster: ClusterProcess;
let ports: string[];

async function ask(name: string, line: string): Promise<string> {
  const client = clients.get(name);
  client.sendLine(line);
  return (await client.nextLine()) ?? JSON.stringify(await client.outcome);
}

async function subscribe(): Promise<void> {
  for (const name of subscribers) {
    await waitUntil(
      `${name} to subscribe`,
      timeoutMs,
      async () => (await ask(name, 'subscribe')) === 'ok' || undefined,
    );
  }
}

async function primaryPorts(port: string): Promise<string[]> {
  const client = new RespClient(`127.0.0.1:${port}`);
  const map = await client.call('CLUSTER', 'SLOTS').finally(() => client.close());
  return [...new Set(map.map(([, , primary]) => String(primary[1])))];
}

/** Waits until each shard channel has `copies` subscriptions, and its client gets as many. */
async function expectMessages(copies: number, port: string): Promise<void> {
  for (const name of subscribers) {
    const commands = Array.from({ length: KEY_COUNT }, (_, at) => `SPUBLISH ${name}:${at} hello`);
    await waitUntil(`${copies} of each message for ${name}`, timeoutMs, async () => {
      // A channel may be on its way to another node, so one attempt is not enough.
      if (copies === 0) await ask(name, 'unsubscribe');
      const client = new RespClient(`127.0.0.1:${port}`);
      const receivers = await client.pipeline(...commands).finally(() => client.close());
      expect(await ask(name, 'heard')).toBe(`${copies * KEY_COUNT}`);
      expect(receivers).toEqual(commands.map(() => copies));
      return true;
    });
  }
}

/** Waits until every client works, has the present map, and finds all its keys by that. */
async function expectFollowing(primariesMin: number, port = ports[0]): Promise<void> {
  const follow = (name: string) =>
    waitUntil(`${name} on all primaries`, timeoutMs, async () => {
      const { length } = await primaryPorts(port);
      expect(length).toBeGreaterThanOrEqual(primariesMin);
      expect(await ask(name, 'round')).toMatch(/^\d+$/);
      expect(await ask(name, 'list')).toBe(`${length} ${KEY_COUNT}`);
      return true;
    });
  await Promise.all([...clients.keys()].map(follow));
  await expectMessages(1, port);
}

/** Runs rounds during the event. Returns those that failed, or did not add one to each key. */
async function errorsDuring(event: () => Promise<unknown>): Promise<string[]> {
  const errors: string[] = [];
  const sums = new Map<string, number>();
  let isOver = false;
  const work = async () => {
    while (!isOver) {
      for (const name of clients.keys()) {
        const [last, reply] = [sums.get(name), await ask(name, 'round')];
        if (!(last ? Number(reply) === last + KEY_COUNT : Number(reply)))
          errors.push(`${name}: ${reply}`);
        sums.set(name, Number(reply));
      }
    }
  };
  const end = () => {
    isOver = true;
  };
  await Promise.all([work(), event().finally(end)]);
  return errors;
}

beforeAll(async () => {
  await project.installRedisLibraries();
  const routes = new ExtraPorts('redis-cluster-addr');
  cluster = await ClusterProcess.start({ routes, args: ['--slot-hash=redis', '--auto-split=on'] });
  ports = cluster.endpoints.map((one) => routes.of(one).split(':')[1]);
  const start = (name, command, ...args) =>
    clients.set(name, new Scenario(project, command, [...args, name, ...ports], 1_800_000));
  for (const name of ['ioredis', 'ioredis-pipelines', 'node-redis']) {
    start(name, process.execPath, 'cluster/node-clients.js');
  }
  start('redis-py', '/usr/bin/python3', 'cluster/redis-py.py');
  await subscribe();
  await expectFollowing(1);
});
afterAll(async () => {
  for (const client of clients.values()) client.kill();
  await Promise.all([...clients.values()].map(({ outcome }) => outcome));
  await cluster?.stop('kill');
  await project.remove();
});

it('clients follow a growing cluster without an error', async () => {
  const errors = await errorsDuring(async () => {
    await cluster.startJoiners(1, ['--redis-cluster-addr=127.0.0.1:0']);
    await balanced(cluster, 4);
  });
  // A command may miss its deadline on a loaded machine.
  expect(errors.filter((error) => !/TRYAGAIN|UNKNOWN/.test(error))).toEqual([]);
  await expectFollowing(3);
});

it('clients can unsubscribe from shard channels that have moved', async () => {
  await expectMessages(0, ports[0]);
  await subscribe();
});

it('redis-cli and redis-benchmark use the map', async () => {
  for (const port of ports) await project.run('redis-cli', '-c', '-p', port, 'INCR', 'cli');
  expect(await project.run('redis-cli', '-c', '-p', ports[0], 'GET', 'cli')).toMatch(/^3$/m);
  const load = ['--cluster', '-c', '8', '-n', '200', '-t', 'get', '-q'];
  expect(await project.run('redis-benchmark', '-p', ports[0], ...load)).toMatch(
    /GET: .* per second/,
  );
});

it('clients leave a primary that is killed', async () => {
  const primaries = await primaryPorts(ports[0]);
  const index = ports.findLastIndex((port) => primaries.includes(port));
  await cluster.node(index).kill('SIGKILL');
  await expectFollowing(1, ports[(index + 1) % 3]);
  cluster.node(index).start();
  await cluster.waitUntilServing();
});

it('clients follow a shrinking cluster', async () => {
  const errors = await errorsDuring(() => shrinkTo(cluster, 3));
  // Some clients report the closed connection to the node that has left.
  expect(errors.filter((error) => /MOVED|redirect|TTL exhausted/i.test(error))).toEqual([]);
  await expectFollowing(1);
});
