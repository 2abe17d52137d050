// Finds the equalities that hold wherever a condition is true.
import type { A_Expr, Node, SubLink } from 'libpg-query';
import type { Budget } from './budget.js';
import type { Expressions } from './expressions.js';
import type { Fact, Operand, Origin, Scan } from './model.js';
import type { Scope } from './scope.js';
import { namesOf } from './syntax.js';

/** The condition must have been checked. Anything under a NOT, a CASE or a function is ignored. */
export function factsOf(node: Node | undefined, scope: Scope, expressions: Expressions): Fact[] {
  const facts = node === undefined ? [] : factsOrNever(node, scope, expressions);
  if (facts !== 'never') return facts;
  const scans = scope.items.flatMap(({ filterable }) => filterable);
  scope.budget.spend(scans.length);
  return scans.map((scan) => ({ scan, filter: [] }));
}

function factsOrNever(node: Node, scope: Scope, expressions: Expressions): Fact[] | 'never' {
  const { budget } = scope;
  const truth = expressions.constants.truthOf(node);
  if (truth === false || truth === null) return 'never';
  if ('A_Expr' in node) return comparisonFacts(node.A_Expr, scope, expressions);
  if ('SubLink' in node) return subqueryFacts(node.SubLink, scope, expressions);
  if (!('BoolExpr' in node) || node.BoolExpr.boolop === 'NOT_EXPR') return [];
  const all = (node.BoolExpr.args ?? []).map((arg) => factsOrNever(arg, scope, expressions));
  const branches = all.filter((facts) => facts !== 'never');
  if (node.BoolExpr.boolop === 'AND_EXPR') {
    return branches.length < all.length ? 'never' : budget.concat(branches, (facts) => facts);
  }
  if (branches[0] === undefined) return 'never';
  return branches[0].flatMap(({ scan, filter }) => {
    budget.spend(branches.length);
    const others = branches.slice(1).map((facts) => {
      const own = budget.pass(facts).filter((fact) => fact.scan === scan);
      return (own.find((fact) => fact.filter[0]?.column === filter[0]?.column) ?? own[0])?.filter;
    });
    if (!others.every((other) => other !== undefined)) return [];
    return { scan, filter: budget.concat([filter, ...others], (terms) => terms) };
  });
}

export function equalityFacts(left: Origin | undefined, right: Origin | undefined): Fact[] {
  if (!left?.column.kind || left.column.kind !== right?.column.kind) return [];
  return [factOf(left, [right]), factOf(right, [left])];
}

/**
 * Turns facts into filters, for the scans whose other rows the condition discards.
 *
 * An equality in WHERE filters any side of any join, because it also rejects the nulls that an
 * outer join puts in place of a removed row. One in ON filters only the sides that the join does
 * not preserve. Neither enters a subquery in which rows affect each other, as under LIMIT.
 */
export function pushDown(facts: readonly Fact[], scans: readonly Scan[], budget: Budget): void {
  for (const { scan, filter } of facts) {
    if (!budget.pass(scans).includes(scan) || budget.pass(scan.filters).includes(filter)) continue;
    scan.filters.push(filter);
    // The filter also discards the nulls of the outer joins below it, which makes them inner joins.
    // That is how Prisma writes relation filters and counts.
    for (const join of scan.outerJoins.splice(0)) pushDown(join.facts, join.preserved, budget);
  }
}

function factOf({ scan, column }: Origin, operands: readonly Operand[]): Fact {
  return { scan, filter: operands.map((equals) => ({ column, equals })) };
}

function comparisonFacts(comparison: A_Expr, scope: Scope, expressions: Expressions): Fact[] {
  const { kind, name, lexpr, rexpr } = comparison;
  if (!lexpr || !rexpr || namesOf(name).join() !== '=') return [];
  const facts = (column: Node, value: Node, isArray: boolean): Fact[] => {
    const origin = expressions.originOf(column, scope);
    if (!origin?.column.kind) return [];
    const operands = expressions.operandsOf(value, scope, origin.column.kind, isArray);
    return operands ? [factOf(origin, operands)] : [];
  };
  if (kind === 'AEXPR_OP') return [...facts(lexpr, rexpr, false), ...facts(rexpr, lexpr, false)];
  return kind === 'AEXPR_IN' || kind === 'AEXPR_OP_ANY' ? facts(lexpr, rexpr, true) : [];
}

function subqueryFacts(link: SubLink, scope: Scope, expressions: Expressions): Fact[] {
  const { columns, filterable, factsIfAny = [] } = expressions.rowsOf(link);
  if (link.subLinkType === 'EXISTS_SUBLINK') return [...scope.budget.pass(factsIfAny)];
  const isEquality = link.operName === undefined || namesOf(link.operName).join() === '=';
  if (link.subLinkType !== 'ANY_SUBLINK' || !isEquality) return [];
  const facts = equalityFacts(expressions.originOf(link.testexpr, scope), columns[0]?.origin);
  // Other rows of the subquery can turn false into null, which discards a row all the same.
  pushDown(facts, filterable, scope.budget);
  return facts;
}
