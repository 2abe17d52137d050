/**
 * Checks that a replica keeps, across a crash, all the state it has exposed to peers: its term, its
 * vote in that term, and the entries it acknowledged to that term's leader.
 */

import type { PeerMessage } from '@cashe/host';
import type { RaftStatus, ReplicaId } from '@cashe/raft';
import { fail } from '../run/failure.js';

interface DurableState {
  term: number;
  voteTerm: number;
  votedFor: ReplicaId;
  ackTerm: number;
  ackIndex: number;
}

export class DurableStateCheck {
  /** Replica ids are never reused, so they are safe keys across restarts. */
  readonly #replicas = new Map<ReplicaId, DurableState>();

  sent(message: PeerMessage): void {
    const durable = this.#of(message.from);
    switch (message.kind) {
      case 'requestVoteResponse':
        if (message.voteGranted && !message.preVote) {
          this.#vote(durable, message.from, message.requestTerm, message.to);
        }
        break;
      case 'appendEntriesResponse':
        if (message.success) this.holds(message.from, message.term, message.matchIndex);
        break;
      case 'appendEntriesRequest':
      case 'heartbeatRequest':
      case 'installSnapshotRequest':
      case 'timeoutNowRequest':
        // A leader has implicitly voted for itself.
        this.#vote(durable, message.from, message.term, message.from);
        break;
      case 'heartbeatResponse':
      case 'installSnapshotResponse':
        break;
      case 'requestVoteRequest':
      case 'goneNotice':
      case 'readIndexRequest':
      case 'readIndexResponse':
      case 'digestReport':
      case 'digestVerdict':
      case 'groupNotice':
      case 'pauseNotice':
      case 'pauseResponse':
        // These messages may be sent before their term is durable. A candidate's vote for itself is
        // checked only once it becomes leader.
        return;
    }
    durable.term = Math.max(durable.term, message.term);
  }

  /** Records that the replica durably matches the log of the leader of `term` up to `index`. */
  holds(replicaId: ReplicaId, term: number, index: number): void {
    const durable = this.#of(replicaId);
    if (term < durable.ackTerm) return;
    durable.ackIndex = term === durable.ackTerm ? Math.max(durable.ackIndex, index) : index;
    durable.ackTerm = term;
  }

  forget(replicaId: ReplicaId): void {
    this.#replicas.delete(replicaId);
  }

  /** Called after a process has recovered its state, before it handles any message. */
  restored({ replicaId, currentTerm, votedFor, lastIndex }: RaftStatus): void {
    const { term, voteTerm, votedFor: vote, ackTerm, ackIndex } = this.#of(replicaId);
    if (currentTerm < term) {
      fail(`replica ${replicaId} sent term ${term} but restarted in term ${currentTerm}`);
    }
    if (currentTerm === voteTerm && votedFor !== vote) {
      fail(`replica ${replicaId} voted for ${vote} in term ${voteTerm} and forgot it`);
    }
    if (currentTerm === ackTerm && lastIndex < ackIndex) {
      fail(
        `replica ${replicaId} acknowledged ${ackIndex} in term ${ackTerm} but restarted with ` +
          `a log up to ${lastIndex}`,
      );
    }
  }

  #vote(durable: DurableState, voter: ReplicaId, term: number, candidate: ReplicaId): void {
    if (durable.voteTerm === term && durable.votedFor !== candidate) {
      fail(`replica ${voter} votes for ${durable.votedFor} and ${candidate} in term ${term}`);
    }
    durable.voteTerm = term;
    durable.votedFor = candidate;
  }

  #of(replicaId: ReplicaId): DurableState {
    let durable = this.#replicas.get(replicaId);
    if (durable === undefined) {
      durable = { term: 0, voteTerm: 0, votedFor: 0, ackTerm: 0, ackIndex: 0 };
      this.#replicas.set(replicaId, durable);
    }
    return durable;
  }
}
