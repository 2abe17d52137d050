// Runs third-party Redis clients and libraries against three real nodes, and kills the leader while
// they work. Each scenario is a program that checks its own results, and all share one failover:
//
// 1. A scenario does the first half of its work, prints `half-way` and waits for a line of input.
// 2. It prints `busy` and keeps working. When all are busy, the leader is killed.
// 3. Its input is closed. It does the second half, checks the final state and exits.
//
// The libraries are installed from redis-libraries/package.json, which keeps them out of the root's
// `npm ci`. Needs redis-cli and Debian's python3-redis, php-cli, php-redis,
// php-laravel-framework and php-symfony-redis-messenger. SCENARIOS=bull selects scenarios by title.
import { cpSync } from 'node:fs';
import { extname, join } from 'node:path';
import { ClusterProcess, nodeStatus, transferLeadership, waitUntil } from '@cashe/bench';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { casheCommand } from './support/example-cluster.js';
import { Project, repository } from './support/projects.js';
import { Scenario } from './support/scenario.js';

/** Each scenario's file, and the arguments that it gets after the nodes' URLs. */
const programs: Readonly<Record<string, readonly [file: string, ...args: string[]]>> = {
  'redis-cli': ['redis-cli.js'],
  'ioredis 5': ['ioredis.js', 'ioredis5'],
  'ioredis 6': ['ioredis.js', 'ioredis'],
  'ioredis with one sentinel, whose node dies,': ['ioredis-sentinel.js'],
  'node-redis 5': ['node-redis.js', 'redis5'],
  'node-redis 6': ['node-redis.js', 'redis'],
  "node-redis's client-side cache": ['node-redis-cache.js'],
  'redis-py': ['redis-py.py'],
  '@keyv/redis': ['keyv.js'],
  'connect-redis': ['connect-redis.js'],
  'rate-limit-redis': ['rate-limit-redis.js'],
  'rate-limiter-flexible': ['rate-limiter-flexible.js'],
  redlock: ['redlock.js'],
  'the Socket.IO adapter': ['socket-io.js', 'createAdapter'],
  'the sharded Socket.IO adapter': ['socket-io.js', 'createShardedAdapter'],
  BullMQ: ['bullmq.js'],
  Bull: ['bull.js'],
  'the Next.js cache handler': ['nextjs.js'],
  Laravel: ['laravel/main.php'],
  'Symfony Messenger': ['symfony-messenger.php'],
};
/** Debian's interpreters see Debian's packages, whichever ones are first on the PATH. */
const interpreters: Readonly<Record<string, string>> = {
  '.py': '/usr/bin/python3',
  '.php': '/usr/bin/php',
};
const selection = new RegExp(process.env['SCENARIOS'] ?? '', 'i');
const selected = Object.entries(programs).filter(([title]) => selection.test(title));
/** Generous, so that a busy machine fails no test. */
const timeoutMs = 60_000;

const project = new Project();
const scenarios = new Map<string, Scenario>();
let cluster: ClusterProcess;

async function startCluster(): Promise<void> {
  cluster = await ClusterProcess.start({
    args: ['--redisaddr=127.0.0.1:0'],
    config: { limits: { call_deadline_ms: timeoutMs } },
  });
  // BullMQ prints a warning under any other policy.
  const connection = [`--endpoint=${cluster.node(0).clientAddress}`, `--timeout=${timeoutMs}`];
  const setting = ['config', 'set', 'cache.eviction', 'noeviction'];
  await project.run(process.execPath, casheCommand, ...setting, ...connection);
}

async function redisUrlOf({ clientAddress }: { clientAddress: string }): Promise<string> {
  return `redis://${(await nodeStatus(clientAddress, timeoutMs)).redisAddress}`;
}

beforeAll(async () => {
  const installed = project.installRedisLibraries();
  const started = startCluster();
  // If one fails, the other must end before the cleanup.
  await Promise.allSettled([installed, started]);
  await Promise.all([installed, started]);

  const leader = await cluster.leader(timeoutMs);
  const survivors = cluster.nodes.filter((node) => node !== leader);
  const urls = await Promise.all([...survivors, leader].map(redisUrlOf));
  for (const [title, [file, ...args]] of selected) {
    const command = interpreters[extname(file)] ?? process.execPath;
    scenarios.set(title, new Scenario(project, command, [`scenarios/${file}`, ...urls, ...args]));
  }
  const all = [...scenarios.values()];
  // On a busy machine, an election may have moved the leadership since the nodes were assigned.
  const restoreLeader = () =>
    waitUntil('the chosen node leads', timeoutMs, async () => {
      if ((await cluster.leader()) === leader) return true;
      await transferLeadership(leader.clientAddress, leader.id, timeoutMs);
      return undefined;
    });

  await Promise.all(all.map((scenario) => scenario.nextLine()));
  await restoreLeader();
  for (const scenario of all) scenario.sendLine();
  await Promise.all(all.map((scenario) => scenario.nextLine()));
  await restoreLeader();
  expect(await leader.kill('SIGKILL')).toEqual({ exitCode: null, signal: 'SIGKILL' });
  for (const scenario of all) scenario.closeInput();
});

afterAll(async () => {
  for (const scenario of scenarios.values()) scenario.kill();
  await Promise.all([...scenarios.values()].map(({ outcome }) => outcome));
  await cluster?.stop('kill');
  project.remove();
});

it.each(selected.map(([title]) => title))('%s works across a failover', async (title) => {
  const outcome = await scenarios.get(title)?.outcome;
  expect(outcome).toEqual({ exit: 0, stdout: ['half-way', 'busy'], stderr: '' });
});

it('examples/bullmq.mjs runs its jobs and retries the one that fails', async () => {
  cpSync(join(repository, 'examples/bullmq.mjs'), project.path('example.mjs'));
  project.env['REDIS_URL'] = await redisUrlOf(await cluster.leader(timeoutMs));
  const output = await project.run(process.execPath, 'example.mjs');
  expect(output).toBe('sent to ada in attempt 1\nsent to bob in attempt 2\n');
});

it('the surviving nodes end with the same data', async () => {
  expect(await cluster.waitUntilEqual(timeoutMs)).toHaveLength(2);
});
