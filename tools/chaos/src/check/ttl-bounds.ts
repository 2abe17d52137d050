/**
 * Computes the latest time by which each value with a TTL must have expired. If a majority was down
 * at once, the cluster may lose track of time and restart every TTL at its full length. See
 * docs/internals/store.md#cluster-time-and-expiry.
 */
import type { HistoryOp } from '@cashe/simulator';

/** A period in which all TTLs may have been restarted. */
export interface TtlRestart {
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * How late a key may expire. TTLs run on a clock kept in the Raft log, which falls behind real time
 * through message delays and node pauses.
 */
export const ttlSlackMs = 2_000;

export function withTtlBounds(
  ops: readonly HistoryOp[],
  restarts: readonly TtlRestart[],
): readonly HistoryOp[] {
  return ops.map((op) => (op.ttl === undefined ? op : bounded(op, op.ttl.minMs, restarts)));
}

function bounded(op: HistoryOp, ttlMs: number, restarts: readonly TtlRestart[]): HistoryOp {
  // An op that never returned may execute at any time. The checker ignores its latest expiry, so
  // any time will do here.
  const returnMs = op.returnMs ?? op.callMs;
  let goneMs = returnMs + ttlMs + ttlSlackMs;
  for (const { fromMs, toMs } of restarts) {
    if (toMs > op.callMs && fromMs <= goneMs) goneMs = Math.max(goneMs, toMs + ttlMs + ttlSlackMs);
  }
  return { ...op, ttl: { minMs: ttlMs, maxMs: goneMs - returnMs } };
}
