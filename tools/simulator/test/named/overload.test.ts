import { slotOfKey } from '@cashe/codec';
import { type Arrival, Arrivals, type Traffic } from '../../src/clients/arrivals.js';
import { OPERATOR } from '../../src/clients/principals.js';
import { currentLeader } from '../../src/node/members.js';
import { checkRecovery } from '../../src/run/recovery.js';
import { lineOf, runPlan } from '../../src/run/run.js';
import { planOf } from '../../src/run/run-plan.js';
import { Simulation } from '../../src/run/simulation.js';
import { Scenario } from '../support/scenario.js';

const TEST_MS = 180_000;
const SCRIPT_MS = 16;
const CAPACITY = 1000 / SCRIPT_MS;

/** Like TCP, a link with a constant latency keeps the order of its messages. */
function links(ms: number) {
  return { latencyMinMs: ms, latencyMaxMs: ms, loss: 0, duplication: 0, delay: 0, delayMaxMs: 0 };
}

/** Makes each group's leader the node whose index `leaders` has for that group. */
async function placeLeaders(simulation: Simulation, leaders: readonly number[]): Promise<void> {
  for (const [group, index] of leaders.entries()) {
    const leader = () => currentLeader(simulation.nodes, group);
    const { nodeId } = simulation.nodes[index]!;
    await simulation.until(() => leader() !== undefined, 5_000, 'a leader');
    if (leader()?.nodeId === nodeId) continue;
    const transfer = { kind: 'transferLeadership', group, nodeId } as const;
    leader()?.calls?.admin(transfer, OPERATOR, 3_000, () => undefined);
    await simulation.until(() => leader()?.nodeId === nodeId, 5_000, 'the chosen leader');
  }
}

async function start(traffic: Partial<Traffic>, cluster = {}, leaders: readonly number[] = []) {
  const scenario = await Scenario.start({ network: links(0.5), ...cluster });
  const { simulation } = scenario;
  const arrivals = new Arrivals(simulation, {
    perSecond: CAPACITY * (traffic.types?.length ?? 1),
    types: ['script'],
    ways: ['sdk', 'proxy'],
    timeoutsMs: [1_000],
    scriptMs: SCRIPT_MS,
    ...traffic,
  });
  /** Offers a multiple of the capacity, and returns the calls of that time. */
  const offer = async (factor: number, ms: number): Promise<Arrival[]> => {
    const before = arrivals.calls.length;
    arrivals.factor = factor;
    await simulation.pass(ms);
    return arrivals.calls.slice(before);
  };
  const finish = async (): Promise<void> => {
    arrivals.stop();
    await simulation.until(() => count(arrivals.calls, undefined) === 0, 10_000, 'all calls');
    await simulation.verify(arrivals.records);
  };
  await simulation.pass(200);
  await placeLeaders(simulation, leaders);
  arrivals.start();
  await offer(0.3, 500);
  return { arrivals, finish, offer, scenario };
}

function count(calls: readonly Arrival[], wanted: Arrival['outcome']): number {
  return calls.filter(({ outcome }) => outcome === wanted).length;
}

describe.each(['sdk', 'proxy'] as const)('through the %s', (way) => {
  it.each([['script'], ['readScript'], ['script', 'set']].map((types) => [types]))(
    'keeps serving %j at three times the capacity, and fails the rest with a known outcome',
    async (types) => {
      const { finish, offer, scenario } = await start({ types, ways: [way] });
      await offer(3, 2_000);
      const spike = await offer(3, 3_000);
      const reports = scenario.nodes.flatMap(({ cluster }) => cluster?.condition().replicas ?? []);
      expect(Math.max(...reports.map(({ overload }) => overload))).toBeGreaterThan(0.02);
      expect(reports.some(({ shedOps }) => shedOps > 0)).toBe(true);
      await offer(0.3, 1_500);
      const later = await offer(0.3, 1_000);
      await finish();
      const scripts = spike.filter(({ description }) => !description.startsWith('set'));
      expect(count(scripts, 'committed')).toBeGreaterThan(0.8 * 3 * CAPACITY);
      expect(count(spike, 'unknown')).toBeLessThan(0.1 * count(spike, 'notCommitted'));
      expect(count(later, 'committed')).toBe(later.length);
    },
    TEST_MS,
  );

  it(
    'serves all of a burst that takes most of its timeout',
    async () => {
      const { arrivals, finish } = await start({ ways: [way], timeoutsMs: [2_000] });
      arrivals.stop();
      for (let ms = 0; ms < 1_700; ms += SCRIPT_MS) arrivals.arrive();
      await finish();
      expect(count(arrivals.calls, 'committed')).toBe(arrivals.calls.length);
    },
    TEST_MS,
  );
});

it(
  'shows the overload of a hot key, whose backlog is in the client',
  async () => {
    const { arrivals, offer, scenario } = await start({ ways: ['sdk'], keyCount: 1 });
    await offer(3, 4_000);
    const reports = scenario.nodes.flatMap(({ cluster }) => cluster.condition().replicas);
    expect(Math.max(...reports.map(({ overload }) => overload))).toBeGreaterThan(0.3);
    const failed = count(arrivals.calls, 'notCommitted');
    expect(Math.max(...reports.map(({ shedOps }) => shedOps))).toBeGreaterThan(failed / 2);
  },
  TEST_MS,
);

