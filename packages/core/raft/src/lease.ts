/**
 * Leader leases for reads (thesis section 6.4.1). A voter that responds to a numbered heartbeat
 * grants a lease: it will not vote for a while. While a quorum's grants last, no other replica can
 * become leader, so the leader can serve reads without a heartbeat round.
 *
 * - The voter counts its grant in ticks. It reports a shorter time, to allow for late ticks that
 *   fire in a burst. The grant survives changes of term, role and leader. Only a leader transfer
 *   overrides it, and a leader that sends TimeoutNow stops using its lease.
 * - The leader counts from when it sent the round, on its host's clock, which may run slower.
 * - A voter forgets its grant when it restarts, and only its log shows that it may have made one.
 *   So a grant counts only if the voter has durably stored the entry that enabled leases.
 *
 * See docs/internals/consensus.md#leader-leases.
 */
import { quorumReached } from './quorum.js';
import type { RaftState } from './state.js';
import type { HeartbeatResponse, LogIndex, RaftConfig, RequestVoteRequest } from './types.js';

/**
 * The longest lease grant in any release or configuration. A restarted voter waits this long before
 * voting.
 */
const GRANT_MS_MAX = 120;
/**
 * The fraction of a grant that the leader uses, since its clock may run slower. Time daemons such
 * as chrony can slew both the leader's and the voter's clock by up to a twelfth.
 */
const CLOCK_RATE_MIN = 0.8;

/** Enables lease reads, as allowed by the applied entry at `index`. Undefined disables them. */
export function allowLeases(state: RaftState, index: LogIndex | undefined): void {
  state.leasesSince = index;
}

// ---- the voter ----

/** Ticks after which the longest grant has expired, even if some ticks fired in a burst. */
function longestGrantTicks({ tickMs, lateTicksMax }: RaftConfig): number {
  return Math.ceil(GRANT_MS_MAX / tickMs) + lateTicksMax;
}

/**
 * Grants a lease in response to the heartbeat numbered `readRound`. Returns its duration in ms, or
 * 0 for no grant.
 */
export function grantLease(state: RaftState, readRound: number): number {
  const { config, leasesSince } = state;
  const ticks = Math.min(config.stickinessTicks, longestGrantTicks(config));
  const grantedMs = Math.min((ticks - config.lateTicksMax) * config.tickMs, GRANT_MS_MAX);
  if (leasesSince === undefined || readRound === 0 || grantedMs <= 0) return 0;
  state.promisedTicks = Math.max(state.promisedTicks, ticks);
  return grantedMs;
}

/** Blocks voting after a restart, until any lease granted before the restart has expired. */
export function waitOutLeaseGrants(state: RaftState): void {
  // A group that has never had a second member has had no other leader either.
  if (state.log.configuration.replicaIdMax === 1 && state.config.replicaId === 1) return;
  state.promisedTicks = longestGrantTicks(state.config);
}

export function tickLeaseGrant(state: RaftState): void {
  if (state.promisedTicks > 0) state.promisedTicks -= 1;
}

/** Whether an unexpired lease grant forbids this vote. */
export function hasLeaseGrant(
  state: RaftState,
  { leadershipTransfer }: RequestVoteRequest,
): boolean {
  return state.promisedTicks > 0 && !leadershipTransfer;
}

// ---- the leader ----

/**
 * Records `nowMs` as the earliest send time of the latest heartbeat round. Leases granted in
 * response count from then.
 */
export function stampRound({ lease, reads, config }: RaftState, nowMs: number): void {
  const { rounds } = lease;
  if (reads.round === lease.stampedRound) return;
  const last = rounds.at(-1);
  // Heartbeat rounds sent within one tick of each other share the send time of the first.
  if (last === undefined || nowMs - last.sentMs >= config.tickMs) {
    rounds.push({ first: lease.stampedRound + 1, sentMs: nowMs });
    if (rounds.length > longestGrantTicks(config)) rounds.shift();
  }
  lease.stampedRound = reads.round;
}

/** Records the lease grant in a voter's newest heartbeat response. */
export function recordLeaseGrant({ lease, progress }: RaftState, message: HeartbeatResponse): void {
  const voter = progress.get(message.from);
  const round = lease.rounds.findLast(({ first }) => first <= message.readRound);
  if (voter === undefined || round === undefined) return;
  voter.leaseExpiresMs = round.sentMs + message.promisedMs * CLOCK_RATE_MIN;
}

/** Whether the leader's lease is valid at `nowMs`, so that its commitIndex is the latest. */
export function holdsLease(state: RaftState, nowMs: number): boolean {
  const { leasesSince, lease, log, config, progress } = state;
  if (state.role !== 'leader' || leasesSince === undefined || lease.isGivenUp) return false;
  // An unapplied entry from an earlier term may have disabled leases.
  if (log.appliedIndex < state.termStartIndex) return false;
  const untilMs = quorumReached(log.configuration, (id) => {
    if (id === config.replicaId) return Number.POSITIVE_INFINITY;
    const voter = progress.get(id);
    return voter !== undefined && voter.matchIndex >= leasesSince ? voter.leaseExpiresMs : 0;
  });
  return nowMs < untilMs;
}
