// Walks a SELECT through its joins, subqueries, CTEs and views, and finds its scans and filters.
import type {
  Alias,
  JoinExpr,
  Node,
  RangeFunction,
  RangeVar,
  SelectStmt,
  WithClause,
} from 'libpg-query';
import type { Relation } from './catalog.js';
import { equalityFacts, factsOf, pushDown } from './conditions.js';
import { Expressions } from './expressions.js';
import type { Description, Scan } from './model.js';
import {
  type Column,
  type Cte,
  columnsOf,
  emptyScope,
  type FromItem,
  findColumn,
  hasUnknown,
  type Rows,
  renamed,
  type Scope,
  unknownRows,
} from './scope.js';
import { allNodesIn, namesOf, quoted, typeOf, Uncacheable } from './syntax.js';
import type { Vocabulary } from './vocabulary.js';

/** Views and CTEs are expanded at each mention, which can grow exponentially. */
const tableMentionsMax = 1_000;

type RelationOf = (name: RangeVar) => Relation | undefined;

export function describe(
  statements: readonly Node[],
  vocabulary: Vocabulary,
  relationOf: RelationOf,
): Description {
  vocabulary.checkImplicitCalls();
  const walker = new Walker(vocabulary, relationOf);
  for (const statement of statements) walker.query(statement, emptyScope);
  return { scans: walker.scans, parameterKinds: walker.expressions.parameterKinds };
}

class Walker {
  readonly scans: Scan[] = [];
  readonly expressions: Expressions;
  readonly #relationOf: RelationOf;
  readonly #expanding = new Set<Cte>();
  readonly #mentioned = new Set<Cte>();
  #mentions = 0;

  constructor(vocabulary: Vocabulary, relationOf: RelationOf) {
    this.expressions = new Expressions(vocabulary, (node, scope) => this.query(node, scope));
    this.#relationOf = relationOf;
  }

  query(node: Node | undefined, outer: Scope): Rows {
    if (node && 'SelectStmt' in node) return this.#select(node.SelectStmt, outer);
    throw new Uncacheable('a statement is not a plain SELECT');
  }

  #select({ withClause, ...select }: SelectStmt, outer: Scope): Rows {
    if (select.lockingClause) throw new Uncacheable('a query locks rows');
    if (select.intoClause) throw new Uncacheable('a statement is not a plain SELECT');
    const [scope, ctes] = withCtes(withClause, outer);
    const rows = select.larg ? this.#setOperation(select, scope) : this.#plainSelect(select, scope);
    // A CTE that nothing mentions can still write, or decide the type of a parameter.
    for (const cte of ctes) if (!this.#mentioned.has(cte)) this.#cte(cte);
    return rows;
  }

