// R26, R31, R42, R45: nodes that need time for what they apply, and an operator who does not wait.
// That nobody is removed unasked, that who votes or leads serves soon, that calls end in time and
// that members are told as committed is checked all along (`service-check.ts`, `removals.ts`).
import { type AdminResponse, hostConfig } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import { OPERATOR } from '../../src/clients/principals.js';
import { recordsAt } from '../../src/node/members.js';
import type { SimNode } from '../../src/node/sim-node.js';
import type { Swarm } from '../../src/run/swarm.js';
import { Scenario } from '../support/scenario.js';

// Whole clusters are simulated: seconds of work on a busy machine.

/** The founder is quick; who joins needs seconds for its log. */
const pace = { applyMs: [0, 75, 75], chunkMs: 0, chunkBytes: 4096, racingReads: 0 };
const growing: Partial<Swarm> = {
  nodeCount: 1,
  pace,
  hostConfig: hostConfig({ entryOpsMax: 1, appliedOpsPerStepMax: 32, applyLagBytesMax: 8 * 1024 }),
};
const ENTRIES = 400;
const WAIT_MS = 30_000;
/** Longest time without a write, whatever an operator does. */
const GAP_MS = 1_000;

/** A founder with data, and two nodes that join until the leader shows them as voters. */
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
  const answers: AdminResponse[] = [];
  const call = { kind: 'transferLeadership', group: 0, nodeId } as const;
  from.calls?.admin(call, OPERATOR, ms, (answer) => answers.push(answer));
  return answers;
}

/** Writes one after the other for so long, each of which must be acknowledged within `GAP_MS`. */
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

describe('two nodes that joined onto much data', () => {
  it('stay members when one of them is told to lead at once (R42)', async () => {
    const { scenario, joiners } = await grown();
    const [first] = joiners;
    transfer(await scenario.leader(), first?.nodeId ?? '', WAIT_MS);
    await writesGoOn(scenario, 5_000);
    expect(recordsAt(await scenario.leader())).toHaveLength(3);
    expect(joiners.map(({ isUp, isRetired }) => isUp && !isRetired)).toEqual([true, true]);
    await scenario.finish();
  });

  it('take no longer than their work: nobody else needs their time (R27)', async () => {
    const { scenario } = await grown();
    // Applying takes them some five seconds; with pauses in between it would be twenty.
    expect(scenario.simulation.time.nowMs).toBeLessThan(10_000);
    await scenario.finish();
  });

  it('vote only once they can serve: the founder may stop then (R26, R45)', async () => {
    const { scenario } = await grown();
    const founder = await scenario.leader();
    scenario.crash(founder);
    await writesGoOn(scenario, 3_000);
    await scenario.finish();
  });
});

describe('leadership handed to a node that does not answer', () => {
  it.each(['down', 'paused', 'cut off'])('(%s) stops writes for a moment only', async (state) => {
    const scenario = await Scenario.start();
    const leader = await scenario.leader();
    const target = await scenario.follower();
    if (state === 'down') scenario.crash(target);
    else if (state === 'paused') target.pause();
    else scenario.separate(target, scenario.nodes);
    const answers = transfer(leader, target.nodeId, WAIT_MS);
    await writesGoOn(scenario, 3_000);
    expect(answers).toMatchObject([{ result: 'refused' }]);
    target.resume();
    await scenario.finish();
  });
});

describe('leadership handed over by a node whose clock went slowly for a while', () => {
  it('arrives: it was behind what others think of it for minutes (R45)', async () => {
    const scenario = await Scenario.start();
    const leader = await scenario.leader();
    const target = await scenario.follower();
    leader.clock.setRate(0.5);
    await scenario.simulation.pass(1_000);
    leader.clock.setRate(1);
    await scenario.simulation.pass(500);
    expect(await scenario.leader()).toBe(leader);
    const answers = transfer(leader, target.nodeId, WAIT_MS);
    await scenario.simulation.until(() => answers.length > 0, GAP_MS, 'the transfer');
    expect(answers).toMatchObject([{ result: 'transferred' }]);
    await scenario.finish();
  });
});

describe('a call to a leader that cannot serve it', () => {
  it('ends at its deadline (R31)', async () => {
    const scenario = await Scenario.start();
    const leader = await scenario.leader();
    const { time } = scenario.simulation;
    scenario.separate(leader, scenario.nodes);
    const startMs = time.nowMs;
    const answer = await scenario.answer<AdminResponse>((done) => {
      leader.calls?.admin({ kind: 'listMembers' }, OPERATOR, 100, done);
    });
    expect(answer).toMatchObject({ result: 'refused' });
    expect(time.nowMs - startMs).toBeLessThan(150);
    await scenario.finish();
  });
});
