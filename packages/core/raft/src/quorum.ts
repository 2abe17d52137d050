import type { Configuration, ReplicaId } from './types.js';

export type VoteResult = 'won' | 'lost' | 'pending';

/**
 * The highest value that a majority of `voters` has reached. An empty set returns the maximum, so
 * it never limits the other half of a joint configuration.
 */
export function majorityReached(
  voters: readonly ReplicaId[],
  reached: (id: ReplicaId) => number,
): number {
  if (voters.length === 0) return Number.MAX_SAFE_INTEGER;
  // An insertion sort, descending. This runs for every read, and a group has only a few voters.
  const values = voters.map(reached);
  for (let next = 1; next < values.length; next++) {
    const value = values[next]!;
    let at = next;
    for (; at > 0 && values[at - 1]! < value; at--) values[at] = values[at - 1]!;
    values[at] = value;
  }
  return values[Math.floor(values.length / 2)] ?? 0;
}

/**
 * The highest value that a quorum has reached. A joint configuration needs a majority of both its
 * old and its new voters (thesis section 4.3).
 */
export function quorumReached(
  configuration: Configuration,
  reached: (id: ReplicaId) => number,
): number {
  const incoming = majorityReached(configuration.voters, reached);
  const value = Math.min(incoming, majorityReached(configuration.votersOutgoing, reached));
  // There are no voters, as on a joining replica with an empty log, so nothing reaches a quorum.
  return value === Number.MAX_SAFE_INTEGER ? 0 : value;
}

/** Tallies the votes of `voters`. A voter that has not responded is absent from `votes`. */
export function majorityVote(
  voters: readonly ReplicaId[],
  votes: ReadonlyMap<ReplicaId, boolean>,
): VoteResult {
  const needed = Math.floor(voters.length / 2) + 1;
  let granted = 0;
  let rejected = 0;
  for (const id of voters) {
    const vote = votes.get(id);
    if (vote === true) granted += 1;
    else if (vote === false) rejected += 1;
  }
  if (granted >= needed) return 'won';
  return voters.length - rejected < needed ? 'lost' : 'pending';
}

/** The outcome of an election: joint configurations need both majorities. */
export function quorumVote(
  configuration: Configuration,
  votes: ReadonlyMap<ReplicaId, boolean>,
): VoteResult {
  const incoming = majorityVote(configuration.voters, votes);
  if (configuration.votersOutgoing.length === 0) return incoming;
  const outgoing = majorityVote(configuration.votersOutgoing, votes);
  if (incoming === 'lost' || outgoing === 'lost') return 'lost';
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending';
}