  #setOperation({ larg = {}, rarg = {}, ...clauses }: SelectStmt, outer: Scope): Rows {
    const first = this.#select(larg, outer);
    this.#select(rarg, outer);
    this.expressions.check(clauses, outer);
    return namesOnly(first);
  }

  #plainSelect({ fromClause = [], ...select }: SelectStmt, outer: Scope): Rows {
    const items: FromItem[] = [];
    for (const node of fromClause) items.push(this.#fromItem(node, [...items], outer));
    const scope = within(items, outer);
    this.expressions.check(select, scope);
    if (select.valuesLists) return unknownRows;
    const facts = factsOf(select.whereClause, scope, this.expressions);
    const filterable = items.flatMap((item) => item.filterable);
    pushDown(facts, filterable);

    const { targetList = [], distinctClause = [], groupClause, sortClause, windowClause } = select;
    const nodes = allNodesIn([targetList, distinctClause, groupClause, sortClause, windowClause]);
    // With any of these, one row can decide whether or how a row with other keys appears.
    const mixesRows =
      select.limitCount !== undefined ||
      select.limitOffset !== undefined ||
      distinctClause.some((node) => typeOf(node) !== '') ||
      nodes.some((node) => 'GroupingSet' in node) ||
      nodes.some((node) => 'FuncCall' in node && node.FuncCall.over);
    // An aggregate has a row even if no row meets the condition.
    const mayAggregate =
      select.havingClause || groupClause || nodes.some((node) => mayBeCall(node, scope));
    return {
      columns: targetList.flatMap((target) => this.#output(target, scope)),
      filterable: mixesRows ? [] : filterable,
      factsIfAny: mayAggregate ? [] : facts,
    };
  }

  #output(target: Node, scope: Scope): readonly Column[] {
    const { name, val } = 'ResTarget' in target ? target.ResTarget : {};
    if (val && 'ColumnRef' in val) {
      const names = namesOf(val.ColumnRef.fields);
      if (names.at(-1) === '') return columnsOf(names.slice(0, -1), scope);
    }
    // `(x).*` has several columns, even with an alias.
    if (val && 'A_Indirection' in val) return unknownRows.columns;
    const origin = this.expressions.originOf(val, scope);
    const isTemporal = this.expressions.isTemporal(val, scope);
    return [{ name: name ?? defaultName(val), origin, isTemporal }];
  }

  /** Only a lateral item sees the `earlier` items of its FROM list. */
  #fromItem(node: Node | undefined, earlier: readonly FromItem[], outer: Scope): FromItem {
    if (node === undefined) throw new Uncacheable('a query could not be parsed');
    if ('RangeVar' in node) return this.#table(node.RangeVar, outer);
    if ('JoinExpr' in node) return this.#join(node.JoinExpr, earlier, outer);
    if ('RangeFunction' in node) return this.#function(node.RangeFunction, within(earlier, outer));
    if ('RangeSubselect' in node) {
      const { lateral, subquery, alias } = node.RangeSubselect;
      return named(this.query(subquery, lateral ? within(earlier, outer) : outer), alias);
    }
    throw new Uncacheable(`a query uses syntax that is not understood (${typeOf(node)})`);
  }

  #table(mention: RangeVar, outer: Scope): FromItem {
    if (++this.#mentions > tableMentionsMax) {
      throw new Uncacheable(`a query mentions tables more than ${tableMentionsMax} times`);
    }
    const { schemaname, relname, alias } = mention;
    const cte = schemaname === undefined ? outer.ctes.get(relname) : undefined;
    if (cte) return named(this.#cte(cte), alias, relname);
    const table = this.#relationOf(mention);
    if (!table) throw new Uncacheable(`the table ${quoted(schemaname, relname)} does not exist`);
    if (table.obstacle) throw new Uncacheable(table.obstacle);
    if (table.view) return named(this.query(table.view, emptyScope), alias, relname, table.schema);
    const scan: Scan = { table, filters: [], outerJoins: [] };
    this.scans.push(scan);
    const columns = table.columns.map((column) => {
      return { name: column.name, isTemporal: column.isTemporal, origin: { scan, column } };
    });
    return named({ columns, filterable: [scan] }, alias, relname, table.schema);
  }

  #cte(cte: Cte): Rows {
    const { ctequery, aliascolnames, search_clause, cycle_clause } = cte.definition;
    if (search_clause || cycle_clause) {
      throw new Uncacheable('a query uses syntax that is not understood (SEARCH or CYCLE)');
    }
    if (this.#expanding.has(cte)) {
      // A recursive mention has the columns of the first branch, but the rows of all branches.
      const first = ctequery && 'SelectStmt' in ctequery ? ctequery.SelectStmt : {};
      if (!first.larg || first.withClause) return unknownRows;
      return renamed(namesOnly(this.#select(first.larg, cte.scope)), aliascolnames);
    }
    this.#mentioned.add(cte);
    this.#expanding.add(cte);
    const rows = this.query(ctequery, cte.scope);
    this.#expanding.delete(cte);
    return renamed(rows, aliascolnames);
  }

  #function({ alias, ...call }: RangeFunction, scope: Scope): FromItem {
    this.expressions.check(call, scope);
    // The first node is the list that holds the function and its column definitions.
    const name = alias?.aliasname ?? defaultName(allNodesIn(call.functions?.[0])[1]);
    if (name === undefined) throw new Uncacheable('a query has a FROM item without a name');
    return named(unknownRows, alias, name);
  }

  #join(join: JoinExpr, earlier: readonly FromItem[], outer: Scope): FromItem {
    const left = this.#fromItem(join.larg, earlier, outer);
    const right = this.#fromItem(join.rarg, [...earlier, left], outer);
    const scope = within([left, right], outer);
    this.expressions.check(join.quals, scope);
    const facts = factsOf(join.quals, scope, this.expressions);
    const keepsLeft = join.jointype === 'JOIN_LEFT' || join.jointype === 'JOIN_FULL';
    const keepsRight = join.jointype === 'JOIN_RIGHT' || join.jointype === 'JOIN_FULL';

    const shared = join.isNatural ? commonNames(left, right) : namesOf(join.usingClause);
    const merged = shared.map((name): Column => {
      const [a, b] = [left, right].map((side) => side.columns.find((one) => one.name === name));
      const equal = equalityFacts(a?.origin, b?.origin);
      facts.push(...equal);
      if (equal.length === 0 || (keepsLeft && keepsRight)) return { name };
      return { name, origin: keepsRight ? b?.origin : a?.origin };
    });
    // An outer join keeps the rows of one side that fail its condition.
    if (!keepsLeft) pushDown(facts, left.filterable);
    if (!keepsRight) pushDown(facts, right.filterable);
    if (keepsLeft !== keepsRight) {
      const [{ filterable: preserved }, nullable] = keepsLeft ? [left, right] : [right, left];
      for (const scan of nullable.filterable) scan.outerJoins.push({ facts, preserved });
    }

    const rest = columnsOf([], scope).filter(({ name = '' }) => !shared.includes(name));
    const filterable = [...left.filterable, ...right.filterable];
    const rows = { columns: [...merged, ...rest], filterable };
    if (join.alias) return named(rows, join.alias);
    const using = { name: join.join_using_alias?.aliasname, columns: merged };
    return { ...rows, ranges: [...left.ranges, ...right.ranges, using] };
  }
}

