// A non-member that reaches the peer port of a healthy group cannot change anything, whatever it
// claims. Every simulated node receives every message.
import type { InstallSnapshotRequest, SnapshotMeta } from '@cashe/raft';
import { describe, expect, it } from '@jest/globals';
import type { GroupNotice, PeerMessage } from '../../src/ports.js';
import { grouped, leaderOf } from '../support/groups.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

const outsider = 77;
const clusterTime = 10 ** 12;
const configuration = { voters: [outsider], votersOutgoing: [], learners: [], replicaIdMax: 77 };
const snapshot: SnapshotMeta = { lastIncludedIndex: 1000, lastIncludedTerm: 2, configuration };

type Claim = (node: SimNode) => PeerMessage;

function headOf(node: SimNode): { from: number; to: number; term: number } {
  return { from: outsider, to: node.replicaId, term: node.replica.term + 5 };
}

const claims: readonly (readonly [string, Claim])[] = [
  [
    'that it leads',
    (node) => {
      const commitIndex = node.replica.raft.status().lastIndex;
      const progress = { leaderCommit: commitIndex, commitIndex, readRound: 1 };
      return { ...headOf(node), kind: 'heartbeatRequest', ...progress, clusterTime };
    },
  ],
  [
    'to have entries',
    (node) => {
      const { lastIndex, currentTerm } = node.replica.raft.status();
      const data = new Uint8Array(0);
      const entry = { term: currentTerm + 5, index: lastIndex + 1, kind: 'noop' as const, data };
      const place = { prevLogIndex: lastIndex, prevLogTerm: currentTerm };
      const more = { entries: [entry], leaderCommit: lastIndex + 1, clusterTime };
      return { ...headOf(node), kind: 'appendEntriesRequest', ...place, ...more };
    },
  ],
  [
    'to be about to lead, as the leader wished',
    (node) => {
      const log = { lastLogIndex: 10 ** 6, lastLogTerm: 10 ** 6, leadershipTransfer: true };
      return { ...headOf(node), kind: 'requestVoteRequest', preVote: false, ...log };
    },
  ],
  [
    'to have heard of a later term',
    (node) => {
      const log = { prevLogIndex: 0, hintIndex: 0, hintTerm: 0, appliedIndex: 0 };
      const response = { success: false, matchIndex: 0, ...log };
      return { ...headOf(node), kind: 'appendEntriesResponse', ...response };
    },
  ],
  [
    'that no replicas agree',
    (node) => {
      const digest = { ...node.replica.store.digest(), high: 0 };
      return { ...headOf(node), kind: 'digestVerdict', digest, agreed: false };
    },
  ],
  ['that the node was removed', (node) => ({ ...headOf(node), kind: 'goneNotice' })],
];

/** Builds a false shard status report, which claims that an unknown replica leads the shard. */
function noticeOf(group: number, from: number): GroupNotice {
  const revisions = { accessRevision: 10 ** 6, settingsRevision: 10 ** 6 };
  const members = { leaderId: outsider, configuration, caughtUp: [outsider] };
  const slots = {
    slots: 1024,
    isMovingSlots: false,
    budgetSlots: 0,
    usedSlots: 0,
    revision: 0,
    reshard: 0,
  };
  const about = { group, ...members, ...revisions, isWithinLimits: true, ...slots };
  return { kind: 'groupNotice', from, to: 1, term: 10 ** 6, about };
}

describe('an unknown peer of a healthy group', () => {
  async function working(): Promise<{ sim: HostCluster; leader: SimNode; client: HostClient }> {
    const sim = await HostCluster.start();
    const leader = await sim.waitForLeader();
    const client = new HostClient(sim);
    await client.open(leader);
    await client.write(leader, [set('k', 'before')]);
    await sim.converge();
    return { sim, leader, client };
  }

  it.each(claims)('is ignored when it claims %s', async (_what, claim) => {
    const { sim, leader, client } = await working();
    const { term } = leader.replica;
    for (const node of sim.nodes) node.cluster?.host.receive(0, claim(node));
    await sim.time.run(2_000);
    await client.write(leader, [set('k', 'after')]);
    await sim.converge();
    for (const { replica, failure, removed } of sim.nodes) {
      expect([failure, removed, replica.term]).toEqual([undefined, false, term]);
      expect(replica.store.digest()).toEqual(leader.replica.store.digest());
      expect(replica.clusterClock.estimate(sim.time.nowMs)).toBeLessThan(clusterTime);
    }
  });

  it('cannot remove a replica with a false shard report', async () => {
    const { sim } = await grouped();
    const { store } = (await leaderOf(sim, 0)).replica;
    const placement = store.placement();
    for (const [at, { cluster, replicaId }] of sim.nodes.entries()) {
      const member = sim.nodes[(at + 1) % 3]?.replicaId ?? 0;
      cluster?.host.receive(0, noticeOf(1, outsider));
      cluster?.host.receive(0, noticeOf(1, replicaId));
      // A known sender, but in the wrong group: reports are valid only when sent in the meta group.
      cluster?.host.receive(9, noticeOf(1, member));
    }
    await sim.time.run(2_000);
    expect(store.placement()).toEqual(placement);
    for (const { calls } of sim.nodes) {
      expect(calls?.leaders().map(({ nodeId }) => nodeId)).not.toContain('');
    }
  });

  it('cannot install a snapshot', async () => {
    const { sim } = await working();
    for (const node of sim.nodes) {
      const kind = 'installSnapshotRequest';
      const message: InstallSnapshotRequest = { ...headOf(node), kind, snapshot, clusterTime };
      expect(node.cluster?.host.receiveSnapshot(0, message, 5)).toBeUndefined();
    }
  });

  it('is accepted as the only possible leader by a replica that missed its join', async () => {
    const settings = { replicationFactor: 5 };
    const sim = await HostCluster.start({ nodes: 4, joiners: 1, settings });
    const leader = await sim.waitForLeader();
    const [asleep, ill, other] = sim.nodes.filter((node) => node !== leader) as SimNode[];
    const guest = sim.nodes.at(-1) as SimNode;
    asleep?.crash();
    await sim.join(guest);
    const { raft } = leader.replica;
    const votes = (): boolean => raft.status().configurationCommitted.voters.length === 5;
    await sim.time.until(votes, 5_000, 'the vote of the guest');
    await sim.converge();
    leader.crash();
    ill?.crash();
    other?.replica.raft.setMayCampaign(false);
    await asleep?.start();
    await sim.time.until(() => guest.leads, 3_000, 'the guest to lead');
    await sim.converge();
    expect(asleep?.replica.store.digest()).toEqual(guest.replica.store.digest());
  });
});
