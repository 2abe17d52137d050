// Seeded clusters on virtual time, in which some or all nodes accept no new connections.
import type { ProgressStatus } from '@cashe/raft';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { Reachability } from '../../src/node/reachability.js';
import type { DialBackResult } from '../../src/rpc/index.js';

const CHECK_MS = 3_000;
const TIMEOUT_MS = 5_000;
const STEP_MS = 500;
const FAULT_AT_MS = 6_000;

const scenarios = fc.integer({ min: 3, max: 7 }).chain((count) => {
  const nodes = Array.from({ length: count }, (_, node) => node);
  return fc.record({
    /** A certificate fails in both directions, and the others only towards the faulty node. */
    fault: fc.constantFrom('certificate', 'reset', 'timeout'),
    faulty: fc.oneof(fc.subarray(nodes), fc.constant(nodes)),
    phases: fc.array(fc.nat(CHECK_MS / STEP_MS - 1), { minLength: count, maxLength: count }),
    /** The voters of each group. The first one leads. */
    groups: fc.array(fc.shuffledSubarray(nodes, { minLength: 3 }), { minLength: 1, maxLength: 5 }),
  });
});
type Scenario = typeof scenarios extends fc.Arbitrary<infer One> ? One : never;

async function play({ fault, faulty, phases, groups }: Scenario, faultMs: number, endMs: number) {
  const leaders = groups.map(([first]) => first!);
  const declines = phases.map(() => false);
  const waiting: { atMs: number; resolve(): void }[] = [];
  let transfers = 0;
  let nowMs = 0;
  const isFaulty = (node: number): boolean =>
    faulty.includes(node) && nowMs >= FAULT_AT_MS && nowMs < FAULT_AT_MS + faultMs;
  const dial = async (from: number, to: number): Promise<DialBackResult> => {
    if (fault === 'certificate' && isFaulty(from)) return { kind: 'unknown' };
    if (!isFaulty(to)) return { kind: 'connected' };
    if (fault === 'timeout') {
      await new Promise<void>((resolve) => waiting.push({ atMs: nowMs + TIMEOUT_MS, resolve }));
    }
    return { kind: 'failed', reason: fault };
  };
  const replicaOf = (node: number, group: number) => ({
    group,
    leads: leaders[group] === node,
    raft: {
      ablePeers: () =>
        groups[group]!.filter((voter) => voter !== node && !declines[voter]).map(
          (replicaId) => ({ replicaId, learner: false }) as ProgressStatus,
        ),
      declineLeadership: (value: boolean) => {
        declines[node] = value;
      },
      transferLeadership: (to: number) => {
        leaders[group] = to;
        transfers += 1;
        return 'started' as const;
      },
    },
  });
  const groupsOf = (node: number): number[] =>
    groups.flatMap((voters, group) => (voters.includes(node) ? group : []));
  const peers = phases.map((_, node) => ({
    nodeId: `n${node}`,
    nodeUid: String(node),
    raftAddress: '',
    replicas: groupsOf(node).map((group) => ({ group, replicaId: node })),
  }));
  const ignore = (): void => undefined;
  const checkers = phases.map(
    (_, node) =>
      new Reachability({
        log: { error: ignore, warn: ignore, info: ignore, debug: ignore },
        host: () => ({
          replicas: new Map(groupsOf(node).map((group) => [group, replicaOf(node, group)])),
          wake: ignore,
        }),
        connectedPeers: () => peers.filter((_peer, other) => other !== node),
        dialBack: (nodeUid) => dial(Number(nodeUid), node),
      }),
  );
  for (; nowMs < endMs; nowMs += STEP_MS) {
    for (const [node, checker] of checkers.entries()) {
      if (nowMs % CHECK_MS === phases[node]! * STEP_MS) void checker.check();
    }
    while (waiting[0] !== undefined && waiting[0].atMs <= nowMs) waiting.shift()?.resolve();
    await new Promise(process.nextTick);
  }
  return { leaders, transfers, declines };
}

it('moves each group at most once, from a faulty leader to a healthy voter if it has one', () =>
  fc.assert(
    fc.asyncProperty(scenarios, async (scenario) => {
      const isFaulty = (node: number): boolean => scenario.faulty.includes(node);
      const moves = scenario.groups.map(
        (voters) => isFaulty(voters[0]!) && !voters.every(isFaulty),
      );
      const { leaders, transfers } = await play(scenario, Infinity, FAULT_AT_MS + 45_000);
      expect(leaders.filter((leader, group) => moves[group] && isFaulty(leader))).toEqual([]);
      expect(transfers).toBe(moves.filter(Boolean).length);
    }),
  ));

it('moves nothing for a brief fault, and lets every node lead again after it', () =>
  fc.assert(
    fc.asyncProperty(scenarios, fc.nat(4 * CHECK_MS), async (scenario, faultMs) => {
      const { transfers, declines } = await play(scenario, faultMs, FAULT_AT_MS + 50_000);
      expect(transfers).toBe(0);
      expect(declines).not.toContain(true);
    }),
  ));
