/**
 * Checks Raft safety for one group across all replicas: one leader per term, one entry per (index,
 * term), one committed entry and one state per index, leader completeness, and one membership
 * change at a time. After each loop iteration only that node's new state is checked. Full scans run
 * periodically.
 */
import { crc32 } from 'node:zlib';
import type { PeerMessage } from '@cashe/host';
import { Raft, type RaftStatus } from '@cashe/raft';
import { checkInvariants, type StorePast } from '@cashe/store';
import { replicaName } from '../node/members.js';
import type { Replica, SimulatedNode } from '../node/simulated-node.js';
import { fail, SimulationFailure } from '../run/failure.js';
import { DurableStateCheck } from './durable-state-check.js';
import { leaderFault } from './leader-check.js';

/** Each replica's whole in-memory log is scanned only once per this many checks, as it is slow. */
const CHECKS_PER_SCAN = 32;

interface StateAt {
  readonly high: number;
  readonly low: number;
  readonly nodeId: string;
}

/** A process's state at its last check. */
interface Seen {
  readonly generation: number;
  status: RaftStatus;
  comparedIndex: number;
}

export class CanonicalHistory {
  readonly #group: number;
  elections = 0;
  commitIndexMax = 0;
  /** The latest term whose election was triggered by a leader transfer. */
  transferTerm = 0;
  #leaderTermMax = 0;
  #checks = 0;
  readonly #durableState = new DurableStateCheck();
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

  /** Whether the group has ever had a leader, which means that the cluster has bootstrapped. */
  get hasLeaders(): boolean {
    return this.#leaders.size > 0;
  }

  /** Called for every message that a node sends in this group, before it enters the network. */
  sent(node: SimulatedNode, message: PeerMessage): void {
    this.#durableState.sent(message);
    if (message.kind === 'appendEntriesRequest') {
      this.#leads(message.term, message.from);
      for (const { index, term, data } of message.entries) {
        const key = `${index}/${term}`;
        const crc = crc32(data);
        const known = this.#entries.get(key);
        if (known === undefined) this.#entries.set(key, crc);
        else if (known !== crc) fail(`${this.#name(node)} sent different data for entry ${key}`);
      }
    } else if (message.kind === 'heartbeatRequest') {
      this.#leads(message.term, message.from);
    } else if (message.kind === 'requestVoteRequest' && message.leadershipTransfer) {
      this.transferTerm = Math.max(this.transferTerm, message.term);
    }
  }

  /** Called after a process has recovered its state, before its first loop iteration. */
  restored(node: SimulatedNode): void {
    const replica = node.replicaOf(this.#group);
    const isRolledBack = this.#rolledBack.delete(node);
    if (replica === undefined) return;
    if (isRolledBack) this.#durableState.forget(replica.replicaId);
    this.#durableState.restored(replica.raft.status());
  }

  /** Records that the node's disk was rolled back, so it may restart without acknowledged state. */
  rolledBack(node: SimulatedNode): void {
    this.#rolledBack.add(node);
    this.#everRolledBack.add(node);
  }

  /**
   * Checks what changed in the node's last loop iteration. If the node deleted its replica in that
   * iteration, returns the replica's id.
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
    // The node must not report lost log entries unless its disk was really rolled back, because
    // such a report stops it from voting.
    if (status.lostIndex > 0 && !this.#everRolledBack.has(node)) {
      fail(`${this.#name(node)} reports a rollback that did not happen`);
    }
    if (status.conflictIndex > 0) fail(`${this.#name(node)} reports diverged logs`);
    this.#checkCommit(node, replica, seen.status, status);
    if (status.role === 'leader') this.#checkLeader(node, replica, seen.status, status);
    this.#compare(node, replica, seen);
    seen.status = status;
    return undefined;
  }

  /** Checks the Raft core's internal invariants on all running replicas. */
  checkReplicas(nodes: readonly SimulatedNode[]): void {
    this.#checks += 1;
    const scan = this.#checks % CHECKS_PER_SCAN === 0;
    for (const node of nodes) {
      const replica = node.replicaOf(this.#group);
      if (replica === undefined) continue;
      this.#checkRaft(node, replica, scan);
      this.stepped(node);
    }
  }

  /** Checks the store's invariants on all replicas. Expensive: scans the whole state machine. */
  checkStores(nodes: readonly SimulatedNode[], past: StorePast): void {
    for (const node of nodes) {
      const replica = node.replicaOf(this.#group);
      if (replica === undefined) continue;
      try {
        checkInvariants(replica.store, past);
      } catch (error) {
        const text = `${this.#name(node)}: ${(error as Error).message}`;
        throw new SimulationFailure('safety', text, error);
      }
    }
  }

  /**
   * Checks that replicas never commit different entries at one index, and that a leader advances
   * its commit index only to an entry of its own term.
   */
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
      // Raft paper, section 5.4.2: entries from earlier terms are committed only indirectly.
      if (led && before.currentTerm === currentTerm && !isOwn) {
        fail(`${nodeId} leads term ${currentTerm} and commits ${commitIndex} of another term`);
      }
    }
    for (let index = commitIndex; index > before.commitIndex; index -= 1) {
      const term = raft.termAt(index);
      if (term === undefined) break;
      const known = this.#committed.get(index);
      if (known === undefined) this.#committed.set(index, term);
      else if (known !== term) {
        fail(`${nodeId} commits ${index} of term ${term}, already committed with term ${known}`);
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
    this.#durableState.holds(replicaId, currentTerm, persistedIndex);
    const led = before.role === 'leader' && before.currentTerm === currentTerm;
    if (led) {
      const fault = leaderFault(before, status, node.slowQuorumTicks);
      if (fault !== undefined) fail(`${this.#name(node)} ${fault}`);
    } else if (currentTerm >= this.#leaderTermMax) {
      const index = this.commitIndexMax;
      const term = raft instanceof Raft ? raft.termAt(index) : undefined;
      const committed = this.#committed.get(index);
      const isOther = term !== undefined && committed !== undefined && term !== committed;
      if (lastIndex < index || isOther) {
        fail(
          `${this.#name(node)} leads term ${currentTerm} with a log up to ${lastIndex}, ` +
            `${index} of term ${term}; ${index} is committed with term ${committed}`,
        );
      }
    }
  }

  /** Checks that all replicas have the same state digest at the same applied index. */
  #compare(node: SimulatedNode, { store }: Replica, seen: Seen): void {
    const nodeId = this.#name(node);
    for (let index = store.appliedIndex; index > seen.comparedIndex; index -= 1) {
      const digest = store.digestAt(index);
      if (digest === undefined) break;
      const known = this.#states.get(index);
      if (known === undefined) {
        this.#states.set(index, { high: digest.high, low: digest.low, nodeId });
      } else if (known.high !== digest.high || known.low !== digest.low) {
        fail(`${nodeId} and ${known.nodeId} differ after index ${index}`);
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
      fail(`replicas ${known} and ${replicaId} both lead term ${term}${where}`);
    }
    if (known === undefined) {
      this.#leaders.set(term, replicaId);
      this.elections += 1;
      this.#leaderTermMax = Math.max(this.#leaderTermMax, term);
    }
  }
}
