// Recognizes the conditions that are false whatever the tables hold. ORMs write them in place of
// an empty IN list.
import type { A_Expr, Node } from 'libpg-query';
import { namesOf } from './syntax.js';

/** `1 = $1`, as Knex writes it. */
export interface ParameterTest {
  readonly parameter: number;
  readonly digit: number;
}

/** Two digits that differ do so in any type that PostgreSQL may give the parameter. */
export function fails({ parameter, digit }: ParameterTest, values: readonly unknown[]): boolean {
  const value = values[parameter];
  if (typeof value !== 'number' && typeof value !== 'string') return false;
  return /^\d$/.test(String(value)) && Number(value) !== digit;
}

export class Constants {
  /** What the answers so far have depended on. The list is the same for all values. */
  readonly tests: ParameterTest[] = [];
  readonly #values: readonly unknown[];

  constructor(values: readonly unknown[]) {
    this.#values = values;
  }

  /** Returns undefined unless the condition's value is certain. It does not enter AND or OR. */
  truthOf(node: Node | undefined): boolean | null | undefined {
    if (node === undefined) return undefined;
    if ('A_Expr' in node) return this.#comparison(node.A_Expr);
    if ('A_Const' in node) {
      const { isnull, boolval } = node.A_Const;
      return isnull ? null : boolval && !!boolval.boolval;
    }
    if (!('BoolExpr' in node && node.BoolExpr.boolop === 'NOT_EXPR')) return undefined;
    const truth = this.truthOf(node.BoolExpr.args?.[0]);
    return typeof truth === 'boolean' ? !truth : truth;
  }

  #comparison({ kind, name, lexpr, rexpr }: A_Expr): boolean | undefined {
    if (kind === 'AEXPR_OP_ANY') return isEmptyArray(rexpr) ? false : undefined;
    const operator = namesOf(name).join();
    if (kind !== 'AEXPR_OP' || (operator !== '=' && operator !== '<>')) return undefined;
    const [left, right] = [integerOf(lexpr), integerOf(rexpr)];
    if (left !== undefined && right !== undefined) return (left === right) === (operator === '=');
    const [digit, other] = left === undefined ? [right, lexpr] : [left, rexpr];
    if (digit === undefined || !other || !('ParamRef' in other)) return undefined;
    if (operator === '<>' || digit < 0 || digit > 9) return undefined;
    const test = { parameter: (other.ParamRef.number ?? 0) - 1, digit };
    this.tests.push(test);
    return fails(test, this.#values) ? false : undefined;
  }
}

function integerOf(node: Node | undefined): number | undefined {
  const ival = node && 'A_Const' in node ? node.A_Const.ival : undefined;
  return ival && (ival.ival ?? 0);
}

function isEmptyArray(node: Node | undefined): boolean {
  if (node === undefined) return false;
  if ('A_ArrayExpr' in node) return node.A_ArrayExpr.elements === undefined;
  if ('A_Const' in node) return node.A_Const.sval?.sval === '{}';
  // A cast of a cast could make any array out of a text.
  if (!('TypeCast' in node) || 'TypeCast' in (node.TypeCast.arg ?? {})) return false;
  return isEmptyArray(node.TypeCast.arg);
}
