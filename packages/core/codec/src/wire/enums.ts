/**
 * Reads enum values from peers that may run a newer release. An unknown value maps to the safest
 * known one.
 */
import { Code, Consistency, codeOf, Outcome } from '../code.js';

export function readCode(value: number): Code {
  return codeOf(value) ?? Code.ABORTED;
}

export function readOutcome(value: number): Outcome {
  switch (value) {
    case Outcome.UNSPECIFIED:
    case Outcome.COMMITTED:
    case Outcome.NOT_COMMITTED:
      return value;
    default:
      return Outcome.UNKNOWN;
  }
}

export function readConsistency(value: number): Consistency {
  switch (value) {
    case Consistency.UNSPECIFIED:
    case Consistency.STALE:
      return value;
    default:
      return Consistency.LINEARIZABLE;
  }
}
