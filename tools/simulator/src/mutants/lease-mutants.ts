/** One mutant for each safety condition of lease-based reads. */
import type { Mutant } from './mutant.js';

export const leaseMutants: readonly Mutant[] = [
  {
    name: 'lease-from-latest-round',
    breaks: 'a lease starts at a later heartbeat round than the acknowledged one',
    test: 'runs from when the acknowledged round was sent, allowing for drift',
    find: 'lease.rounds.findLast(({ first }) => first <= message.readRound);',
    put: 'lease.rounds.at(-1);',
  },
  {
    name: 'lease-by-own-clock',
    breaks: "a leader's lease makes no allowance for clock drift",
    test: 'runs from when the acknowledged round was sent, allowing for drift',
    find: 'round.sentMs + message.promisedMs * CLOCK_RATE_MIN;',
    put: 'round.sentMs + message.promisedMs;',
  },
  {
    name: 'lease-late-ticks',
    breaks: 'a voter grants a lease so long that a burst of late ticks ends it early',
    test: 'is made for a numbered heartbeat, and only while leases are allowed',
    find: '(ticks - config.lateTicksMax) * config.tickMs, GRANT_MS_MAX)',
    put: 'ticks * config.tickMs, 2 * GRANT_MS_MAX)',
  },
  {
    name: 'lease-forgotten-by-restart',
    breaks: 'a restarted voter votes before its lease grant has expired',
    test: 'that may predate a restart is waited out',
    find: 'if (restored.mayHavePromised) waitOutLeaseGrants(this.#state);',
    put: '',
  },
  {
    name: 'lease-unknown-to-log',
    breaks: 'a restarted voter overlooks an unapplied entry that enabled leases',
    test: 'is honoured by a voter that restarts before applying the setting',
    find: "return command?.kind === 'changeSettings' && command.changes.reads === 'lease';",
    put: 'return false;',
  },
  {
    name: 'lease-before-durable',
    breaks: 'a lease grant counts although the voter may lose the entry enabling leases',
    test: 'counts no voter whose log lacks the entry that enabled leases',
    find: 'voter !== undefined && voter.matchIndex >= leasesSince ? voter.leaseExpiresMs : 0;',
    put: 'voter === undefined ? 0 : voter.leaseExpiresMs;',
  },
  {
    name: 'lease-after-hand-over',
    breaks: 'a leader keeps using its lease after sending TimeoutNow',
    test: 'is abandoned for the rest of the term before TimeoutNow is sent',
    find: 'state.lease.isGivenUp = true;',
    put: '',
  },
  {
    name: 'lease-ends-with-term',
    breaks: 'a voter drops its lease grant when it sees a newer term',
    test: 'survives a newer term, in which the vote would be unused',
    find: 'state.currentTerm = term; state.votedFor = 0;',
    put: 'state.currentTerm = term; state.votedFor = 0; state.promisedTicks = 0;',
  },
  {
    name: 'lease-ends-with-leader',
    breaks: 'a voter drops its lease grant when the leader refuses connections',
    test: "survives the leader's death: the voter neither votes nor campaigns",
    find: 'state.leaderId = 0; campaignSoon(state);',
    put: 'state.leaderId = 0; state.promisedTicks = 0; campaignSoon(state);',
  },
  {
    name: 'lease-of-half-a-quorum',
    breaks: 'in a joint configuration, lease grants from the new voters alone suffice',
    test: 'needs a quorum of both halves of a joint configuration',
    find: 'const untilMs = quorumReached(log.configuration, (id) => {',
    put: 'const untilMs = quorumReached({ ...log.configuration, votersOutgoing: [] }, (id) => {',
  },
  {
    name: 'lease-before-own-entry',
    breaks: 'a new leader uses leases although an unapplied entry may disable them',
    test: "is not valid before an entry of the leader's term is applied",
    find: 'if (log.appliedIndex < state.termStartIndex) return false;',
    put: '',
  },
  {
    name: 'lease-while-forbidden',
    breaks: 'a leader keeps using its lease after it has proposed disabling leases',
    test: 'ends as soon as the leader proposes disabling leases',
    find: 'this.#changeIndex = firstIndex + place; this.#revision = 0;',
    put: 'if (place >= 0) return;',
  },
];
