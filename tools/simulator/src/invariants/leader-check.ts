/** Invariants that compare two consecutive observations of a leader in the same term. */
import type { Configuration, RaftStatus, ReplicaId } from '@cashe/raft';

/**
 * A leader without a quorum must step down within an election timeout (Raft thesis, section 6.2).
 * This bound, in the leader's own ticks, exceeds every election timeout.
 */
const ALONE_TICKS_MAX = 250;

/**
 * Describes the invariant that the leader violated, or returns undefined. It may wait `slowTicks`
 * longer for its quorum.
 */
export function leaderFault(
  before: RaftStatus,
  after: RaftStatus,
  slowTicks: number,
): string | undefined {
  if (after.configurationIndex !== before.configurationIndex) {
    const error = changeFault(before, after);
    if (error !== undefined) return error;
  }
  // Report only a leader that lacks a quorum in both observations, with a tick in between. If a
  // membership change costs a leader its quorum, it notices that only on its next tick.
  const ticksMax = ALONE_TICKS_MAX + slowTicks;
  if (isAlone(before, ticksMax) && isAlone(after, ticksMax) && ticksOf(after) > ticksOf(before)) {
    return `still leads term ${after.currentTerm} without a responsive quorum`;
  }
  return undefined;
}

/** Checks that membership changes happen one at a time and that old and new majorities overlap. */
function changeFault(before: RaftStatus, after: RaftStatus): string | undefined {
  const { configuration: from, configurationIndex } = before;
  const { configuration: to, commitIndex, ownTermCommitted } = after;
  if (configurationIndex > commitIndex) {
    return `changes membership before the change at ${configurationIndex} is committed`;
  }
  // A leader must commit an entry of its own term first. Otherwise it could miss a change that an
  // earlier leader committed (Raft thesis, section 4.1, with the published fix).
  if (!ownTermCommitted) return 'changes membership before an entry of its term is committed';
  return overlaps(from, to)
    ? undefined
    : `makes an unsafe membership change from ${JSON.stringify(from)} to ${JSON.stringify(to)}`;
}

function overlaps(from: Configuration, to: Configuration): boolean {
  if (to.votersOutgoing.length > 0) return isSame(to.votersOutgoing, from.voters);
  if (from.votersOutgoing.length > 0) return isSame(to.voters, from.voters);
  const joined = to.voters.filter((id) => !from.voters.includes(id));
  const left = from.voters.filter((id) => !to.voters.includes(id));
  return joined.length + left.length <= 1;
}

function isSame(one: readonly number[], other: readonly number[]): boolean {
  return one.length === other.length && one.every((id) => other.includes(id));
}

function isAlone(status: RaftStatus, ticksMax: number): boolean {
  const { voters, votersOutgoing } = status.configuration;
  return !hasQuorum(voters, status, ticksMax) || !hasQuorum(votersOutgoing, status, ticksMax);
}

function hasQuorum(
  voters: readonly ReplicaId[],
  { replicaId, progress }: RaftStatus,
  ticksMax: number,
): boolean {
  const responding = voters.filter((id) => {
    const peer = progress.find((one) => one.replicaId === id);
    return id === replicaId || (peer !== undefined && peer.silentTicks < ticksMax);
  });
  return voters.length === 0 || responding.length > voters.length / 2;
}

/**
 * The sum of the ticks since each follower last responded. It grows on every tick in which none
 * responds.
 */
function ticksOf({ progress }: RaftStatus): number {
  return progress.reduce((sum, { silentTicks }) => sum + silentTicks, 0);
}