function within(items: readonly FromItem[], outer: Scope): Scope {
  return { items, ctes: outer.ctes, outer };
}

/** A CTE sees those before it, or with RECURSIVE all those of its list. */
function withCtes(clause: WithClause | undefined, outer: Scope): [Scope, Cte[]] {
  const ctes = new Map(outer.ctes);
  const scope = { ...outer, ctes };
  const added = (clause?.ctes ?? []).map((node) => {
    const definition = 'CommonTableExpr' in node ? node.CommonTableExpr : {};
    const visible = clause?.recursive ? ctes : new Map(ctes);
    const cte = { definition, scope: { ...outer, ctes: visible } };
    ctes.set(definition.ctename, cte);
    return cte;
  });
  return [scope, added];
}

function namesOnly({ columns }: Rows): Rows {
  return { columns: columns.map(({ name }) => ({ name })), filterable: [] };
}

/** `t.count` is a call, too, unless `t` has such a column. */
function mayBeCall(node: Node, scope: Scope): boolean {
  if (!('ColumnRef' in node)) return 'FuncCall' in node || 'A_Indirection' in node;
  const names = namesOf(node.ColumnRef.fields);
  return names.at(-1) !== '' && !findColumn(names, scope);
}

function named(rows: Rows, alias: Alias | undefined, name?: string, schema?: string): FromItem {
  const { columns, filterable } = renamed(rows, alias?.colnames);
  const range = alias ? { name: alias.aliasname, columns } : { name, schema, columns };
  return { columns, filterable, ranges: [range] };
}

/** The name that PostgreSQL gives an expression without an alias, in the common cases. */
function defaultName(node: Node | undefined): string | undefined {
  if (node === undefined) return undefined;
  if ('TypeCast' in node) return defaultName(node.TypeCast.arg);
  if ('FuncCall' in node) return namesOf(node.FuncCall.funcname).at(-1);
  return 'ColumnRef' in node ? namesOf(node.ColumnRef.fields).at(-1) || undefined : undefined;
}

function commonNames(left: Rows, right: Rows): string[] {
  if (hasUnknown(left.columns) || hasUnknown(right.columns)) {
    throw new Uncacheable('a query has a NATURAL JOIN on columns whose names are not known');
  }
  const names = left.columns.map(({ name = '' }) => name);
  return names.filter((name) => right.columns.some((column) => column.name === name));
}
