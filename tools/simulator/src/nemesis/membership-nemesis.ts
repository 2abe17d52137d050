/**
 * Makes random membership changes while other faults are active. Nodes join, leave, are cordoned,
 * lose their disk, rejoin, or are removed while leading, down or partitioned.
 */

import { sendAdminRequest } from '../clients/operator-call.js';
import type { SeededRandom } from '../environment/random.js';
import { currentLeader, nodeOf, recordsAt, replicaIdIn } from '../node/members.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import type { MembershipFault } from '../run/swarm.js';
import type { World } from '../run/world.js';

const JOINERS_MAX = 3;
const CALL_MS_MAX = 4_000;
const AWAY_MS_MAX = 3_000;
/**
 * Maximum delay between a disk loss and the removal of another member. It is short enough that the
 * removal (100 ms) completes before the loss is detected (200 ms).
 */
const UNNOTICED_MS = 50;
/**
 * Once the cluster is down to this many members that are not leaving, most removals are skipped.
 */
const STAYING_MIN = 2;

export class MembershipNemesis {
  readonly counts: Map<MembershipFault, number> = new Map();
  readonly #world: World;
  /**
   * Each fault gets its own random generator, forked from this one, so that skipping a fault does
   * not change the others.
   */
  readonly #generators: SeededRandom;
  #random: SeededRandom;
  #joiners = 0;
  /** Time of the last removal request. */
  #removalAtMs = Number.NEGATIVE_INFINITY;
  #isOver = false;

  constructor(world: World) {
    this.#world = world;
    this.#generators = world.random.fork();
    this.#random = this.#generators.fork();
  }

