// Linearizability checker. Each key is checked separately, because a history is linearizable if and
// only if each object's subhistory is (Herlihy and Wing).
import { describeOps, type HistoryOp, opsByKey } from './history.js';
import { search } from './search.js';
import { spansOf } from './span.js';

export interface LinearizabilityLimits {
  /** Limit on memoized search states per key. A key that exceeds it is reported as inconclusive. */
  readonly configsMax: number;
  /** Limit on the searches spent shrinking a violation to a small counterexample. */
  readonly windowSearchesMax: number;
}

export type LinearizabilityResult =
  | { readonly kind: 'linearizable' }
  | LinearizabilityViolation
  | { readonly kind: 'inconclusive'; readonly keys: readonly string[] };

export interface LinearizabilityViolation {
  readonly kind: 'violation';
  readonly key: string;
  /** A small set of ops that cannot be linearized, in call order. */
  readonly ops: readonly HistoryOp[];
  readonly text: string;
}

export const linearizabilityLimits: LinearizabilityLimits = {
  configsMax: 200_000,
  windowSearchesMax: 500,
};

/** Returns the first violation. The result is inconclusive only if no key has a violation. */
export function checkLinearizability(
  ops: readonly HistoryOp[],
  limits: LinearizabilityLimits = linearizabilityLimits,
): LinearizabilityResult {
  const inconclusive: string[] = [];
  for (const [key, keyOps] of opsByKey(ops)) {
    const result = search(spansOf(keyOps), limits.configsMax);
    if (result === 'inconclusive') inconclusive.push(key);
    if (result === 'violation') return violationOf(key, keyOps, limits);
  }
  if (inconclusive.length > 0) return { kind: 'inconclusive', keys: inconclusive };
  return { kind: 'linearizable' };
}

function violationOf(
  key: string,
  ops: readonly HistoryOp[],
  limits: LinearizabilityLimits,
): LinearizabilityViolation {
  const isViolation = (some: readonly HistoryOp[]): boolean =>
    search(spansOf(some), limits.configsMax) === 'violation';
  const window = withoutIdleOps(shortestPrefix(ops, isViolation), isViolation, limits);
  const text = [`${key} is not linearizable:`, describeOps(window), ...causes(ops, window)];
  return { kind: 'violation', key, ops: window, text: text.join('\n') };
}

type Predicate = (ops: readonly HistoryOp[]) => boolean;

/**
 * Finds the shortest violating prefix by binary search. Extending a violating prefix never makes it
 * linearizable.
 */
function shortestPrefix(ops: readonly HistoryOp[], isViolation: Predicate): readonly HistoryOp[] {
  const cuts = ops.flatMap(({ returnOrder }) => (returnOrder === undefined ? [] : [returnOrder]));
  cuts.sort((a, b) => a - b);
  let low = 0;
  let high = cuts.length - 1;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (isViolation(prefixOf(ops, cuts[middle] ?? 0))) high = middle;
    else low = middle + 1;
  }
  const prefix = prefixOf(ops, cuts[low] ?? 0);
  return isViolation(prefix) ? prefix : ops; // Keep all ops if the search was inconclusive.
}

/** The history as it was just after event number `cut`. */
function prefixOf(ops: readonly HistoryOp[], cut: number): HistoryOp[] {
  return ops.flatMap((op): HistoryOp[] => {
    if (op.callOrder > cut) return [];
    if (op.returnOrder === undefined || op.returnOrder <= cut) return [op];
    const open = { returnOrder: undefined, returnMs: undefined, result: undefined } as const;
    return [{ ...op, ...open, outcome: 'unknown' }];
  });
}

/**
 * Shrinks a violation by removing ops, large chunks first. It never removes an op whose absence
 * could turn a linearizable history into a violation, so the result shows the original bug.
 */
function withoutIdleOps(
  ops: readonly HistoryOp[],
  isViolation: Predicate,
  { windowSearchesMax }: LinearizabilityLimits,
): readonly HistoryOp[] {
  let kept = ops;
  let searches = 0;
  for (let size = Math.ceil(ops.length / 2); ; size = Math.floor(size / 2)) {
    // Work backwards: a set can be removed only after the reads of its value.
    for (let to = kept.length; to > 0 && searches < windowSearchesMax; to -= size) {
      const rest = leaveOut(kept, Math.max(0, to - size), to);
      searches += 1;
      if (rest.length < kept.length && isViolation(rest)) kept = rest;
    }
    if (size <= 1) return kept;
  }
}

/** Removes ops[from..to), except for writes that a remaining op may have observed. */
function leaveOut(ops: readonly HistoryOp[], from: number, to: number): HistoryOp[] {
  const part = ops.slice(from, to);
  const isWrite = ({ kind }: HistoryOp): boolean => kind === 'set' || kind === 'delete';
  const stay = [...ops.slice(0, from), ...ops.slice(to)];
  const observers = [...stay, ...part.filter(isWrite)].filter(({ outcome }) => outcome === 'ok');
  const values = new Set(observers.map(({ kind, result }) => kind === 'get' && result?.value));
  const isPresenceSeen = observers.some(({ result }) => result?.found === true);
  const isAbsenceSeen = observers.some(
    ({ kind, result }) =>
      result?.found === false || (kind === 'get' && result?.value === undefined),
  );
  const isNeeded = (op: HistoryOp): boolean => {
    if (isAbsenceSeen && (op.kind === 'delete' || op.ttl !== undefined)) return true;
    return op.kind === 'set' && (isPresenceSeen || values.has(op.value ?? ''));
  };
  return ops.filter((op, index) => index < from || index >= to || isNeeded(op));
}

/**
 * Explains each read in the counterexample (`window`) whose value was never written, or whose write
 * was reported as not committed.
 */
function causes(ops: readonly HistoryOp[], window: readonly HistoryOp[]): string[] {
  const found = window.flatMap(({ kind, outcome, result }) =>
    kind === 'get' && outcome === 'ok' && result?.value !== undefined ? [result.value] : [],
  );
  return [...new Set(found)].flatMap((value) => {
    const writer = ops.find((op) => op.kind === 'set' && op.value === value);
    if (writer === undefined) return [`${value} was never written`];
    return writer.outcome === 'notCommitted'
      ? [`${value} was reported as not committed to ${writer.client}`]
      : [];
  });
}
