import { dirname, extname, join } from 'node:path';
import { ClusterProcess, nodeStatus, waitUntil } from '@cashe/bench';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RespClient } from '../../packages/server/test/support/resp-client.js';
import { Project } from './support/projects.js';

/** Each workload's file, and the arguments that it gets after the node's URL. */
const workloads: readonly (readonly [title: string, file: string, ...args: string[]])[] = [
  ['BullMQ trims, cleans and drains a backlog, and removes a large flow', 'bullmq.js'],
  ['Celery returns large results, also of a chord', 'celery_tasks.py'],
  ['RQ enqueues and removes 10,000 jobs', 'rq_jobs.py'],
  ['Django caches 2,000 values at once, and a page of 2 MB', 'django_cache.py'],
  ['redis-py caches a value until it changes', 'redis_py_cache.py'],
  ['Rails caches 2,000 values at once, and overwrites one with 2 MB', 'rails_cache.rb'],
  ['Laravel moves 10,000 delayed jobs at once', 'laravel.php'],
  ['single commands handle collections of 200,000 elements', 'commands.js', 'collections'],
  ['a transaction has 50,000 commands', 'commands.js', 'transaction'],
  ['scripts make 100,000 writes and decode 5 MB of JSON', 'commands.js', 'scripts'],
  ['KEYS searches a million keys, which do not slow another database', 'commands.js', 'keys'],
  // This one comes last, because it changes the eviction policy.
  ['Symfony invalidates a tag of 6,000 items', 'symfony_cache.php'],
];
/** Generous, so that a busy machine fails no test. */
const timeoutMs = 60_000;
const workloadMsMax = 15 * timeoutMs;
/** Above most stalls that a busy machine causes, and below the duration of many commands here. */
const raft = { stickiness_ms: 500, election_ms_min: 800, election_ms_max: 1000 };
/** A busy machine may still cause an election. Long commands without pauses would cause many. */
const ELECTIONS_MAX = 3;

const project = new Project();
const interpreters: Record<string, string> = {
  '.js': process.execPath,
  '.php': '/usr/bin/php',
  '.rb': '/usr/bin/ruby',
};
let cluster: ClusterProcess;
let firstTerm: number;

async function followerAddresses(): Promise<string[]> {
  const leader = await cluster.leader(timeoutMs);
  const followers = cluster.nodes.filter((node) => node !== leader);
  const statuses = followers.map(({ clientAddress }) => nodeStatus(clientAddress, timeoutMs));
  return (await Promise.all(statuses)).map(({ redisAddress }) => redisAddress);
}

async function currentTerm(): Promise<number> {
  const { clientAddress } = await cluster.leader(timeoutMs);
  return (await nodeStatus(clientAddress, timeoutMs)).groups[0].term;
}

/** Increments and reads a counter until `work` has settled. */
async function countDuring(client: RespClient, work: Promise<unknown>): Promise<void> {
  let isDone = false;
  const stop = () => (isDone = true);
  work.then(stop, stop);
  const replies: unknown[] = [];
  await waitUntil('the workload ends', workloadMsMax, async () => {
    replies.push(await client.pipeline('INCR counter', 'GET counter').catch(String));
    return isDone ? true : undefined;
  });
  expect(replies).toEqual(replies.map((_, at) => [at + 1, `${at + 1}`]));
}

beforeAll(async () => {
  const celery = await project.run('sh', '-c', 'command -v celery');
  interpreters['.py'] = join(dirname(celery.trim()), 'python');
  await project.installRedisLibraries();
  // Only the time limits are not the defaults, because tests must pass on a busy machine.
  const limits = { call_deadline_ms: timeoutMs };
  const config = { cache: { max_command_ms: timeoutMs }, limits, raft };
  cluster = await ClusterProcess.start({ args: ['--redisaddr=127.0.0.1:0'], config });
  firstTerm = await currentTerm();
});

afterAll(async () => {
  await cluster?.stop('kill');
  project.remove();
});

it.each(workloads.map(([title, file, ...args]) => [title, file, args]))(
  '%s',
  async (_title, file, args) => {
    const [address, otherAddress] = await followerAddresses();
    const bystander = new RespClient(otherAddress);
    try {
      expect(await bystander.pipeline('FLUSHALL', 'SELECT 15')).toEqual(['+OK', '+OK']);
      const interpreter = interpreters[extname(file)];
      const work = project.run(interpreter, `workloads/${file}`, `redis://${address}`, ...args);
      const counting = countDuring(bystander, work);
      await Promise.allSettled([work, counting]);
      await Promise.all([work, counting]);
    } finally {
      bystander.close();
    }
  },
);

it('the nodes end with the same data, and the leader has stayed', async () => {
  expect(await cluster.waitUntilEqual(timeoutMs)).toHaveLength(3);
  expect((await currentTerm()) - firstTerm).toBeLessThanOrEqual(ELECTIONS_MAX);
});

describe.each(['noeviction', 'volatile-lru'])('a cluster that is full under %s', (policy) => {
  let full: ClusterProcess;
  let address: string;

  beforeAll(async () => {
    const args = ['--redisaddr=127.0.0.1:0', '--max-bytes=1MiB', `--eviction=${policy}`];
    const config = { limits: { call_deadline_ms: timeoutMs } };
    full = await ClusterProcess.start({ size: 1, args, config });
    address = (await nodeStatus(full.node(0).clientAddress, timeoutMs)).redisAddress;
  });
  afterAll(() => full?.stop('kill'));

  it.each([
    ['BullMQ', 'full_bullmq.js'],
    ['Celery', 'full_celery.py'],
    ['RQ', 'full_rq.py'],
  ])('is drained by %s', async (_title, file) => {
    const client = new RespClient(address);
    await client.call('FLUSHALL').finally(() => client.close());
    await project.run(interpreters[extname(file)], `workloads/${file}`, `redis://${address}`);
  });
});
