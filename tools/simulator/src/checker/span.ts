// Converts a key's history to spans: the intervals in which each op or expiry can take effect.
import type { HistoryOp } from './history.js';

export interface Span {
  readonly op: HistoryOp;
  /** True if this span is the expiry of the value that `op`, a set with a TTL, wrote. */
  readonly isExpiry: boolean;
  /** The op can take effect only after this position in the key's sorted list of events. */
  readonly start: number;
  /**
   * The op must take effect before this position. Infinity if it does not have to take effect at
   * all.
   */
  readonly end: number;
}

interface Edge {
  readonly ms: number;
  /**
   * Orders events within one millisecond: the earliest time at which a value may expire (0), then
   * calls and returns (1), then the latest time at which a value may expire (2).
   */
  readonly rank: 0 | 1 | 2;
  readonly order: number;
}

/**
 * Returns the spans for one key's ops, sorted by start. Uncommitted writes and reads without a
 * response are skipped, because they have no effect and carry no information.
 */
export function spansOf(ops: readonly HistoryOp[]): Span[] {
  const drafts = ops.filter(hasEffectOrResponse).flatMap((op) => [opEdges(op), ...expiryEdges(op)]);
  const edges = drafts.flatMap(({ start, end }) => (end === undefined ? [start] : [start, end]));
  edges.sort((a, b) => a.ms - b.ms || a.rank - b.rank || a.order - b.order);
  const positions = new Map(edges.map((edge, position) => [edge, position]));
  const positionOf = (edge: Edge): number => positions.get(edge) ?? Number.NaN;
  return drafts
    .map(({ op, isExpiry, start, end }) => ({
      op,
      isExpiry,
      start: positionOf(start),
      end: end === undefined ? Number.POSITIVE_INFINITY : positionOf(end),
    }))
    .sort((a, b) => a.start - b.start);
}

function hasEffectOrResponse({ kind, outcome }: HistoryOp): boolean {
  const isWrite = kind === 'set' || kind === 'delete';
  return isWrite ? outcome !== 'notCommitted' : outcome === 'ok';
}

interface Draft {
  readonly op: HistoryOp;
  readonly isExpiry: boolean;
  readonly start: Edge;
  readonly end: Edge | undefined;
}

function opEdges(op: HistoryOp): Draft {
  const { callMs, callOrder, returnMs, returnOrder } = op;
  const start: Edge = { ms: callMs, rank: 1, order: callOrder };
  const hasEnd = returnMs !== undefined && returnOrder !== undefined;
  const end: Edge | undefined = hasEnd ? { ms: returnMs, rank: 1, order: returnOrder } : undefined;
  return { op, isExpiry: false, start, end };
}

function expiryEdges(op: HistoryOp): readonly Draft[] {
  if (op.ttl === undefined || op.kind !== 'set') return [];
  const start: Edge = { ms: op.callMs + op.ttl.minMs, rank: 0, order: op.callOrder };
  const latestMs = (op.returnMs ?? Number.POSITIVE_INFINITY) + op.ttl.maxMs;
  const hasEnd = latestMs !== Number.POSITIVE_INFINITY;
  const end: Edge | undefined = hasEnd ? { ms: latestMs, rank: 2, order: op.callOrder } : undefined;
  return [{ op, isExpiry: true, start, end }];
}