it(
  'keeps serving an SDK whose transactions and sets wait for each other',
  async () => {
    const calls = { types: ['mset', 'set'], keyCount: 1, orderedSlots: [slotOfKey('k0')] };
    // The capacity depends on which shard's leader shares a node with the coordinator, group 0.
    const leaders = [2, 0, 2];
    const { finish, offer } = await start(
      { ...calls, ways: ['sdk'], perSecond: 60, timeoutsMs: [3_000] },
      { shardCount: 2, network: links(10) },
      leaders,
    );
    await offer(3, 6_000);
    const spike = await offer(3, 6_000);
    await offer(3, 3_000);
    await finish();
    expect(count(spike, 'committed')).toBeGreaterThan(0.4 * spike.length);
    expect(count(spike, 'unknown')).toBeLessThan(0.1 * count(spike, 'notCommitted'));
  },
  TEST_MS,
);

it.each([
  ['sets, scripts and invalidations', { set: 10, script: 3, invalidate: 2 }],
  ['all of those and reads', { set: 10, script: 3, invalidate: 2, get: 5 }],
])(
  'ends within one timeout of its cause, for an SDK that sends %s',
  async (_, weights) => {
    const timeoutMs = 2_000;
    const types = Object.entries(weights).flatMap(([type, count]) => Array(count).fill(type));
    const traffic = { types, ways: ['sdk'], sdkCount: 1, perSecond: 120, scriptMs: 0 };
    const { arrivals, finish, offer } = await start(
      { ...traffic, timeoutsMs: [timeoutMs] },
      { network: links(50) },
    );
    // The scripts then need two to three times the leader's time.
    arrivals.scriptMs = 100;
    const spike = await offer(1, 3_000);
    arrivals.scriptMs = 0;
    await offer(1, timeoutMs);
    const later = await offer(1, 3_000);
    await finish();
    expect(count(spike, 'committed')).toBeLessThan(spike.length / 2);
    expect(count(later, 'committed')).toBe(later.length);
  },
  TEST_MS,
);

it.each([7_000, 8_500, 12_000])(
  'leaves no backlog of transactions and invalidations after a spike of %i ms',
  async (spikeMs) => {
    const timeoutMs = 4_000;
    const types = ['mset', 'invalidate', 'set', 'set', 'get'];
    const calls = { types, ways: ['sdk'], sdkCount: 1, orderedSlots: [slotOfKey('k0')] };
    // The usual rate keeps the two kinds taking turns for two thirds of the time.
    const { finish, offer } = await start(
      { ...calls, perSecond: 11, timeoutsMs: [timeoutMs] },
      { shardCount: 2, network: links(30) },
      [0, 1, 2],
    );
    await offer(12, spikeMs);
    await offer(1, timeoutMs / 2);
    const later = await offer(1, timeoutMs);
    await finish();
    const longestMs = Math.max(...later.map(({ atMs, endedAtMs }) => endedAtMs - atMs));
    expect(count(later, 'committed')).toBe(later.length);
    // The application's next call may share the deadline, as a load's store does.
    expect(longestMs).toBeLessThan(timeoutMs / 2);
  },
  TEST_MS,
);

it(
  'does not take a stall for overload',
  async () => {
    const { arrivals, finish, offer, scenario } = await start({
      timeoutsMs: [300, 4_000],
      scriptMs: 1,
    });
    const { network, nodes } = scenario.simulation;
    for (const from of nodes) for (const to of nodes) network.clog(from.nodeId, to.nodeId);
    await offer(1, 2_500);
    network.heal();
    await offer(1, 2_000);
    await finish();
    const failed = arrivals.calls.filter(({ outcome }) => outcome !== 'committed');
    expect(new Set(failed.map(({ timeoutMs }) => timeoutMs))).toEqual(new Set([300]));
  },
  TEST_MS,
);

it.each([
  ['transactions across distant shards', { types: ['mset'], ways: ['proxy'], perSecond: 30 }],
  ['commands on a hot key', { types: ['script'], ways: ['sdk'], perSecond: 150, keyCount: 1 }],
])(
  'commits %s again after an outage',
  async (_, traffic) => {
    const fixed = { shardCount: 2, network: links(40), syncMs: 0.5 };
    const simulation = new Simulation({ ...planOf(1), recovery: true, fixed }, undefined);
    const calls = { ...traffic, timeoutsMs: [5_000], scriptMs: 0 };
    await checkRecovery(simulation, calls, 'stallLinks', 7_000);
  },
  TEST_MS,
);

it.each([4, 5])(
  'recovers in the run with seed %i',
  async (seed) => {
    expect(lineOf(await runPlan({ ...planOf(seed), recovery: true }))).not.toContain('FAILED');
  },
  TEST_MS,
);
