/** What reads need of the `CommandExecutor`, for the ops that carry Redis commands. */
import type { DecodedOp, Origin, ReadResult } from '@cashe/codec';
import type { LongRun } from '../pauses/long-runs.js';

/** The cost of one single-key read, in the work steps (about 0.2 µs) that Redis commands count. */
export const STEPS_PER_OP = 3;

export interface QueryExecutor {
  /** Returns the evaluator for one batch's `query` ops. A `stale` read cannot have a long run. */
  queries(clusterTimeMs: number, origin: Origin, run: LongRun | 'stale' | undefined): Queries;
  /** Whether a follower must forward this `query` op. */
  needsLeader(op: DecodedOp): boolean;
}

/** Evaluates the read-only commands of one batch. */
export interface Queries {
  serve(op: DecodedOp): ReadResult;
  /** The work so far, in steps of about 0.2 µs. */
  readonly steps: number;
  /** The results must be discarded, and the read evaluated again with a long run. */
  readonly needsLongRun: boolean;
  /** Whether a command read a key whose TTL has passed but whose expiry is not in the log yet. */
  readonly metUnloggedExpiry: boolean;
}
