/**
 * Periodic liveness checks that also run during faults: a new voter or leader catches up quickly, a
 * leader transfer blocks writes only briefly, no request outlives its deadline, and the member list
 * shows only committed voters. Time during which a node is paused does not count.
 */
import type { Configuration } from '@cashe/raft';
import { OPERATOR } from '../clients/principals.js';
import { currentLeader, replicaIdIn, replicaName } from '../node/members.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';

const POLL_MS = 50;
/**
 * How many consecutive checks may find writes blocked by a leader transfer. One transfer attempt
 * ends after 320 ms.
 */
const TRANSFER_CHECKS_MAX = 30;
/**
 * A leader transfer lasts longer when the leader has found its quorum or its target slow. Each
 * 10 ms tick of extension allows this many more 50 ms checks, enough for a clock at half speed.
 */
const CHECKS_PER_TICK = 0.4;
/** A new voter or leader must apply all previously committed entries within this many checks. */
const SERVE_CHECKS_MAX = 40;
const MEMBERS_CHECKS = 10;
const MEMBERS_MS = 1_000;

/** A new voter or leader that must apply the log up to `index`. */
interface Duty {
  readonly what: string;
  readonly node: SimulatedNode;
  readonly generation: number;
  readonly index: number;
  checks: number;
}

/** Starts the periodic checks for every group. */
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
  #checks = 0;

  constructor(world: World, group: number) {
    this.#world = world;
    this.#group = group;
  }

  start(): void {
    this.#world.time.after(POLL_MS, () => {
      this.#checks += 1;
      for (const node of this.#world.nodes) if (!node.isPaused) this.#check(node);
      this.#checkCatchUp();
      const leader = currentLeader(this.#world.nodes, this.#group);
      if (leader !== undefined) {
        this.#notePromotions(leader);
        const isMeta = this.#group === 0;
        if (isMeta && this.#checks % MEMBERS_CHECKS === 0) this.#checkMemberList(leader);
      }
      this.start();
    });
  }

  #check(node: SimulatedNode): void {
    const replica = node.replicaOf(this.#group);
    if (this.#group === 0) this.#checkCalls(node);
    this.#checkTransfer(node);
    if (replica?.leads !== true || this.#terms.get(node) === replica.term) return;
    this.#terms.set(node, replica.term);
    this.#oblige(node, 'leads');
  }

  #checkCalls({ nodeId, isBusy, calls }: SimulatedNode): void {
    // A node that is busy with slow work, such as applying a large entry, cannot respond.
    const overdue = isBusy ? undefined : calls?.overdue();
    if (overdue !== undefined) this.#fail(`${nodeId} missed the deadline of ${overdue}`);
  }

  #checkTransfer(node: SimulatedNode): void {
    const { nodeId, cluster } = node;
    const replica = node.replicaOf(this.#group);
    if (replica?.leads !== true) {
      this.#transferring.delete(node);
      return;
    }
    const { handingOver, transferTicksMax } = replica.raft.status();
    const checks = handingOver ? (this.#transferring.get(node) ?? 0) + 1 : 0;
    this.#transferring.set(node, checks);
    const extraTicks = Math.max(0, transferTicksMax - replica.config.electionTicksMax);
    const checksMax = TRANSFER_CHECKS_MAX + CHECKS_PER_TICK * extraTicks;
    if (checks <= checksMax || cluster?.host.stalled !== false) return;
    const who = replicaName(nodeId, this.#group);
    this.#fail(`${who} blocked writes for ${checks * POLL_MS} ms during a leader transfer`);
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
    this.#duties.push({ what, node, generation, index, checks: 0 });
  }

  #checkCatchUp(): void {
    if (this.#duties.length === 0) return;
    this.#duties = this.#duties.filter((duty) => {
      const { node, generation, index, what } = duty;
      const replica = node.replicaOf(this.#group);
      if (replica === undefined || node.generation !== generation) return false;
      const { commitIndex } = replica.raft.status();
      const { appliedIndex } = replica.store;
      if (appliedIndex >= index) return false;
      const isBehind = appliedIndex < Math.min(index, commitIndex);
      if (isBehind && !node.isPaused) duty.checks += 1;
      if (duty.checks > SERVE_CHECKS_MAX) {
        const lag = `applied ${appliedIndex} of ${index}`;
        const who = replicaName(node.nodeId, this.#group);
        this.#fail(`${who} ${what} for ${duty.checks * POLL_MS} ms but has only ${lag}`);
      }
      return true;
    });
  }

  #checkMemberList(leader: SimulatedNode): void {
    leader.calls?.admin({ kind: 'listMembers' }, OPERATOR, MEMBERS_MS, (response) => {
      const { replica, nodeId } = leader;
      if (response.result !== 'members' || replica?.leads !== true) return;
      const committed = votersOf(replica.raft.status().configurationCommitted);
      for (const member of response.members) {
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