  start(): void {
    const { membershipFaults, membershipGapMs } = this.#world.swarm;
    if (membershipFaults.length === 0) return;
    this.#world.time.after(this.#generators.between(0, 2 * membershipGapMs), () => {
      if (this.#isOver) return;
      this.#random = this.#generators.fork();
      const kind = this.#random.pick(membershipFaults);
      const number = this.#world.nextFault();
      if (number !== undefined) this.#inject(kind, number);
      this.start();
    });
  }

  stop(): void {
    this.#isOver = true;
  }

  #inject(kind: MembershipFault, number: number): void {
    const { nodes } = this.#world;
    const leader = currentLeader(nodes);
    const members = nodes.filter(({ isUp }) => isUp);
    if (members.length === 0) return;
    const any = this.#random.pick(members);
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    this.#world.trace(
      () => `fault ${number}: membership ${kind}, any ${any.nodeId}, leader ${leader?.nodeId}`,
    );
    switch (kind) {
      case 'join':
        this.#join(any, false);
        // Sometimes add a second node. Promoting two learners together exercises joint consensus.
        if (this.#random.chance(0.5)) this.#join(any, false);
        break;
      case 'joinLate':
        this.#join(any, true);
        break;
      case 'leave':
        this.#remove(any, any);
        break;
      case 'removeLeader':
        this.#removeLeader();
        break;
      case 'removeIsolated':
        this.#removeIsolated(any);
        break;
      case 'removeCrashed':
        this.#removeCrashed(any);
        break;
      case 'twoAdmins':
        this.#remove(any, this.#random.pick(members));
        this.#remove(this.#random.pick(members), this.#random.pick(members));
        break;
      case 'loseDisk':
        if (leader !== undefined) this.#loseDisk(any, leader);
        break;
      case 'rejoin':
        this.#rejoin(any);
        break;
      case 'cordon':
        this.#cordon(any);
        break;
      case 'splitJoint':
        this.#join(any, false);
        this.#join(any, false);
        onJointChange(this.#world, (change) => this.#split(change));
        break;
      case 'crashJoint': {
        this.#join(any, false);
        const survival = this.#random.pick([0, 0.5, 1]);
        onJointChange(this.#world, ({ leader }) => this.#crash(leader, survival));
        break;
      }
    }
  }

  #join(member: SimulatedNode, isLate: boolean): void {
    if (this.#joiners >= JOINERS_MAX) return;
    this.#joiners += 1;
    const node = this.#world.addNode();
    node.joinThrough = member.clientAddress;
    node.start();
    if (!isLate) return;
    // Pause the learner so that it falls behind the log.
    this.#later(500, () => {
      node.pause();
      this.#later(AWAY_MS_MAX, () => node.resume());
    });
  }

  /**
   * Cordons a random member (moves its leadership and votes to other nodes), or uncordons it if it
   * is cordoned. Many stay cordoned until the end of the run.
   */
  #cordon(through: SimulatedNode): void {
    const records = recordsAt(through);
    if (records.length === 0) return;
    const { cordoned, nodeId } = this.#random.pick(records);
    const call = { kind: cordoned ? 'uncordonMember' : 'cordonMember', nodeId } as const;
    const [world, random] = [this.#world, this.#random];
    sendAdminRequest({ world, through, call, waitMs: CALL_MS_MAX, random }, (response) => {
      world.trace(() => `${call.kind} ${nodeId}: ${JSON.stringify(response)}`);
    });
  }

  #removeLeader(): void {
    const { group } = this.#world.groups.pick(this.#random);
    const leader = currentLeader(this.#world.nodes, group);
    if (leader !== undefined) this.#remove(leader, leader);
  }

  #remove(node: SimulatedNode, through: SimulatedNode, onRemoved?: () => void): void {
    const leader = currentLeader(this.#world.nodes);
    const staying = leader === undefined ? [] : recordsAt(leader).filter((one) => !one.leaving);
    if (staying.length <= STAYING_MIN && this.#random.chance(0.8)) return;
    this.#send(node, through, onRemoved);
  }

  #send({ nodeId }: SimulatedNode, through: SimulatedNode, onRemoved?: () => void): void {
    const call = { kind: 'removeMember', nodeId, replace: true } as const;
    this.#removalAtMs = this.#world.time.nowMs;
    const [world, random] = [this.#world, this.#random];
    sendAdminRequest({ world, through, call, waitMs: CALL_MS_MAX, random }, (response) => {
      world.trace(() => `remove ${nodeId}: ${JSON.stringify(response)}`);
      if (response.result === 'removed' && !this.#isOver) onRemoved?.();
    });
  }

  /**
   * Removes a partitioned node. When it returns, it must not disrupt the cluster and must learn of
   * its removal.
   */
  #removeIsolated(node: SimulatedNode): void {
    const { network, nodes } = this.#world;
    for (const { nodeId } of nodes) {
      network.cut(nodeId, node.nodeId);
      network.cut(node.nodeId, nodeId);
    }
    this.#removeThroughAnother(node);
    this.#later(AWAY_MS_MAX, () => network.heal());
  }

  #removeCrashed(node: SimulatedNode): void {
    node.kill();
    this.#removeThroughAnother(node);
    this.#later(AWAY_MS_MAX, () => node.start());
  }

  #removeThroughAnother(node: SimulatedNode): void {
    const others = this.#world.nodes.filter((other) => other.isUp && other !== node);
    if (others.length > 0) this.#remove(node, this.#random.pick(others));
  }

  /**
   * Wipes a node's disk. The node keeps its id, so it cannot rejoin until its old membership is
   * removed.
   */
  #loseDisk(node: SimulatedNode, leader: SimulatedNode): void {
    if (!this.#canLose()) return;
    const through = leader === node ? undefined : leader;
    this.#world.trace(() => `${node.nodeId} loses its disk`);
    node.wipe();
    if (this.#isLastInitialMember(node, leader)) node.joinThrough = leader.clientAddress;
    if (this.#random.chance(0.5)) this.#letAnotherLeave(node);
    if (this.#random.chance(0.5)) node.start();
    this.#later(AWAY_MS_MAX, () => {
      const others = this.#world.nodes.filter((other) => other.isUp && other !== node);
      if (others.length === 0) return;
      const member = through?.isUp === true ? through : this.#random.pick(others);
      this.#send(node, member, () => {
        node.kill();
        node.joinThrough = member.clientAddress;
        node.start();
      });
    });
  }

  /**
   * Removes a second member before the cluster detects that `lost` has lost its disk. The cluster
   * must not complete the removal while its quorum still needs that second member.
   */
  #letAnotherLeave(lost: SimulatedNode): void {
    const others = this.#world.nodes.filter((other) => other.isUp && other !== lost);
    if (others.length === 0) return;
    const leaving = this.#random.pick(others);
    // Give the wiped node an address to join through. Otherwise it could bootstrap a second cluster
    // if the leaving node is the last initial member with data.
    lost.joinThrough ??= leaving.clientAddress;
    this.#later(UNNOTICED_MS, () => this.#remove(leaving, leaving));
  }

  /**
   * Whether no other initial member still belongs to the cluster with its data. In that case
   * nothing would stop initial members with empty disks from bootstrapping a second cluster.
   */
  #isLastInitialMember({ nodeId }: SimulatedNode, leader: SimulatedNode): boolean {
    const { founders, nodes } = this.#world;
    const known = recordsAt(leader).filter((record) => nodeOf(record, nodes) !== undefined);
    const others = new Set(known.map((record) => record.nodeId).filter((id) => id !== nodeId));
    return !founders.some(({ id }) => others.has(id));
  }

  /**
   * Whether a quorum is certain to survive a disk loss. All members must be up and none may be
   * leaving, so that every possible Raft configuration is known. Each configuration must have at
   * least three voters.
   */
  #canLose(): boolean {
    const { nodes, time } = this.#world;
    if (time.nowMs < this.#removalAtMs + CALL_MS_MAX) return false;
    for (const node of nodes) {
      if (node.replica === undefined) continue;
      for (const { raft } of node.cluster?.host.replicas.values() ?? []) {
        const { voters, votersOutgoing } = raft.status().configuration;
        if (voters.length < 3 || (votersOutgoing.length > 0 && votersOutgoing.length < 3)) {
          return false;
        }
      }
      for (const record of recordsAt(node)) {
        if (record.leaving || nodeOf(record, nodes)?.isUp !== true) return false;
      }
    }
    return true;
  }

  /**
   * During a joint configuration, cuts the old voters, except the leader, off from all other nodes.
   */
  #split({ leader, group, outgoing }: JointChange): void {
    const { network, nodes } = this.#world;
    const isOld = (node: SimulatedNode): boolean => {
      return node !== leader && outgoing.has(replicaIdIn(node, group));
    };
    for (const one of nodes) {
      for (const other of nodes) {
        if (isOld(one) !== isOld(other)) network.cut(one.nodeId, other.nodeId);
      }
    }
    this.#later(AWAY_MS_MAX, () => network.heal());
  }

  #crash(node: SimulatedNode, survival: number): void {
    node.crash(() => this.#random.chance(survival));
    this.#later(AWAY_MS_MAX, () => node.start());
  }

  #rejoin(member: SimulatedNode): void {
    const retired = this.#world.nodes.filter((node) => node.isRetired && !node.isRunning);
    if (retired.length === 0) return;
    const node = this.#random.pick(retired);
    node.rejoin = true;
    node.joinThrough = member.clientAddress;
    node.start();
  }

  #later(maxMs: number, run: () => void): void {
    this.#world.time.after(this.#random.between(10, maxMs), () => {
      if (!this.#isOver) run();
    });
  }
}

interface JointChange {
  readonly leader: SimulatedNode;
  readonly group: number;
  readonly outgoing: ReadonlySet<number>;
}

/**
 * Calls `strike` when a leader next sends a joint configuration entry, while that message is in
 * flight. This tests that a majority of only the old or only the new voters cannot decide anything
 * (Raft thesis, section 4.3).
 */
function onJointChange(world: World, strike: (change: JointChange) => void): void {
  const outgoingOf = (node: SimulatedNode, group: number): readonly number[] => {
    return node.replicaOf(group)?.raft.status().configuration.votersOutgoing ?? [];
  };
  world.traps.arm({
    matches: ({ kind, group, from, message }) =>
      kind === 'sent' &&
      message.kind === 'appendEntriesRequest' &&
      message.entries.some((entry) => entry.kind === 'configuration') &&
      outgoingOf(from, group).length > 0,
    spring: ({ group, from }) => {
      const outgoing = new Set(outgoingOf(from, group));
      world.time.after(0, () => strike({ leader: from, group, outgoing }));
    },
  });
}
