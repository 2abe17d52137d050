/** Runs the linearizability and exactly-once checkers on the client history. */
import { checkExactlyOnce, checkLinearizability, type HistoryOp } from '@cashe/simulator';

export interface CheckResult {
  readonly kind: 'survived' | 'violation' | 'inconclusive';
  readonly violations: readonly string[];
  /** Keys for which the linearizability search hit its limit. */
  readonly unchecked: readonly string[];
}

export function checkHistory(ops: readonly HistoryOp[], others: readonly string[]): CheckResult {
  const violations = [...others];
  const linearizable = checkLinearizability(ops);
  if (linearizable.kind === 'violation') violations.push(linearizable.text);
  const once = checkExactlyOnce(ops);
  if (once.kind === 'violation') violations.push(`${once.rule}: ${once.text}`);
  const unchecked = linearizable.kind === 'inconclusive' ? linearizable.keys : [];
  if (violations.length > 0) return { kind: 'violation', violations, unchecked };
  return { kind: unchecked.length > 0 ? 'inconclusive' : 'survived', violations, unchecked };
}
