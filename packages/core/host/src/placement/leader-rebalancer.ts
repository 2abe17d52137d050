/**
 * Executes the leader transfers planned by `leader-rebalance.ts`, for the groups that this node
 * leads.
 *
 * A check runs at most every 2 s, with the same threshold as for replicas. The new leader must have
 * applied what was committed at the previous check, because the shard serves nothing until it has
 * caught up.
 */
import type { LogIndex, ReplicaId } from '@cashe/raft';
import {
  isResharded,
  type NodeRecord,
  type PlacedReplica,
  retiredGroups,
  type StateMachine,
} from '@cashe/store';
import type { ReplicaView } from '../context/replica-context.js';
import type { PeerIdentity, ReplicaAddress } from '../ports.js';
import { nextLeaderMove, TransferBackoff } from './leader-rebalance.js';

/** A successor may take this much longer to acknowledge than twice the quickest peer. */
const SLOWER_TICKS_MAX = 32;

interface RebalancerParts {
  /** This node's meta group replica id. */
  readonly self: ReplicaId;
  /** A node whose disk needs this long gives its leaderships away. */
  readonly slowSyncTicks: number;
  readonly peers: {
    byReplica(address: ReplicaAddress): NodeRecord | undefined;
    others(): PeerIdentity[];
  };
  readonly replicaOf: (group: number) => ReplicaView<'transferLeadership'> | undefined;
  readonly leaderOf: (group: number) => NodeRecord | undefined;
}

export class LeaderRebalancer {
  readonly #parts: RebalancerParts;
  readonly #backoff: TransferBackoff = new TransferBackoff();
  /** Each group's commit index at the previous check. */
  readonly #commitIndexes: Map<number, LogIndex> = new Map();

  constructor(parts: RebalancerParts) {
    this.#parts = parts;
  }

  /** Runs one rebalance check, which starts at most one transfer. */
  evaluate(meta: Pick<StateMachine, 'groups' | 'placement' | 'settings'>): void {
    const table = meta.groups();
    const { count, slots, split } = table;
    const { leaderOf, peers, replicaOf, self } = this.#parts;
    const isCordoned = peers.byReplica({ group: 0, replicaId: self })?.cordoned === true;
    // The next move of regrouped keys would transfer the leadership again.
    if (meta.settings().nextKeyGroups !== '' && !isCordoned) return;
    const splitting = split === undefined ? [] : [split, ...split.parts].map(({ group }) => group);
    // Groups without keys have almost no load, so they are left out.
    const idle = count === 1 || isCordoned ? [] : [0, ...retiredGroups(table)];
    const groups = Array.from({ length: count }, (_, group) => group).filter((group) => {
      return !idle.includes(group) && !splitting.includes(group);
    });
    const slotsOf = (group: number): number | undefined => {
      // A cordoned node also transfers the meta group, which has no slots, so do not weigh by
      // slots.
      if (!isResharded(table) || isCordoned) return undefined;
      return slots.filter((one) => one === group).length;
    };
    this.#backoff.evaluate((group) => replicaOf(group)?.leads === true);
    const busy = receivingNodes(meta.placement());
    const led = groups.map((group) => {
      const able = this.#successors(group, isCordoned).filter((to) => isCordoned || !busy.has(to));
      return { group, slots: slotsOf(group), nodeUid: leaderOf(group)?.nodeUid, able };
    });
    const move = nextLeaderMove(led, isCordoned);
    if (move === undefined) return;
    this.#backoff.attempted(move);
    const { replicas: there } = peers.others().find((one) => one.nodeUid === move.to) ?? {};
    const to = there?.find(({ group }) => group === move.group)?.replicaId;
    if (to !== undefined) replicaOf(move.group)?.raft.transferLeadership(to);
  }

  /** The nodes that are able and eligible to take over the group. */
  #successors(group: number, isCordoned: boolean): readonly string[] {
    const { peers, replicaOf, slowSyncTicks } = this.#parts;
    const replica = replicaOf(group);
    if (replica === undefined) return [];
    const { commitIndex, progress } = replica.raft.status();
    const appliedMin = isCordoned ? 0 : (this.#commitIndexes.get(group) ?? 0);
    this.#commitIndexes.set(group, commitIndex);
    if (!replica.isSettled) return [];
    // Keep leadership while a snapshot is being sent, because a new leader would start it over.
    const isSending = progress.some(({ state }) => state === 'snapshot');
    if (isSending && !isCordoned) return [];
    // An able peer can be megabytes behind. Applying that many small entries takes seconds.
    const voters = replica.raft
      .ablePeers()
      .filter(({ appliedIndex = appliedMin, learner }) => !learner && appliedIndex >= appliedMin);
    // A slow node would block writes during the transfer, and might soon give the shard up again.
    const quickest = Math.min(...replica.raft.ablePeers().map(({ ackTicks }) => ackTicks));
    const ackTicksMax = isCordoned
      ? Infinity
      : Math.min(2 * quickest + SLOWER_TICKS_MAX, slowSyncTicks);
    const quick = voters.filter(({ ackTicks }) => ackTicks <= ackTicksMax);
    const nodes = quick.flatMap(({ replicaId }) => peers.byReplica({ group, replicaId }) ?? []);
    const willing = nodes.filter(({ cordoned, leaving, nodeUid }) => {
      return !cordoned && !leaving && !this.#backoff.has(nodeUid, isCordoned);
    });
    return willing.map(({ nodeUid }) => nodeUid);
  }
}

/** The nodes that are receiving a replica. They are busy and would make worse leaders for now. */
function receivingNodes(replicas: readonly PlacedReplica[]): ReadonlySet<string> {
  const leavingNodes = replicas.filter(({ leaving }) => leaving);
  return new Set(
    leavingNodes.flatMap(({ group }) => {
      const staying = replicas.filter((one) => one.group === group && !one.leaving);
      return staying.sort((a, b) => b.replicaId - a.replicaId)[0]?.nodeUid ?? [];
    }),
  );
}
