/** What one look at a leader and the next one in the same term must satisfy (R3). */
import type { Configuration, RaftStatus, ReplicaId } from '@cashe/raft';

/**
 * A leader that reaches no quorum steps down within an election timeout (thesis section 6.2): this
 * is longer than any, in ticks of its own clock.
 */
const ALONE_TICKS_MAX = 250;

/** What the leader did that it must not; undefined: nothing. */
export function leaderFault(before: RaftStatus, after: RaftStatus): string | undefined {
  if (after.configurationIndex !== before.configurationIndex) {
    const problem = changeFault(before, after);
    if (problem !== undefined) return problem;
  }
  // Twice: a change of members that only just left it alone is noticed with the next tick.
  if (isAlone(before) && isAlone(after) && ticksOf(after) > ticksOf(before)) {
    return `goes on leading term ${after.currentTerm} without a quorum that answers`;
  }
  return undefined;
}

/** I8: one change at a time, and every majority before it meets every majority after it. */
function changeFault(before: RaftStatus, after: RaftStatus): string | undefined {
  const { configuration: from, configurationIndex } = before;
  const { configuration: to, commitIndex, ownTermCommitted } = after;
  if (configurationIndex > commitIndex) {
    return `changes its members before the change at ${configurationIndex} is committed`;
  }
  // Thesis section 4.1, as corrected: else it may miss a change that an earlier leader committed.
  if (!ownTermCommitted) return 'changes its members before an entry of its term is committed';
  return overlaps(from, to)
    ? undefined
    : `goes from ${JSON.stringify(from)} to ${JSON.stringify(to)}`;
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

function isAlone(status: RaftStatus): boolean {
  const { voters, votersOutgoing } = status.configuration;
  return !hasQuorum(voters, status) || !hasQuorum(votersOutgoing, status);
}

function hasQuorum(voters: readonly ReplicaId[], { replicaId, progress }: RaftStatus): boolean {
  const answering = voters.filter((id) => {
    const peer = progress.find((one) => one.replicaId === id);
    return id === replicaId || (peer !== undefined && peer.silentTicks < ALONE_TICKS_MAX);
  });
  return voters.length === 0 || answering.length > voters.length / 2;
}

/** Grows with every tick in which nobody answers. */
function ticksOf({ progress }: RaftStatus): number {
  return progress.reduce((sum, { silentTicks }) => sum + silentTicks, 0);
}
