/** Bugs of the consensus core. */
import type { Mutant } from './mutant.js';

export const coreMutants: readonly Mutant[] = [
  {
    name: 'commit-old-term',
    breaks: 'an entry of an older term commits by counting',
    standsFor: 'B17, section 5.4.2',
    test: 'never commit an older term’s entry by counting replicas',
    find: 'if (index <= log.commitIndex || log.termAt(index) !== state.currentTerm) return;',
    put: 'if (index <= log.commitIndex) return;',
  },
  {
    name: 'count-unsynced',
    breaks: 'a leader counts its own entries before they are on its disk',
    standsFor: 'B21, R2',
    test: 'a leader counts its own entries only once they are persisted',
    find: 'if (id === state.config.replicaId) return state.log.persistedIndex;',
    put: 'if (id === state.config.replicaId) return state.log.lastIndex;',
  },
  {
    name: 'vote-not-persisted',
    breaks: 'the vote is not persisted',
    standsFor: 'section 5.2',
    test: 'currentTerm and votedFor are written before a vote leaves',
    find: 'return { currentTerm: state.currentTerm, votedFor: state.votedFor, commitIndex };',
    put: 'return { currentTerm: state.currentTerm, votedFor: 0, commitIndex };',
  },
  {
    name: 'candidate-unsynced',
    breaks: 'a candidate asks for votes with entries that are not on its disk',
    standsFor: 'R1',
    test: 'a pre-vote is sent, and a vote request if its log position is durable',
    find: 'return message.preVote || state.log.persistedIndex === message.lastLogIndex;',
    put: 'return true;',
  },
  {
    name: 'campaign-over-own-vote',
    breaks: 'a voter campaigns while the vote it gave is on the way to its disk',
    standsFor: 'R3',
    test: 'succeeds even if every fsync takes longer than an election timeout',
    find: 'if (state.leaderId === 0 && !voteDurable(state)) return;',
    put: '',
  },
  {
    name: 'ack-before-sync',
    breaks: 'a follower acknowledges entries before the sync',
    standsFor: 'B20, R1',
    test: 'currentTerm and log[] are written before they are acknowledged',
    find: 'return !message.success && state.durableTerm >= message.term;',
    put: 'return true;',
  },
  {
    name: 'vote-for-shorter-log',
    breaks: 'votes go to candidates whose last term is newer or equal, however short their log',
    standsFor: 'section 5.4.1',
    test: 'isUpToDate (section 5.4.1)',
    find: 'lastLogTerm > ownTerm || (lastLogTerm === ownTerm && lastLogIndex >= this.lastIndex)',
    put: 'lastLogTerm >= ownTerm',
  },
  {
    name: 'read-before-noop',
    breaks: 'reads are accepted before an entry of the own term is committed',
    standsFor: 'B1, R4',
    test: 'reads wait and are then confirmed by a round',
    find:
      'if (ownTermCommitted(state)) acceptRead(state, context, holdsLease(state, nowMs)); ' +
      'else waiting.push(context);',
    put: 'acceptRead(state, context, false);',
  },
  {
    name: 'early-reads-dropped',
    breaks: 'reads that waited for the own-term commit are forgotten',
    standsFor: 'B2',
    test: 'reads wait and are then confirmed by a round',
    find: 'for (const context of waiting) acceptRead(state, context, false);',
    put: '',
  },
  {
    name: 'read-round-reused',
    breaks: 'a read joins a round of heartbeats that was sent before it came',
    standsFor: 'B3, R4',
    test: 'is not confirmed by a response to a round sent before it arrived',
    find: 'reads.round += 1;',
    put: 'if (reads.sent.length === 0) reads.round += 1;',
  },
  {
    name: 'read-ack-of-old-term',
    breaks: 'answers to heartbeats of an earlier leadership confirm reads',
    standsFor: 'B4',
    test: 'is not confirmed by the same round number from an earlier term',
    find: "case 'requestVoteResponse': return true; case 'requestVoteRequest': denyVote",
    put:
      "case 'heartbeatResponse': case 'requestVoteResponse': return true; " +
      "case 'requestVoteRequest': denyVote",
  },
  {
    name: 'lone-voter-reads-early',
    breaks: 'a group of one serves reads after a start before it knows its latest commit',
    standsFor: 'B5',
    test: 'of a lone voter is confirmed immediately once its no-op has committed',
    find: 'if (ownTermCommitted(state)) acceptRead(state, context, holdsLease(state, nowMs));',
    put:
      'if (ownTermCommitted(state) || isLoneVoter(state.log.configuration, ' +
      'state.config.replicaId)) acceptRead(state, context, false);',
  },
  {
    name: 'read-without-quorum',
    breaks: 'a leader answers reads without asking whether it still leads',
    standsFor: 'B6, R4',
    test: 'is confirmed by a quorum of responses to a round sent after it arrived',
    find:
      'if (isLeased || isLoneVoter(state.log.configuration, state.config.replicaId)) { ' +
      'state.outbox.readStates',
    put: "if (state.role === 'leader') { state.outbox.readStates",
  },
  {
    name: 'no-noop',
    breaks: 'a new leader appends nothing until somebody writes',
    standsFor: 'B7, section 8',
    test: 'open their term with a no-op',
    find: 'becomeLeader(state); appendNoop(state);',
    put: 'becomeLeader(state); state.termStartIndex = state.log.lastIndex + 1;',
  },
  {
    name: 'old-leader-unanswered',
    breaks: 'a leader of an older term is not told of the newer one',
    standsFor: 'B10',
    test: 'of an older term is sent the newer term, so the follower can rejoin',
    find: 'rejectStaleLeader(state, message); return false;',
    put: 'return false;',
  },
  {
    name: 'term-of-denial-ignored',
    breaks: 'a candidate does not adopt the newer term that an answer to it names',
    standsFor: 'B11',
    test: 'is denied with a higher term, which the sender adopts',
    find: "if (message.kind === 'timeoutNowRequest') return false; becomeFollower",
    put:
      "if (message.kind === 'timeoutNowRequest' || message.kind === 'requestVoteResponse') " +
      'return false; becomeFollower',
  },
  {
    name: 'no-check-quorum',
    breaks: 'a leader that reaches no quorum goes on leading',
    standsFor: 'B12, thesis 6.2',
    test: 'steps down after an election timeout without a quorum',
    find: 'if (silentTicks >= state.config.electionTicksMax + state.adaptiveTimeout.ticks) {',
    put: 'if (state.log.lastIndex < 0) {',
  },
  {
    name: 'removed-voter-silent',
    breaks: 'a voter that its latest configuration removes no longer campaigns',
    standsFor: 'B14, thesis 4.2.2',
    test: 'still campaigns while its removal may not have committed',
    find: '!state.gone && state.log.mayBeVoter(state.config.replicaId);',
    put:
      '!state.gone && [...state.log.configuration.voters, ' +
      '...state.log.configuration.votersOutgoing].includes(state.config.replicaId);',
  },
  {
    name: 'no-stickiness',
    breaks: 'followers of a working leader grant votes against it',
    standsFor: 'B16, thesis 4.2.3',
    test: 'is denied by a follower with a live leader, which keeps its term',
    find: 'return state.leaderId !== 0 && state.leaderSilentTicks < stickinessTicks;',
    put: 'return false;',
  },
  {
    name: 'sync-vouches-for-replaced',
    breaks: 'a finished write vouches for entries that were replaced meanwhile',
    standsFor: 'B18',
    test: 'an acknowledgement does not cover entries truncated meanwhile',
    find:
      'for (const ready of state.outstanding) ready.lastIndex = ' +
      'Math.min(ready.lastIndex, index - 1);',
    put: '',
  },
  {
    name: 'late-append-cuts',
    breaks: 'a late append cuts off the newer entries behind it',
    standsFor: 'B19, section 5.3',
    test: '3: keep later entries if a delayed message has no conflict',
    find: 'index > log.lastIndex || (index > log.commitIndex && log.termAt(index) !== term)',
    put: 'index > log.commitIndex',
  },
  {
    name: 'commit-unproven',
    breaks: 'a follower commits entries that the append did not prove to be equal',
    standsFor: 'B22, section 5.3',
    test: 'set commitIndex to min(leaderCommit, index of last new entry)',
    find: 'log.commitTo(Math.min(message.leaderCommit, lastNewIndex));',
    put: 'log.commitTo(Math.min(message.leaderCommit, log.lastIndex));',
  },
  {
    name: 'heartbeat-commits-unproven',
    breaks: 'heartbeats carry the commit index to followers that have not acknowledged it',
    standsFor: 'B22',
    test: 'sends a follower no commit index beyond what it acknowledged',
    find: 'leaderCommit: Math.min(matchIndex, state.log.commitIndex),',
    put: 'leaderCommit: state.log.commitIndex,',
  },
  {
    name: 'inflight-leak',
    breaks: 'acknowledged appends go on counting as in flight',
    standsFor: 'B24, R5',
    test: 'release the count and bytes of acknowledged messages',
    find: 'this.#start = (this.#start + 1) % this.#countMax; this.#count -= 1;',
    put: 'this.#start = (this.#start + 1) % this.#countMax; break;',
  },
  {
    name: 'change-before-own-commit',
    breaks: 'members are changed before an entry of the own term is committed',
    standsFor: 'B33, R3',
    test: "is rejected until an entry of the leader's term commits",
    find: "if (!ownTermCommitted(state)) return rejected('noOwnTermCommit');",
    put: '',
  },
  {
    name: 'configuration-not-reverted',
    breaks: 'a configuration stays in force when its entry is cut off',
    standsFor: 'B34',
    test: 'reverts to the previous configuration',
    find:
      'this.#persistedIndex = Math.min(this.#persistedIndex, index - 1); ' +
      'this.#history.truncateFrom(index);',
    put: 'this.#persistedIndex = Math.min(this.#persistedIndex, index - 1);',
  },
  {
    name: 'joint-majority-of-all',
    breaks: 'a joint configuration commits by a simple majority of all voters',
    standsFor: 'B35, thesis 4.3',
    test: 'commits only with both majorities',
    find:
      'const value = Math.min(incoming, ' +
      'majorityReached(configuration.votersOutgoing, reached));',
    put:
      'const value = majorityReached([...new Set([...configuration.voters, ' +
      '...configuration.votersOutgoing])], reached);',
  },
  {
    name: 'removed-not-told',
    breaks: 'who was removed is treated like a member and never told',
    standsFor: 'B36, R8',
    test: 'is sent to a sender that the committed configuration has removed',
    find:
      'isGone(log.configurationCommitted, message.from) && ' +
      '!isMember(log.configuration, message.from)',
    put: 'message.from < 0',
  },
  {
    name: 'voter-asks-itself',
    breaks: 'a joiner votes only once its own log says that it is a voter',
    standsFor: 'B37, R8',
    test: 'grants a vote on request, since it may not know of its promotion yet',
    find: 'return state.votedFor === 0 && state.leaderId === 0;',
    put:
      'return state.votedFor === 0 && state.leaderId === 0 && ' +
      'state.log.mayBeVoter(state.config.replicaId);',
  },
  {
    name: 'joint-for-ever',
    breaks: 'nobody ends a joint configuration',
    standsFor: 'B38, R3',
    test: 'is left automatically once committed',
    find: 'appendConfiguration(state, leaveJoint(configuration)); maybeCommit(state);',
    put: '',
  },
  {
    name: 'transfer-for-ever',
    breaks: 'a hand-over to a node that is down is never given up, and no write is taken meanwhile',
    standsFor: 'B41, section 3.10',
    test: 'is aborted after an election timeout',
    find: 'if (isOver) clearTransfer(state);',
    put: 'if (isOver) return;',
  },
  {
    name: 'transfer-called-once',
    breaks: 'who is to lead next is told once, and may be standing still then',
    standsFor: 'B41, section 3.10',
    test: 'succeeds if the target is paused briefly',
    find: 'state.transferElapsed % state.config.heartbeatTicks === 0',
    put: 'false',
  },
  {
    name: 'transfer-stops-writes-early',
    breaks: 'writes wait for a hand-over while its target still writes down older ones',
    standsFor: 'B41, section 3.10',
    test: 'accepts proposals until the target has caught up, then blocks them',
    find: 'state.transferIndex = state.log.lastIndex;',
    put: 'state.transferIndex = 0;',
  },
  {
    name: 'spare-never-sent',
    breaks: 'entries that were held back from a follower wait until more of them come',
    standsFor: 'R5',
    test: 'replaces a follower that stops responding, after one tick',
    find: 'releaseHeldEntries(state);',
    put: '',
  },
  {
    name: 'spare-never-asked',
    breaks: 'a read waits for a voter that stopped answering, though another one would',
    standsFor: 'R4, R5',
    test: 'is sent a still unconfirmed read round at the next tick',
    find: 'releaseHeldRound(state);',
    put: '',
  },
];
