/**
 * The leader's tally of replica state digests. Once a majority of voters agrees on the digest at an
 * index, every replica that differs must stop. If all voters have reported and there is no
 * majority, no replica can be trusted and all stop.
 */

import type { StateDigest } from '@cashe/codec';
import type { Configuration, LogIndex, ReplicaId } from '@cashe/raft';

type DigestDecision =
  | { readonly kind: 'open' }
  | {
      readonly kind: 'agreed';
      readonly digest: StateDigest;
      readonly differing: readonly ReplicaId[];
    }
  | { readonly kind: 'split'; readonly index: LogIndex };

/** Log indexes tallied at a time. Dropping the oldest loses only one comparison. */
const INDICES_MAX = 8;

export class DigestVotes {
  readonly #votes: Map<LogIndex, Map<ReplicaId, StateDigest>> = new Map();

  clear(): void {
    this.#votes.clear();
  }

  report(from: ReplicaId, digest: StateDigest, configuration: Configuration): DigestDecision {
    let votes = this.#votes.get(digest.index);
    if (votes === undefined) {
      votes = new Map();
      this.#votes.set(digest.index, votes);
      const oldest = this.#votes.keys().next().value;
      if (this.#votes.size > INDICES_MAX && oldest !== undefined) this.#votes.delete(oldest);
    }
    votes.set(from, digest);
    return decide(votes, configuration, digest.index);
  }
}

function decide(
  votes: ReadonlyMap<ReplicaId, StateDigest>,
  configuration: Configuration,
  index: LogIndex,
): DigestDecision {
  // A joint configuration would need two majorities. Skip it and compare a later digest.
  if (configuration.votersOutgoing.length > 0) return { kind: 'open' };
  const { voters } = configuration;
  for (const voter of voters) {
    const digest = votes.get(voter);
    if (digest === undefined) continue;
    const agreeing = voters.filter((other) => same(votes.get(other), digest));
    if (agreeing.length * 2 <= voters.length) continue;
    const differing = [...votes].filter(([, other]) => !same(other, digest)).map(([id]) => id);
    return { kind: 'agreed', digest, differing };
  }
  return voters.every((voter) => votes.has(voter)) ? { kind: 'split', index } : { kind: 'open' };
}

function same(a: StateDigest | undefined, b: StateDigest): boolean {
  return a !== undefined && a.high === b.high && a.low === b.low;
}
