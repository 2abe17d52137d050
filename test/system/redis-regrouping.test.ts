import { balanced, ClusterProcess, nodeStatus } from '@cashe/bench';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { casheCommand } from './support/example-cluster.js';
import { Project } from './support/projects.js';
import { Scenario } from './support/scenario.js';

/** Generous, so that a busy machine fails no test. */
const timeoutMs = 60_000;
const caseMs = 10 * timeoutMs;

const project = new Project();
let cluster: ClusterProcess;
let queue: Scenario;

beforeAll(() => project.installRedisLibraries());
afterAll(async () => {
  queue?.kill('SIGTERM');
  await queue?.outcome;
  await cluster?.stop('kill');
  await project.remove();
});

it(
  'BullMQ, first started after the split, gets and loses its key group under load',
  async () => {
    cluster = await ClusterProcess.start({
      size: 3,
      args: ['--redisaddr=127.0.0.1:0', '--eviction=noeviction'],
      config: { limits: { call_deadline_ms: timeoutMs } },
    });
    const { clientAddress } = cluster.node(0);
    const via = [`--endpoint=${clientAddress}`, `--timeout=${timeoutMs}`];
    const cashe = (...args: string[]) =>
      project.run(process.execPath, casheCommand, ...args, ...via);
    await cashe('split', '0');
    await balanced(cluster, 3);
    const { redisAddress } = await nodeStatus(clientAddress, timeoutMs);
    const args = ['scaling/busy_bullmq.js', `redis://${redisAddress}`];
    queue = new Scenario(project, process.execPath, args, caseMs);
    /** Lets more jobs run, and returns the number of shards that have keys. */
    const work = async (): Promise<number> => {
      queue.sendLine('work');
      if ((await queue.nextLine()) === undefined) throw new Error((await queue.outcome).stderr);
      const { groups } = await nodeStatus(clientAddress, timeoutMs);
      return groups.filter(({ entries }) => entries > 0).length;
    };
    expect(await work()).toBe(3);
    await cashe('config', 'set', 'cluster.key_groups', 'bull:*');
    expect(await work()).toBe(1);
    await cashe('config', 'set', 'cluster.key_groups', 'none');
    expect(await work()).toBe(3);
    queue.closeInput();
    expect(await queue.outcome).toMatchObject({ exit: 0, stderr: '' });
    await cluster.waitUntilEqual(timeoutMs);
  },
  caseMs,
);
