/** Carries out what `leader-rebalance.ts` decides, for the groups that this node leads (R46). */
import type { ReplicaId } from '@cashe/raft';
import type { NodeRecord, PlacedReplica, StateMachine } from '@cashe/store';
import type { Peers } from '../node/peers.js';
import type { ReplicaView } from '../replica/replica-context.js';
import { Declined, nextLeaderMove } from './leader-rebalance.js';

interface RebalancerParts {
  /** This node's replica of group 0. */
  readonly self: ReplicaId;
  readonly peers: Peers;
  readonly replicaOf: (group: number) => ReplicaView | undefined;
  readonly leaderOf: (group: number) => NodeRecord | undefined;
}

export class LeaderRebalancer {
  readonly #parts: RebalancerParts;
  readonly #declined: Declined = new Declined();

  constructor(parts: RebalancerParts) {
    this.#parts = parts;
  }

  /** Hands over one group at the most. */
  look(meta: Pick<StateMachine, 'groups' | 'placement'>): void {
    const { count, later, slots, split } = meta.groups();
    const { leaderOf, peers, replicaOf, self } = this.#parts;
    const isCordoned = peers.byReplica({ group: 0, replicaId: self })?.cordoned === true;
    const gathered = split === undefined ? [] : [split, ...split.parts].map(({ group }) => group);
    // Beside others group 0 has no keys, and hardly anything to do.
    const groups = Array.from({ length: count }, (_, group) => group).filter((group) => {
      return (group > 0 || count === 1 || isCordoned) && !gathered.includes(group);
    });
    const slotsOf = (group: number): number | undefined => {
      // A cordoned node hands over group 0 as well, which has no slots.
      if (later.length === 0 || isCordoned) return undefined;
      return slots.filter((one) => one === group).length;
    };
    this.#declined.look((group) => replicaOf(group)?.leads === true);
    const busy = takingIn(meta.placement());
    const led = groups.map((group) => {
      const able = this.#successors(group, isCordoned).filter((to) => isCordoned || !busy.has(to));
      return { group, slots: slotsOf(group), nodeUid: leaderOf(group)?.nodeUid, able };
    });
    const move = nextLeaderMove(led, isCordoned);
    if (move === undefined) return;
    this.#declined.asked(move);
    const { replicas: there } = peers.others().find((one) => one.nodeUid === move.to) ?? {};
    const to = there?.find(({ group }) => group === move.group)?.replicaId;
    if (to !== undefined) replicaOf(move.group)?.raft.transferLeadership(to);
  }

  /** The nodes that could take the group over from this one, and would. */
  #successors(group: number, isCordoned: boolean): readonly string[] {
    const { peers, replicaOf } = this.#parts;
    const replica = replicaOf(group);
    if (replica?.isSettled !== true) return [];
    // The next leader would send again a snapshot that is on its way.
    const isSending = replica.raft.status().progress.some(({ state }) => state === 'snapshot');
    if (isSending && !isCordoned) return [];
    const voters = replica.raft.ablePeers().filter(({ learner }) => !learner);
    const nodes = voters.flatMap(({ replicaId }) => peers.byReplica({ group, replicaId }) ?? []);
    const willing = nodes.filter(({ cordoned, leaving, nodeUid }) => {
      return !cordoned && !leaving && !this.#declined.has(nodeUid, isCordoned);
    });
    return willing.map(({ nodeUid }) => nodeUid);
  }
}

/** The nodes that a replica moves to: they would serve worse now than those that lead. */
function takingIn(replicas: readonly PlacedReplica[]): ReadonlySet<string> {
  const leavingNodes = replicas.filter(({ leaving }) => leaving);
  return new Set(
    leavingNodes.flatMap(({ group }) => {
      const staying = replicas.filter((one) => one.group === group && !one.leaving);
      return staying.sort((a, b) => b.replicaId - a.replicaId)[0]?.nodeUid ?? [];
    }),
  );
}
