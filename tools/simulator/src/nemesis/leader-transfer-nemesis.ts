/**
 * Injects badly timed leader transfers: to the follower that lags most, or to a node that has just
 * crashed, paused or been partitioned. It also transfers leadership, crashes the leader or removes
 * a member at the moment a learner is promoted to voter.
 */

import { sendAdminRequest } from '../clients/operator-call.js';
import { SeededRandom } from '../environment/random.js';
import { currentLeader, replicaIdIn, replicaName } from '../node/members.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import type { LeaderTransferFault } from '../run/swarm-timing.js';
import type { World } from '../run/world.js';

const JOINERS_MAX = 4;
const AWAY_MS_MAX = 4_000;
/** Polling interval while waiting for a promotion. Polling stops after `POLLS_MAX` attempts. */
const POLL_MS = 5;
const POLLS_MAX = 2_000;
/**
 * Request deadlines for transfers. A failed transfer must return early even with a long deadline.
 */
const DEADLINES_MS: readonly number[] = [500, 10_000, 600_000];
const LEAVE_MS = 4_000;

/** The group and leader that a fault targets. */
interface Moment {
  readonly group: number;
  readonly leader: SimulatedNode;
  readonly random: SeededRandom;
}

export class LeaderTransferNemesis {
  readonly counts: Map<LeaderTransferFault, number> = new Map();
  readonly #world: World;
  /**
   * Each fault gets its own random generator, forked from this one, so that skipping a fault does
   * not change the others.
   */
  readonly #generators: SeededRandom;
  /**
   * Transfer requests without a response. Each entry reports whether the leader process that got
   * the request is still alive.
   */
  readonly #open: Set<() => boolean> = new Set();
  #joiners = 0;
  #isOver = false;

  constructor(world: World) {
    this.#world = world;
    this.#generators = new SeededRandom(world.swarm.transferSeed);
  }

  start(): void {
    const { transferFaults, transferGapMs } = this.#world.swarm;
    if (transferFaults.length === 0) return;
    this.#world.time.after(this.#generators.between(0, 2 * transferGapMs), () => {
      if (this.#isOver) return;
      const random = this.#generators.fork();
      const kind = random.pick(transferFaults);
      const number = this.#world.nextFault();
      const { group } = this.#world.groups.pick(random);
      const leader = currentLeader(this.#world.nodes, group);
      if (number !== undefined && leader !== undefined) {
        this.#inject(kind, { group, leader, random }, number);
      }
      this.start();
    });
  }

  stop(): void {
    this.#isOver = true;
  }

  /** Whether a leader transfer is still in flight. */
  isInFlight(): boolean {
    if ([...this.#open].some((isAlive) => isAlive())) return true;
    return this.#world.nodes.some(({ cluster }) => {
      const replicas = [...(cluster?.host.replicas.values() ?? [])];
      return replicas.some(({ leads, raft }) => leads && raft.status().transferTarget !== 0);
    });
  }

