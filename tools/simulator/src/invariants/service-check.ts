/**
 * Looks now and then at whether the cluster can do its work, also while faults go on: who votes or
 * leads serves soon (R45), a transfer refuses writes for a moment only, no call waits beyond its
 * deadline, and members are told as they are committed. Only the time a node runs counts.
 */
import type { Configuration } from '@cashe/raft';
import { OPERATOR } from '../clients/principals.js';
import { currentLeader, replicaIdIn, replicaName } from '../node/members.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';

const LOOK_MS = 50;
/** Looks in a row at which a leader may be handing over: an attempt ends after 320 ms, */
const TRANSFER_LOOKS_MAX = 30;
/** and later by the leader's patience (R7), whose clock may run at half the speed. */
const LOOKS_PER_TICK = 0.4;
/** Looks within which whoever got a vote or leads has applied what was committed before. */
const SERVE_LOOKS_MAX = 40;
const MEMBERS_LOOKS = 10;
const MEMBERS_MS = 1_000;

/** Somebody became a voter or the leader, and has to catch up with what was committed then. */
interface Duty {
  readonly what: string;
  readonly node: SimulatedNode;
  readonly generation: number;
  readonly index: number;
  looks: number;
}

/** From now on; each group by itself. */
export function watchService(world: World): void {
  for (const { group } of world.groups.all) new ServiceCheck(world, group).start();
}

class ServiceCheck {
  readonly #world: World;
  readonly #group: number;
  readonly #transferring: Map<SimulatedNode, number> = new Map();
  readonly #terms: Map<SimulatedNode, number> = new Map();
  #voters: ReadonlySet<number> = new Set();
  #duties: Duty[] = [];
  #looks = 0;

  constructor(world: World, group: number) {
    this.#world = world;
    this.#group = group;
  }

  start(): void {
    this.#world.time.after(LOOK_MS, () => {
      this.#looks += 1;
      for (const node of this.#world.nodes) if (!node.isPaused) this.#look(node);
      this.#lookAtDuties();
      const leader = currentLeader(this.#world.nodes, this.#group);
      if (leader !== undefined) {
        this.#notePromotions(leader);
        const isMeta = this.#group === 0;
        if (isMeta && this.#looks % MEMBERS_LOOKS === 0) this.#askForMembers(leader);
      }
      this.start();
    });
  }

  #look(node: SimulatedNode): void {
    const replica = node.replicaOf(this.#group);
    if (this.#group === 0) this.#lookAtCalls(node);
    this.#lookAtTransfer(node);
    if (replica?.leads !== true || this.#terms.get(node) === replica.term) return;
    this.#terms.set(node, replica.term);
    this.#oblige(node, 'leads');
  }

  #lookAtCalls({ nodeId, isBusy, calls }: SimulatedNode): void {
    // Between two steps it can answer.
    const overdue = isBusy ? undefined : calls?.overdue();
    if (overdue !== undefined) this.#fail(`${nodeId} has not answered ${overdue} by its deadline`);
  }

  #lookAtTransfer(node: SimulatedNode): void {
    const { nodeId, cluster } = node;
    const replica = node.replicaOf(this.#group);
    if (replica?.leads !== true) {
      this.#transferring.delete(node);
      return;
    }
    const { handingOver, patienceTicks } = replica.raft.status();
    const looks = handingOver ? (this.#transferring.get(node) ?? 0) + 1 : 0;
    this.#transferring.set(node, looks);
    const looksMax = TRANSFER_LOOKS_MAX + LOOKS_PER_TICK * patienceTicks;
    if (looks <= looksMax || cluster?.host.stalled !== false) return;
    const who = replicaName(nodeId, this.#group);
    this.#fail(`${who} refuses writes for ${looks * LOOK_MS} ms to hand over`);
  }

  #notePromotions(leader: SimulatedNode): void {
    const committed = leader.replicaOf(this.#group)?.raft.status().configurationCommitted;
    const voters = votersOf(committed);
    const known = this.#voters;
    this.#voters = voters;
    if (known.size === 0) return;
    for (const node of this.#world.nodes) {
      const replicaId = replicaIdIn(node, this.#group);
      if (voters.has(replicaId) && !known.has(replicaId)) this.#oblige(node, 'votes');
    }
  }

  #oblige(node: SimulatedNode, what: string): void {
    const { generation } = node;
    const index = this.#world.groups.at(this.#group)?.canon.commitIndexMax ?? 0;
    this.#duties.push({ what, node, generation, index, looks: 0 });
  }

  #lookAtDuties(): void {
    if (this.#duties.length === 0) return;
    this.#duties = this.#duties.filter((duty) => {
      const { node, generation, index, what } = duty;
      const replica = node.replicaOf(this.#group);
      if (replica === undefined || node.generation !== generation) return false;
      const { commitIndex } = replica.raft.status();
      const { appliedIndex } = replica.store;
      if (appliedIndex >= index) return false;
      const isBehind = appliedIndex < Math.min(index, commitIndex);
      if (isBehind && !node.isPaused) duty.looks += 1;
      if (duty.looks > SERVE_LOOKS_MAX) {
        const lag = `applied ${appliedIndex} of ${index}`;
        const who = replicaName(node.nodeId, this.#group);
        this.#fail(`${who} ${what} for ${duty.looks * LOOK_MS} ms and ${lag}`);
      }
      return true;
    });
  }

  #askForMembers(leader: SimulatedNode): void {
    leader.calls?.admin({ kind: 'listMembers' }, OPERATOR, MEMBERS_MS, (answer) => {
      const { replica, nodeId } = leader;
      if (answer.result !== 'members' || replica?.leads !== true) return;
      const committed = votersOf(replica.raft.status().configurationCommitted);
      for (const member of answer.members) {
        if (member.role !== 'voter' || committed.has(member.replicaId)) continue;
        this.#fail(`${nodeId} shows ${member.nodeId} as a voter before that is committed`);
      }
    });
  }

  #fail(text: string): void {
    this.#world.fail(new SimulationFailure('liveness', text));
  }
}

function votersOf(configuration: Configuration | undefined): ReadonlySet<number> {
  if (configuration === undefined) return new Set();
  return new Set([...configuration.voters, ...configuration.votersOutgoing]);
}
