/**
 * The canonical history of one group, against which every replica is held: one leader per term, one
 * entry per (index, term), one committed entry and one state per index, no leader without a
 * committed entry, no change of members before the last one is committed. After every turn only
 * the node that took it is looked at, and only at what is new; scans come now and then.
 */
import { crc32 } from 'node:zlib';
import type { PeerMessage } from '@cashe/host';
import { Raft, type RaftStatus } from '@cashe/raft';
import { checkInvariants } from '@cashe/store';
import { replicaName } from '../node/members.js';
import type { Replica, SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from '../run/failure.js';
import { Promises } from './durable-state-check.js';
import { leaderFault } from './leader-check.js';

/** A scan is linear in the memory tail of every replica. */
const LOOKS_PER_SCAN = 32;

interface StateAt {
  readonly high: number;
  readonly low: number;
  readonly nodeId: string;
}

/** What a process was when it was last looked at. */
interface Seen {
  readonly generation: number;
  status: RaftStatus;
  comparedIndex: number;
}

export class CanonicalHistory {
  readonly #group: number;
  elections = 0;
  commitIndexMax = 0;
  /** The newest term that somebody campaigned for because the leader asked. */
  handedOverTerm = 0;
  #leaderTermMax = 0;
  #looks = 0;
  readonly #promises = new Promises();
  readonly #leaders = new Map<number, number>();
  readonly #entries = new Map<string, number>();
  /** Term of the committed entry at an index. */
  readonly #committed = new Map<number, number>();
  readonly #states = new Map<number, StateAt>();
  readonly #rolledBack = new Set<SimulatedNode>();
  readonly #everRolledBack = new Set<SimulatedNode>();
  readonly #seen = new Map<SimulatedNode, Seen>();

  constructor(group: number) {
    this.#group = group;
  }

  /** Somebody has led: the cluster was founded. */
  get hasLeaders(): boolean {
    return this.#leaders.size > 0;
  }

  /** Every message of a node in this group, before the network has it. */
  sent(node: SimulatedNode, message: PeerMessage): void {
    this.#promises.sent(message);
    if (message.kind === 'appendEntriesRequest') {
      this.#leads(message.term, message.from);
      for (const { index, term, data } of message.entries) {
        const key = `${index}/${term}`;
        const crc = crc32(data);
        const known = this.#entries.get(key);
        if (known === undefined) this.#entries.set(key, crc);
        else if (known !== crc) refute(`${this.#name(node)} sent another entry ${key}`);
      }
    } else if (message.kind === 'heartbeatRequest') {
      this.#leads(message.term, message.from);
    } else if (message.kind === 'requestVoteRequest' && message.leadershipTransfer) {
      this.handedOverTerm = Math.max(this.handedOverTerm, message.term);
    }
  }

  /** A process has read its state back, before its first turn. */
  restored(node: SimulatedNode): void {
    const replica = node.replicaOf(this.#group);
    const isRolledBack = this.#rolledBack.delete(node);
    if (replica === undefined) return;
    if (isRolledBack) this.#promises.forget(replica.replicaId);
    this.#promises.restored(replica.raft.status());
  }

  /** The node's disk was replaced by an older copy: its next start may lack what it promised. */
  rolledBack(node: SimulatedNode): void {
    this.#rolledBack.add(node);
    this.#everRolledBack.add(node);
  }

  /**
   * The node took a turn: what is new since its last one. Answers with the id of a replica that the
   * process had then and has deleted.
   */
  stepped(node: SimulatedNode): number | undefined {
    const { generation } = node;
    const replica = node.replicaOf(this.#group);
    let seen = this.#seen.get(node);
    if (replica === undefined) {
      this.#seen.delete(node);
      const hasFailed = node.cluster?.host.failures.has(this.#group) !== false;
      return hasFailed || seen?.generation !== generation ? undefined : seen.status.replicaId;
    }
    this.#checkRaft(node, replica, false);
    const status = replica.raft.status();
    if (seen?.generation !== generation || seen.status.replicaId !== replica.replicaId) {
      seen = { generation, status, comparedIndex: 0 };
      this.#seen.set(node, seen);
    }
    // Without a rollback, reporting one would cost a correct voter its vote.
    if (status.lostIndex > 0 && !this.#everRolledBack.has(node)) {
      refute(`${this.#name(node)} reports a rollback that did not happen`);
    }
    if (status.conflictIndex > 0) refute(`${this.#name(node)} reports diverged logs`);
    this.#checkCommit(node, replica, seen.status, status);
    if (status.role === 'leader') this.#checkLeader(node, replica, seen.status, status);
    this.#compare(node, replica, seen);
    seen.status = status;
    return undefined;
  }

  /** The core's own invariants, of all running replicas. */
  look(nodes: readonly SimulatedNode[]): void {
    this.#looks += 1;
    const scan = this.#looks % LOOKS_PER_SCAN === 0;
    for (const node of nodes) {
      const replica = node.replicaOf(this.#group);
      if (replica === undefined) continue;
      this.#checkRaft(node, replica, scan);
      this.stepped(node);
    }
  }

  /** Scans the whole state machine: for now and then. */
  lookInside(nodes: readonly SimulatedNode[]): void {
    for (const node of nodes) {
      const replica = node.replicaOf(this.#group);
      if (replica === undefined) continue;
      try {
        checkInvariants(replica.store);
      } catch (error) {
        const text = `${this.#name(node)}: ${(error as Error).message}`;
        throw new SimulationFailure('safety', text, error);
      }
    }
  }

  /** One committed entry per index (I2); of a leader's own term when it counted (I3). */
  #checkCommit(
    node: SimulatedNode,
    { raft }: Replica,
    before: RaftStatus,
    { role, currentTerm, commitIndex }: RaftStatus,
  ): void {
    if (!(raft instanceof Raft)) return;
    const nodeId = this.#name(node);
    if (commitIndex > before.commitIndex) {
      const led = role === 'leader' && before.role === 'leader';
      const isOwn = raft.termAt(commitIndex) === currentTerm;
      // Section 5.4.2: entries of earlier terms are committed by one of the leader's own.
      if (led && before.currentTerm === currentTerm && !isOwn) {
        refute(`${nodeId} leads term ${currentTerm} and commits ${commitIndex} of another term`);
      }
    }
    for (let index = commitIndex; index > before.commitIndex; index -= 1) {
      const term = raft.termAt(index);
      if (term === undefined) break;
      const known = this.#committed.get(index);
      if (known === undefined) this.#committed.set(index, term);
      else if (known !== term) {
        refute(`${nodeId} commits ${index} of term ${term}; it was committed with term ${known}`);
      }
    }
    this.commitIndexMax = Math.max(this.commitIndexMax, commitIndex);
  }

  #checkLeader(
    node: SimulatedNode,
    { raft }: Replica,
    before: RaftStatus,
    status: RaftStatus,
  ): void {
    const { currentTerm, replicaId, lastIndex, persistedIndex } = status;
    this.#leads(currentTerm, replicaId);
    this.#promises.holds(replicaId, currentTerm, persistedIndex);
    const led = before.role === 'leader' && before.currentTerm === currentTerm;
    if (led) {
      const fault = leaderFault(before, status);
      if (fault !== undefined) refute(`${this.#name(node)} ${fault}`);
    } else if (currentTerm >= this.#leaderTermMax) {
      const index = this.commitIndexMax;
      const term = raft instanceof Raft ? raft.termAt(index) : undefined;
      const committed = this.#committed.get(index);
      const isOther = term !== undefined && committed !== undefined && term !== committed;
      if (lastIndex < index || isOther) {
        refute(
          `${this.#name(node)} leads term ${currentTerm} with a log up to ${lastIndex}, ` +
            `${index} of term ${term}; ${index} is committed with term ${committed}`,
        );
      }
    }
  }

  /** Equal states after equal indexes (I4). */
  #compare(node: SimulatedNode, { store }: Replica, seen: Seen): void {
    const nodeId = this.#name(node);
    for (let index = store.appliedIndex; index > seen.comparedIndex; index -= 1) {
      const digest = store.digestAt(index);
      if (digest === undefined) break;
      const known = this.#states.get(index);
      if (known === undefined) {
        this.#states.set(index, { high: digest.high, low: digest.low, nodeId });
      } else if (known.high !== digest.high || known.low !== digest.low) {
        refute(`${nodeId} and ${known.nodeId} differ after index ${index}`);
      }
    }
    seen.comparedIndex = store.appliedIndex;
  }

  #checkRaft(node: SimulatedNode, { raft }: Replica, scan: boolean): void {
    if (!(raft instanceof Raft)) return;
    try {
      raft.checkInvariants(scan);
    } catch (error) {
      const text = `${this.#name(node)}: ${(error as Error).message}`;
      throw new SimulationFailure('safety', text, error);
    }
  }

  #name({ nodeId }: SimulatedNode): string {
    return replicaName(nodeId, this.#group);
  }

  #leads(term: number, replicaId: number): void {
    const known = this.#leaders.get(term);
    if (known !== undefined && known !== replicaId) {
      const where = this.#group === 0 ? '' : ` of group ${this.#group}`;
      refute(`replicas ${known} and ${replicaId} both lead term ${term}${where}`);
    }
    if (known === undefined) {
      this.#leaders.set(term, replicaId);
      this.elections += 1;
      this.#leaderTermMax = Math.max(this.#leaderTermMax, term);
    }
  }
}

function refute(message: string): never {
  throw new SimulationFailure('safety', message);
}
