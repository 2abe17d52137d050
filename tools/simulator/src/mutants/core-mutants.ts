/** Mutants (deliberate bugs for mutation testing) in the Raft core. */
import type { Mutant } from './mutant.js';

export const coreMutants: readonly Mutant[] = [
  {
    name: 'commit-old-term',
    breaks: 'a leader commits an entry of an older term by counting replicas',
    test: 'never commit an older term’s entry by counting replicas',
    find: 'if (index <= log.commitIndex || log.termAt(index) !== state.currentTerm) return;',
    put: 'if (index <= log.commitIndex) return;',
  },
  {
    name: 'count-unsynced',
    breaks: 'a leader counts its own entries towards the quorum before they are durable',
    test: 'a leader counts its own entries only once they are persisted',
    find: 'if (id === state.config.replicaId) return state.log.persistedIndex;',
    put: 'if (id === state.config.replicaId) return state.log.lastIndex;',
  },
  {
    name: 'vote-not-persisted',
    breaks: 'the vote is not persisted',
    test: 'currentTerm and votedFor are written before a vote leaves',
    find: 'return { currentTerm: state.currentTerm, votedFor: state.votedFor, commitIndex };',
    put: 'return { currentTerm: state.currentTerm, votedFor: 0, commitIndex };',
  },
  {
    name: 'candidate-unsynced',
    breaks: 'a candidate requests votes based on entries that are not yet durable',
    test: 'a pre-vote is sent, and a vote request if its log position is durable',
    find: 'return message.preVote || state.log.persistedIndex === message.lastLogIndex;',
    put: 'return true;',
  },
  {
    name: 'campaign-over-own-vote',
    breaks: 'a voter campaigns while the vote that it granted is still being persisted',
    test: 'succeeds even if every fsync takes longer than an election timeout',
    find: 'if (state.leaderId === 0 && !voteDurable(state)) return;',
    put: '',
  },
  {
    name: 'ack-before-sync',
    breaks: 'a follower acknowledges entries before they are durable',
    test: 'currentTerm and log[] are written before they are acknowledged',
    find: 'return !message.success && state.durableTerm >= message.term;',
    put: 'return true;',
  },
  {
    name: 'vote-for-shorter-log',
    breaks: 'a candidate with the same last term but a shorter log gets votes',
    test: 'isUpToDate (section 5.4.1)',
    find: 'lastLogTerm > ownTerm || (lastLogTerm === ownTerm && lastLogIndex >= this.lastIndex)',
    put: 'lastLogTerm >= ownTerm',
  },
  {
    name: 'read-before-noop',
    breaks: 'a leader accepts reads before an entry of its term is committed',
    test: 'reads wait and are then confirmed by a round',
    find:
      'if (ownTermCommitted(state)) acceptRead(state, context, holdsLease(state, nowMs)); ' +
      'else waiting.push(context);',
    put: 'acceptRead(state, context, false);',
  },
  {
    name: 'early-reads-dropped',
    breaks: "reads that waited for the leader's first commit are dropped",
    test: 'reads wait and are then confirmed by a round',
    find: 'for (const context of waiting) acceptRead(state, context, false);',
    put: '',
  },
  {
    name: 'read-round-reused',
    breaks: 'a read is confirmed by a heartbeat round that was sent before it arrived',
    test: 'is not confirmed by a response to a round sent before it arrived',
    find: 'reads.round += 1;',
    put: 'if (reads.sent.length === 0) reads.round += 1;',
  },
  {
    name: 'read-ack-of-old-term',
    breaks: 'heartbeat responses from an earlier term confirm reads',
    test: 'is not confirmed by the same round number from an earlier term',
    find: "case 'requestVoteResponse': return true; case 'requestVoteRequest': denyVote",
    put:
      "case 'heartbeatResponse': case 'requestVoteResponse': return true; " +
      "case 'requestVoteRequest': denyVote",
  },
  {
    name: 'lone-voter-reads-early',
    breaks: 'a restarted single voter serves reads before it knows its commit index',
    test: 'of a lone voter is confirmed immediately once its no-op has committed',
    find: 'if (ownTermCommitted(state)) acceptRead(state, context, holdsLease(state, nowMs));',
    put:
      'if (ownTermCommitted(state) || isLoneVoter(state.log.configuration, ' +
      'state.config.replicaId)) acceptRead(state, context, false);',
  },
  {
    name: 'read-without-quorum',
    breaks: 'a leader serves reads without confirming its leadership',
    test: 'is confirmed by a quorum of responses to a round sent after it arrived',
    find:
      'if (isLeased || isLoneVoter(state.log.configuration, state.config.replicaId)) { ' +
      'state.outbox.readStates',
    put: "if (state.role === 'leader') { state.outbox.readStates",
  },
  {
    name: 'no-noop',
    breaks: 'a new leader appends no entry until a client writes',
    test: 'open their term with a no-op',
    find: 'becomeLeader(state); appendNoop(state);',
    put: 'becomeLeader(state); state.termStartIndex = state.log.lastIndex + 1;',
  },
  {
    name: 'old-leader-unanswered',
    breaks: 'a stale leader is not informed of the newer term',
    test: 'of an older term is sent the newer term, so the follower can rejoin',
    find: 'rejectStaleLeader(state, message); return false;',
    put: 'return false;',
  },
  {
    name: 'term-of-denial-ignored',
    breaks: 'a candidate ignores the newer term in a vote response',
    test: 'is denied with a higher term, which the sender adopts',
    find: "if (message.kind === 'timeoutNowRequest') return false; becomeFollower",
    put:
      "if (message.kind === 'timeoutNowRequest' || message.kind === 'requestVoteResponse') " +
      'return false; becomeFollower',
  },
  {
    name: 'no-check-quorum',
    breaks: 'a leader that cannot reach a quorum does not step down',
    test: 'steps down after an election timeout without a quorum',
    find: 'if (silentTicks >= state.config.electionTicksMax && !hasQuorum(state)) {',
    put: 'if (state.log.lastIndex < 0) {',
  },
  {
    name: 'removed-voter-silent',
    breaks: 'a voter stops campaigning before its removal is committed',
    test: 'still campaigns while its removal may not have committed',
    find: '!state.gone && state.log.mayBeVoter(state.config.replicaId);',
    put:
      '!state.gone && [...state.log.configuration.voters, ' +
      '...state.log.configuration.votersOutgoing].includes(state.config.replicaId);',
  },
  {
    name: 'no-stickiness',
    breaks: 'followers of a live leader grant votes to other candidates',
    test: 'is denied by a follower with a live leader, which keeps its term',
    find: 'return state.leaderId !== 0 && silentTicks < stickinessTicks;',
    put: 'return false;',
  },
  {
    name: 'sync-vouches-for-replaced',
    breaks: 'a completed WAL write marks entries durable that replaced the written ones',
    test: 'an acknowledgement does not cover entries truncated meanwhile',
    find:
      'for (const ready of state.outstanding) ready.lastIndex = ' +
      'Math.min(ready.lastIndex, index - 1);',
    put: '',
  },
  {
    name: 'late-append-cuts',
    breaks: 'a delayed append truncates the newer entries that follow it',
    test: '3: keep later entries if a delayed message has no conflict',
    find: 'index > log.lastIndex || (index > log.commitIndex && log.termAt(index) !== term)',
    put: 'index > log.commitIndex',
  },
  {
    name: 'commit-unproven',
    breaks: "a follower commits entries that are not known to match the leader's",
    test: 'set commitIndex to min(leaderCommit, index of last new entry)',
    find: 'log.commitTo(Math.min(message.leaderCommit, lastNewIndex));',
    put: 'log.commitTo(Math.min(message.leaderCommit, log.lastIndex));',
  },
  {
    name: 'heartbeat-commits-unproven',
    breaks: "a heartbeat carries a commit index beyond the follower's match index",
    test: 'sends a follower no commit index beyond what it acknowledged',
    find: 'leaderCommit: Math.min(matchIndex, state.log.commitIndex),',
    put: 'leaderCommit: state.log.commitIndex,',
  },
  {
    name: 'inflight-leak',
    breaks: 'acknowledged appends still count as in flight',
    test: 'release the count and bytes of acknowledged messages',
    find: 'this.#start = (this.#start + 1) % this.#countMax; this.#count -= 1;',
    put: 'this.#start = (this.#start + 1) % this.#countMax; break;',
  },
  {
    name: 'change-before-own-commit',
    breaks: 'a leader changes membership before an entry of its term is committed',
    test: "is rejected until an entry of the leader's term commits",
    find: "if (!ownTermCommitted(state)) return rejected('noOwnTermCommit');",
    put: '',
  },
  {
    name: 'configuration-not-reverted',
    breaks: 'a configuration stays in effect after its entry is truncated',
    test: 'reverts to the previous configuration',
    find:
      'this.#persistedIndex = Math.min(this.#persistedIndex, index - 1); ' +
      'this.#history.truncateFrom(index);',
    put: 'this.#persistedIndex = Math.min(this.#persistedIndex, index - 1);',
  },
  {
    name: 'joint-majority-of-all',
    breaks: 'a joint configuration commits by a simple majority of all voters',
    test: 'commits only with both majorities',
    find:
      'const value = Math.min(incoming, ' +
      'majorityReached(configuration.votersOutgoing, reached));',
    put:
      'const value = majorityReached([...new Set([...configuration.voters, ' +
      '...configuration.votersOutgoing])], reached);',
  },
  {
    name: 'removed-not-notified',
    breaks: 'a removed replica is treated as a member and never learns of its removal',
    test: 'is sent to a sender that the committed configuration has removed',
    find:
      'isGone(log.configurationCommitted, message.from) && ' +
      '!isMember(log.configuration, message.from)',
    put: 'message.from < 0',
  },
  {
    name: 'voter-asks-itself',
    breaks: 'a joining node votes only once its own log lists it as a voter',
    test: 'grants a vote on request, since it may not know of its promotion yet',
    find: 'return state.votedFor === 0 && state.leaderId === 0;',
    put:
      'return state.votedFor === 0 && state.leaderId === 0 && ' +
      'state.log.mayBeVoter(state.config.replicaId);',
  },
  {
    name: 'joint-for-ever',
    breaks: 'the group never leaves a joint configuration',
    test: 'is left automatically once committed',
    find: 'appendConfiguration(state, leaveJoint(configuration)); maybeCommit(state);',
    put: '',
  },
  {
    name: 'transfer-for-ever',
    breaks: 'a leader transfer to a dead node never times out and blocks writes',
    test: 'is aborted after an election timeout',
    find: 'if (isOver) clearTransfer(state);',
    put: 'if (isOver) return;',
  },
  {
    name: 'transfer-called-once',
    breaks: 'TimeoutNow is sent only once, so a paused transfer target misses it',
    test: 'succeeds if the target is paused briefly',
    find: 'state.transferElapsed % state.config.heartbeatTicks === 0',
    put: 'false',
  },
  {
    name: 'transfer-stops-writes-early',
    breaks: 'a leader transfer blocks writes while its target is still catching up',
    test: 'accepts proposals until the target has caught up, then blocks them',
    find: 'state.transferIndex = state.log.lastIndex;',
    put: 'state.transferIndex = 0;',
  },
  {
    name: 'spare-never-sent',
    breaks: 'entries held back from a follower are not sent until more entries arrive',
    test: 'replaces a follower that stops responding, after one tick',
    find: 'releaseHeldEntries(state);',
    put: '',
  },
  {
    name: 'spare-never-asked',
    breaks: 'a read waits for an unresponsive voter although another could confirm it',
    test: 'is sent a still unconfirmed read round at the next tick',
    find: 'releaseHeldRound(state);',
    put: '',
  },
];
