/**
 * How much work a round may do. With a fixed budget, a shard whose commits are slow would spend
 * most of its time waiting while its queue grows. See docs/internals/requests.md#overload.
 */
export interface RoundBudget {
  /** In steps of about 0.2 µs. */
  readonly steps: number;
  readonly ms: number;
}

const ROUND_MS = 20;
const STEPS_PER_MS = 2_500;
/** Counted from the first round of a loop iteration, and well below the election timeout. */
const EXTENDED_MS_MAX = 80;

/**
 * `waitedMs` is the time since the previous round, or zero if that was not full.
 * `busyMs` is what the node's other shards have taken in this iteration of its loop.
 */
export function roundBudget(waitedMs: number, busyMs: number): RoundBudget {
  const ms = Math.max(ROUND_MS, Math.min(waitedMs, EXTENDED_MS_MAX - busyMs));
  return { steps: ms * STEPS_PER_MS, ms };
}
