// Scenarios with slow nodes and an impatient operator. `service-check.ts` and `removals.ts` run
// throughout and check removals, catch-up time, deadlines and the member list.
import { type AdminResponse, hostConfig } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import { OPERATOR } from '../../src/clients/principals.js';
import { recordsAt } from '../../src/node/members.js';
import type { SimNode } from '../../src/node/sim-node.js';
import type { Swarm } from '../../src/run/swarm.js';
import { Scenario } from '../support/scenario.js';

/** The first node is fast. Joining nodes need seconds to apply the log. */
const delays = { applyMs: [0, 75, 75], chunkMs: 0, chunkBytes: 4096, racingReads: 0 };
const growing: Partial<Swarm> = {
  nodeCount: 1,
  delays,
  hostConfig: hostConfig({ entryOpsMax: 1, appliedOpsPerStepMax: 32, applyLagBytesMax: 8 * 1024 }),
};
const ENTRIES = 400;
const WAIT_MS = 30_000;
/** Longest allowed gap between writes, whatever the operator does. */
const GAP_MS = 1_000;

/** Loads one node with data, then joins two more and waits until they are voters. */
async function grown(): Promise<{ scenario: Scenario; joiners: readonly SimNode[] }> {
  const scenario = await Scenario.start(growing);
  await fill(scenario);
  const { simulation } = scenario;
  const leader = await scenario.leader();
  const joiners = [simulation.addNode(), simulation.addNode()];
  for (const node of joiners) {
    node.joinThrough = leader.clientAddress;
    node.start();
  }
  const votersOf = (): number => {
    const members = leader.calls?.topology().members ?? [];
    return members.filter(({ role }) => role === 'voter').length;
  };
  await simulation.until(() => votersOf() === 3, WAIT_MS, 'three voters');
  return { scenario, joiners };
}

async function fill(scenario: Scenario): Promise<void> {
  const client = scenario.client();
  const keys = Array.from({ length: ENTRIES }, (_, index) => `k${index}`);
  const calls = keys.map((key) => scenario.call(client, 'set', key));
  for (const record of await Promise.all(calls)) expect(record.outcome).toBe('committed');
}

function transfer(from: SimNode, nodeId: string, ms: number): AdminResponse[] {
  const responses: AdminResponse[] = [];
  const call = { kind: 'transferLeadership', group: 0, nodeId } as const;
  from.calls?.admin(call, OPERATOR, ms, (response) => responses.push(response));
  return responses;
}

/** Writes sequentially for `ms`. Each write must be acknowledged within `GAP_MS`. */
async function writesGoOn(scenario: Scenario, ms: number): Promise<void> {
  const { simulation } = scenario;
  const client = scenario.client();
  const spec = { kind: 'set', key: 'k', ttlMs: 0, keepTtl: false, isStale: false } as const;
  const endMs = simulation.time.nowMs + ms;
  while (simulation.time.nowMs < endMs) {
    let outcome = '';
    client.call([spec], 2 * GAP_MS, ([record]) => {
      outcome = record?.outcome ?? '';
    });
    await simulation.until(() => outcome === 'committed', GAP_MS, 'the next write');
  }
}

describe('two nodes that join a cluster with a lot of data', () => {
  it('stay members if leadership is transferred to one immediately', async () => {
    const { scenario, joiners } = await grown();
    const [first] = joiners;
    transfer(await scenario.leader(), first?.nodeId ?? '', WAIT_MS);
    await writesGoOn(scenario, 5_000);
    expect(recordsAt(await scenario.leader())).toHaveLength(3);
    expect(joiners.map(({ isUp, isRetired }) => isUp && !isRetired)).toEqual([true, true]);
    await scenario.finish();
  });

  it('catch up at full speed, without throttling', async () => {
    const { scenario } = await grown();
    // Applying takes about five seconds. With throttling it would take twenty.
    expect(scenario.simulation.time.nowMs).toBeLessThan(10_000);
    await scenario.finish();
  });

  it('are promoted only when they can serve, so the first node may stop', async () => {
    const { scenario } = await grown();
    const member = await scenario.leader();
    scenario.crash(member);
    await writesGoOn(scenario, 3_000);
    await scenario.finish();
  });
});

describe('a leader transfer to an unresponsive node', () => {
  it.each(['down', 'paused', 'cut off'])('(%s) blocks writes only briefly', async (state) => {
    const scenario = await Scenario.start();
    const leader = await scenario.leader();
    const target = await scenario.follower();
    if (state === 'down') scenario.crash(target);
    else if (state === 'paused') target.pause();
    else scenario.separate(target, scenario.nodes);
    const responses = transfer(leader, target.nodeId, WAIT_MS);
    await writesGoOn(scenario, 3_000);
    expect(responses).toMatchObject([{ result: 'rejected' }]);
    target.resume();
    await scenario.finish();
  });
});

describe('a leader transfer from a node whose clock ran slow', () => {
  it('succeeds although its clock is minutes behind what peers expect', async () => {
    const scenario = await Scenario.start();
    const leader = await scenario.leader();
    const target = await scenario.follower();
    leader.clock.setRate(0.5);
    await scenario.simulation.pass(1_000);
    leader.clock.setRate(1);
    await scenario.simulation.pass(500);
    expect(await scenario.leader()).toBe(leader);
    const responses = transfer(leader, target.nodeId, WAIT_MS);
    await scenario.simulation.until(() => responses.length > 0, GAP_MS, 'the transfer');
    expect(responses).toMatchObject([{ result: 'transferred' }]);
    await scenario.finish();
  });
});

describe('a call to a leader that cannot serve it', () => {
  it('fails at its deadline', async () => {
    const scenario = await Scenario.start();
    const leader = await scenario.leader();
    const { time } = scenario.simulation;
    scenario.separate(leader, scenario.nodes);
    const startMs = time.nowMs;
    const response = await scenario.response<AdminResponse>((done) => {
      leader.calls?.admin({ kind: 'listMembers' }, OPERATOR, 100, done);
    });
    expect(response).toMatchObject({ result: 'rejected' });
    expect(time.nowMs - startMs).toBeLessThan(150);
    await scenario.finish();
  });
});
