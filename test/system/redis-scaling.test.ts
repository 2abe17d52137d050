import { balanced, ClusterProcess, nodeStatus, shrinkTo } from '@cashe/bench';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';
import { Project } from './support/projects.js';
import { Scenario } from './support/scenario.js';

const CACHE_KIB = 8192;
/** Generous, so that a busy machine fails no test. */
const timeoutMs = 60_000;
const caseMs = 20 * timeoutMs;

const project = new Project();
let cluster: ClusterProcess;
let applications: Scenario;

beforeAll(() => project.installRedisLibraries());

function startCluster(size: number): Promise<ClusterProcess> {
  return ClusterProcess.start({
    size,
    args: ['--redisaddr=127.0.0.1:0', `--max-bytes=${CACHE_KIB}KiB`, '--eviction=volatile-lru'],
    config: { limits: { call_deadline_ms: timeoutMs } },
  });
}

async function startApplications(node: number): Promise<void> {
  const { redisAddress } = await nodeStatus(cluster.node(node).clientAddress, timeoutMs);
  const args = ['scaling/main.js', `redis://${redisAddress}`, process.env['SCENARIOS'] ?? ''];
  applications = new Scenario(project, process.execPath, args, caseMs);
}

afterEach(async () => {
  applications?.kill('SIGTERM');
  await applications?.outcome;
  await cluster?.stop('kill');
});
afterAll(() => project.remove());

async function cashe(...args: string[]): Promise<string> {
  const via = [`--endpoint=${cluster.node(0).clientAddress}`, `--timeout=${caseMs}`];
  const ran = await command([...args, ...via]);
  expect(ran).toMatchObject({ code: 0 });
  return ran.text;
}

async function request(line: string): Promise<string> {
  applications.sendLine(line);
  const reply = await applications.nextLine();
  if (reply === undefined) throw new Error((await applications.outcome).stderr);
  return reply;
}

it(
  'BullMQ, Celery, RQ, Django, Rails, Laravel, Symfony and Keyv work on 3, 6 and 3 nodes',
  async () => {
    cluster = await startCluster(3);
    await startApplications(1);
    await request('work');
    const heldByThree = Number(await request(`fill ${CACHE_KIB}`));
    expect(heldByThree).toBeGreaterThan(CACHE_KIB / 2);
    expect(heldByThree).toBeLessThan(CACHE_KIB);

    await cluster.startJoiners(3);
    await cluster.waitUntilServing(caseMs);
    await request('work');
    // The Redis port holds the first split until the operator asks for it.
    await cashe('split', '0');
    // The slot map has two numbers for each shard.
    expect((await balanced(cluster, 6)).slots).toHaveLength(2 * 6);
    await request('work');
    const heldBySix = Number(await request(`fill ${2 * heldByThree}`));
    expect(heldBySix / heldByThree).toBeGreaterThanOrEqual(1.8);

    expect((await shrinkTo(cluster, 3)).slots).toHaveLength(2);
    await request('work');
    applications.closeInput();
    expect(await applications.outcome).toMatchObject({ exit: 0, stderr: '' });
    await cluster.waitUntilEqual(timeoutMs);
  },
  caseMs,
);

it(
  'they also work if they are first started after a split, without key groups',
  async () => {
    cluster = await startCluster(1);
    await cashe('split', '0', '--into=4');
    await balanced(cluster, 1);
    await startApplications(0);
    await request('work');
    applications.closeInput();
    expect(await applications.outcome).toMatchObject({ exit: 0, stderr: '' });
  },
  caseMs,
);