  #inject(kind: LeaderTransferFault, moment: Moment, number: number): void {
    const { group, leader } = moment;
    const laggard = this.#laggard(moment);
    this.#world.trace(() => {
      const who = replicaName(leader.nodeId, group);
      return `fault ${number}: ${kind}, leader ${who}, laggard ${laggard?.nodeId}`;
    });
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    switch (kind) {
      case 'transferToLaggard':
        if (laggard !== undefined) this.#transfer(moment, laggard);
        break;
      case 'transferToCrashed':
      case 'transferToPaused':
      case 'transferToIsolated':
        if (laggard !== undefined) this.#transferToAbsent(kind, moment, laggard);
        break;
      default:
        this.#growAnd(kind, moment);
    }
  }

  /** The voting follower with the lowest applied index. */
  #laggard({ group, leader }: Moment): SimulatedNode | undefined {
    const voters = leader.replicaOf(group)?.raft.status().configuration.voters ?? [];
    const applied = (node: SimulatedNode): number => {
      return node.replicaOf(group)?.store.appliedIndex ?? 0;
    };
    return this.#world.nodes
      .filter((node) => node !== leader && node.isUp && voters.includes(replicaIdIn(node, group)))
      .sort((one, other) => applied(one) - applied(other))[0];
  }

  #transfer({ group, leader, random }: Moment, { nodeId }: SimulatedNode): void {
    const call = { kind: 'transferLeadership', group, nodeId } as const;
    const isAlive = leader.alive();
    this.#open.add(isAlive);
    const waitMs = random.pick(DEADLINES_MS);
    sendAdminRequest({ world: this.#world, through: leader, call, waitMs, random }, (response) => {
      this.#open.delete(isAlive);
      this.#world.trace(() => `transfer to ${nodeId}: ${JSON.stringify(response)}`);
    });
  }

  #transferToAbsent(kind: LeaderTransferFault, moment: Moment, node: SimulatedNode): void {
    const { network, nodes } = this.#world;
    const awayMs = moment.random.between(10, AWAY_MS_MAX);
    if (kind === 'transferToCrashed') {
      node.kill();
      this.#after(awayMs, () => node.start());
    } else if (kind === 'transferToPaused') {
      node.pause();
      this.#after(awayMs, () => node.resume());
    } else {
      for (const { nodeId } of nodes) {
        network.cut(nodeId, node.nodeId);
        network.cut(node.nodeId, nodeId);
      }
      this.#after(awayMs, () => network.heal());
    }
    this.#transfer(moment, node);
  }

  /** Adds two nodes, and injects the fault as soon as one of them becomes a voter in the group. */
  #growAnd(kind: LeaderTransferFault, { group, leader, random }: Moment): void {
    if (this.#joiners >= JOINERS_MAX) return;
    const joiners = [this.#world.addNode(), this.#world.addNode()];
    this.#joiners += joiners.length;
    for (const node of joiners) {
      node.joinThrough = leader.clientAddress;
      node.start();
    }
    this.#oncePromoted(group, joiners, POLLS_MAX, (current, promoted) => {
      this.#world.trace(() => `${kind}: ${promoted.nodeId} votes, ${current.nodeId} leads`);
      if (kind === 'stopAtPromotion') {
        current.kill();
        this.#after(random.between(10, AWAY_MS_MAX), () => current.start());
        return;
      }
      const moment = { group, leader: current, random };
      this.#transfer(moment, this.#laggard(moment) ?? promoted);
      if (kind === 'leaveAtPromotion') this.#leave(current, random.pick(joiners), random);
    });
  }

  #oncePromoted(
    group: number,
    joiners: readonly SimulatedNode[],
    checks: number,
    strike: (leader: SimulatedNode, promoted: SimulatedNode) => void,
  ): void {
    if (checks === 0) return;
    this.#after(POLL_MS, () => {
      const leader = currentLeader(this.#world.nodes, group);
      const status = leader?.replicaOf(group)?.raft.status();
      const { voters = [], votersOutgoing = [] } = status?.configurationCommitted ?? {};
      const decide = votersOutgoing.length > 0 ? votersOutgoing : voters;
      const promoted = joiners.find((node) => decide.includes(replicaIdIn(node, group)));
      if (leader !== undefined && promoted !== undefined) strike(leader, promoted);
      else this.#oncePromoted(group, joiners, checks - 1, strike);
    });
  }

  #leave(through: SimulatedNode, { nodeId }: SimulatedNode, random: SeededRandom): void {
    const call = { kind: 'removeMember', nodeId, replace: true } as const;
    const world = this.#world;
    sendAdminRequest({ world, through, call, waitMs: LEAVE_MS, random }, (response) => {
      world.trace(() => `remove ${nodeId}: ${JSON.stringify(response)}`);
    });
  }

  #after(ms: number, run: () => void): void {
    this.#world.time.after(ms, () => {
      if (!this.#isOver) run();
    });
  }
}
