// On a busy machine, a replica that is cut off from its leader can change its role more often than
// a call can make the round trip over a detour.
import { expect, it, jest } from '@jest/globals';
import { currentLeader } from '../../src/node/members.js';
import { connectSdk, startSdk } from '../support/sdk-scenario.js';
import { slowDown } from '../support/slow-nodes.js';

const SEED = Number(process.env.TEST_SEED);
const SHARDS = [1, 2, 3];
const PAGES = Object.fromEntries(Array.from({ length: 12 }, (_, at) => [`page:${at}`, '1']));
/** Leaves room for an election, which slow nodes may need at any time. */
const LEADERSHIP_LINES_MAX = 30;

it.each([
  ['both directions', 100, SEED],
  ['the direction towards the coordinator', 80, SEED + 1],
])('writes across shards on slow nodes while a link is cut in %s', async (way, waitMs, seed) => {
  const { scenario, settle } = await startSdk({ shardCount: SHARDS.length }, 'leader', seed);
  const { nodes, simulation } = scenario;
  const areBalanced = () =>
    nodes.every((node) => SHARDS.some((group) => currentLeader(nodes, group) === node));
  await simulation.until(areBalanced, 60_000, 'a shard leader on every node');
  const clients = nodes.map((node) => connectSdk(scenario, `at-${node.nodeId}`, [node]));
  const speedUp = slowDown(simulation, waitMs);
  await simulation.pass(2_000);

  const [coordinator, other] = [await scenario.leader(), await scenario.follower()];
  simulation.network.cut(other.nodeId, coordinator.nodeId);
  if (way === 'both directions') simulation.network.cut(coordinator.nodeId, other.nodeId);
  const lines: string[] = [];
  jest.spyOn(simulation, 'trace').mockImplementation((line) => void lines.push(line()));
  await simulation.pass(5_000);
  for (const { commands } of [...clients, ...clients]) {
    const startMs = simulation.time.nowMs;
    expect(await settle([commands.mset(PAGES)])).toEqual(['OK']);
    expect(simulation.time.nowMs - startMs).toBeLessThan(5_000);
  }
  const changes = lines.filter((line) => line.includes(' info leadership '));
  expect(changes.length).toBeGreaterThan(0);
  expect(changes.length).toBeLessThan(LEADERSHIP_LINES_MAX);
  speedUp();
  await scenario.finish();
});
