/**
 * A transaction that one shard rejects, as for an unmet MSETNX or WATCH, has already written in the
 * others, which spoils the later transactions there. If several do so, the coordinator aborts the
 * span, and the next one asks only the rejecting shard about each of them.
 */
import type { DecodedOp } from '@cashe/codec';

/** After this many aborted spans, a request's span commits whatever it can. */
const RERUNS_MAX = 3;

interface Expectation {
  readonly reruns: number;
  /** The shard that rejected each unit of the request, if one did. */
  readonly groups: readonly (number | undefined)[];
}

export class ExpectedFailures {
  readonly #byOp = new WeakMap<DecodedOp, Expectation>();

  groupOf(op: DecodedOp, unit: number): number | undefined {
    return this.#byOp.get(op)?.groups[unit];
  }

  mayRerun(op: DecodedOp): boolean {
    return (this.#byOp.get(op)?.reruns ?? 0) < RERUNS_MAX;
  }

  expect(op: DecodedOp, groups: Expectation['groups']): void {
    this.#byOp.set(op, { reruns: (this.#byOp.get(op)?.reruns ?? 0) + 1, groups });
  }
}
