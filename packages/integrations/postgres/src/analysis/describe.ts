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
import type { Budget } from './budget.js';
import type { Relation } from './catalog.js';
import { equalityFacts, factsOf, pushDown } from './conditions.js';
import { Constants } from './constants.js';
import { Expressions } from './expressions.js';
import type { Description, Fact, Scan } from './model.js';
import {
  type Column,
  type Cte,
  columnsOf,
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

/** What a SELECT and an item of its FROM list cost, apart from their columns and expressions. */
const selectUnits = 10;
const fromItemUnits = 5;

interface Context {
  readonly vocabulary: Vocabulary;
  readonly relationOf: (name: RangeVar) => Relation | undefined;
  readonly values: readonly unknown[];
  readonly budget: Budget;
  /**
   * To find filters, a view or a CTE is expanded at each mention, which can grow exponentially.
   * Without them, each is checked once.
   */
  readonly findsFilters: boolean;
}

export function describe(statements: readonly Node[], context: Context): Description {
  context.vocabulary.checkImplicitCalls();
  const walker = new Walker(context);
  for (const statement of statements) walker.query(statement, walker.emptyScope);
  const { parameterKinds, constants } = walker.expressions;
  return { scans: walker.scans, parameterKinds, parameterTests: constants.tests };
}

class Walker {
  readonly scans: Scan[] = [];
  readonly expressions: Expressions;
  readonly emptyScope: Scope;
  readonly #context: Context;
  readonly #budget: Budget;
  readonly #expanding = new Set<Cte>();
  readonly #mentioned = new Set<Cte>();
  readonly #checked = new Map<Cte | Relation, Rows>();

  constructor(context: Context) {
    const { vocabulary, values, budget } = context;
    const subquery = (node: Node | undefined, scope: Scope) => this.query(node, scope);
    this.expressions = new Expressions(vocabulary, new Constants(values), subquery);
    this.emptyScope = { items: [], ctes: [], budget };
    this.#context = context;
    this.#budget = budget;
  }

  query(node: Node | undefined, outer: Scope): Rows {
    if (node && 'SelectStmt' in node) return this.#select(node.SelectStmt, outer);
    throw new Uncacheable('a statement is not a plain SELECT');
  }

  #select({ withClause, ...select }: SelectStmt, outer: Scope): Rows {
    if (select.lockingClause) throw new Uncacheable('a query locks rows');
    if (select.intoClause) throw new Uncacheable('a statement is not a plain SELECT');
    this.#budget.spend(selectUnits);
    const [scope, ctes] = withCtes(withClause, outer);
    const rows = select.larg ? this.#setOperation(select, scope) : this.#plainSelect(select, scope);
    // A CTE that nothing mentions can still write, or decide the type of a parameter.
    for (const cte of ctes) if (!this.#mentioned.has(cte)) this.#cte(cte);
    this.#budget.spend(rows.columns.length);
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
    for (const node of fromClause)
      items.push(this.#fromItem(node, this.#budget.pass([...items]), outer));
    const scope = within(items, outer);
    this.expressions.check(select, scope);
    if (select.valuesLists) return unknownRows;
    const facts = this.#factsOf(select.whereClause, scope);
    const filterable = this.#budget.concat(items, (item) => item.filterable);
    pushDown(facts, filterable, this.#budget);

    const { targetList = [], distinctClause = [], groupClause, sortClause, windowClause } = select;
    const nodes = allNodesIn([targetList, distinctClause, groupClause, sortClause, windowClause]);
    this.#budget.spend(nodes.length);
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
      columns: this.#budget.concat(targetList, (target) => this.#output(target, scope)),
      filterable: mixesRows ? [] : filterable,
      factsIfAny: mayAggregate ? [] : facts,
    };
  }

  #factsOf(condition: Node | undefined, scope: Scope): Fact[] {
    return this.#context.findsFilters ? factsOf(condition, scope, this.expressions) : [];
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
    this.#budget.spend(fromItemUnits);
    if ('RangeVar' in node) return this.#table(node.RangeVar, outer);
    if ('JoinExpr' in node) return this.#join(node.JoinExpr, earlier, outer);
    if ('RangeFunction' in node) return this.#function(node.RangeFunction, within(earlier, outer));
    if ('RangeSubselect' in node) {
      const { lateral, subquery, alias } = node.RangeSubselect;
      return this.#named(this.query(subquery, lateral ? within(earlier, outer) : outer), alias);
    }
    throw new Uncacheable(`a query uses syntax that is not understood (${typeOf(node)})`);
  }

  #table(mention: RangeVar, outer: Scope): FromItem {
    const { schemaname, relname, alias } = mention;
    const ctes = schemaname === undefined ? this.#budget.pass(outer.ctes) : [];
    const cte = ctes.findLast(({ definition }) => definition.ctename === relname);
    if (cte) return this.#named(this.#cte(cte), alias, relname);
    const table = this.#context.relationOf(mention);
    if (!table) throw new Uncacheable(`the table ${quoted(schemaname, relname)} does not exist`);
    if (table.obstacle) throw new Uncacheable(table.obstacle);
    const rows = this.#expand(table, () =>
      table.view ? this.query(table.view, this.emptyScope) : this.#scan(table),
    );
    return this.#named(rows, alias, relname, table.schema);
  }

  #expand(source: Cte | Relation, walk: () => Rows): Rows {
    if (this.#context.findsFilters) return walk();
    const rows = this.#checked.get(source) ?? { columns: walk().columns, filterable: [] };
    this.#checked.set(source, rows);
    return rows;
  }

  #scan(table: Relation): Rows {
    const scan: Scan = { table, filters: [], outerJoins: [] };
    this.scans.push(scan);
    const columns = table.columns.map((column) => {
      return { name: column.name, isTemporal: column.isTemporal, origin: { scan, column } };
    });
    return { columns, filterable: [scan] };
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
    const rows = this.#expand(cte, () => this.query(ctequery, cte.scope));
    this.#expanding.delete(cte);
    this.#budget.spend(rows.columns.length + (aliascolnames?.length ?? 0));
    return renamed(rows, aliascolnames);
  }

  #function({ alias, ...call }: RangeFunction, scope: Scope): FromItem {
    this.expressions.check(call, scope);
    // The first node is the list that holds the function and its column definitions.
    const name =
      alias?.aliasname ?? defaultName(this.#budget.pass(allNodesIn(call.functions?.[0]))[1]);
    if (name === undefined) throw new Uncacheable('a query has a FROM item without a name');
    return this.#named(unknownRows, alias, name);
  }

  #join(join: JoinExpr, earlier: readonly FromItem[], outer: Scope): FromItem {
    const left = this.#fromItem(join.larg, earlier, outer);
    const right = this.#fromItem(join.rarg, this.#budget.pass([...earlier, left]), outer);
    const scope = within([left, right], outer);
    this.expressions.check(join.quals, scope);
    const facts = this.#factsOf(join.quals, scope);
    const keepsLeft = join.jointype === 'JOIN_LEFT' || join.jointype === 'JOIN_FULL';
    const keepsRight = join.jointype === 'JOIN_RIGHT' || join.jointype === 'JOIN_FULL';

    const shared = join.isNatural
      ? commonNames(left, right, this.#budget)
      : namesOf(join.usingClause);
    const merged = shared.map((name): Column => {
      const [a, b] = [left, right].map((side) =>
        this.#budget.pass(side.columns).find((one) => one.name === name),
      );
      const equal = equalityFacts(a?.origin, b?.origin);
      facts.push(...equal);
      if (equal.length === 0 || (keepsLeft && keepsRight)) return { name };
      return { name, origin: keepsRight ? b?.origin : a?.origin };
    });
    // An outer join keeps the rows of one side that fail its condition.
    if (!keepsLeft) pushDown(facts, left.filterable, this.#budget);
    if (!keepsRight) pushDown(facts, right.filterable, this.#budget);
    if (keepsLeft !== keepsRight) {
      const [{ filterable: preserved }, nullable] = keepsLeft ? [left, right] : [right, left];
      this.#budget.spend(nullable.filterable.length);
      for (const scan of nullable.filterable) scan.outerJoins.push({ facts, preserved });
    }

    const rest = columnsOf([], scope).filter(({ name = '' }) => !shared.includes(name));
    const filterable = this.#budget.pass([...left.filterable, ...right.filterable]);
    const rows = { columns: [...merged, ...rest], filterable };
    if (join.alias) return this.#named(rows, join.alias);
    const using = { name: join.join_using_alias?.aliasname, columns: merged };
    return { ...rows, ranges: this.#budget.pass([...left.ranges, ...right.ranges, using]) };
  }

  #named(rows: Rows, alias: Alias | undefined, name?: string, schema?: string): FromItem {
    const { columns, filterable } = renamed(rows, alias?.colnames);
    this.#budget.spend(columns.length + (alias?.colnames?.length ?? 0));
    const range = alias ? { name: alias.aliasname, columns } : { name, schema, columns };
    return { columns, filterable, ranges: [range] };
  }
}

function within(items: readonly FromItem[], outer: Scope): Scope {
  return { ...outer, items, outer };
}

/** A CTE sees those before it, or with RECURSIVE all those of its list. */
function withCtes(clause: WithClause | undefined, outer: Scope): [Scope, Cte[]] {
  if (clause === undefined) return [outer, []];
  const ctes = [...outer.budget.pass(outer.ctes)];
  const added = (clause.ctes ?? []).map((node) => {
    const definition = 'CommonTableExpr' in node ? node.CommonTableExpr : {};
    const visible = clause.recursive ? ctes : [...outer.budget.pass(ctes)];
    const cte = { definition, scope: { ...outer, ctes: visible } };
    ctes.push(cte);
    return cte;
  });
  return [{ ...outer, ctes }, added];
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

/** The name that PostgreSQL gives an expression without an alias, in the common cases. */
function defaultName(node: Node | undefined): string | undefined {
  if (node === undefined) return undefined;
  if ('TypeCast' in node) return defaultName(node.TypeCast.arg);
  if ('FuncCall' in node) return namesOf(node.FuncCall.funcname).at(-1);
  return 'ColumnRef' in node ? namesOf(node.ColumnRef.fields).at(-1) || undefined : undefined;
}

function commonNames(left: Rows, right: Rows, budget: Budget): string[] {
  if (hasUnknown(left.columns) || hasUnknown(right.columns)) {
    throw new Uncacheable('a query has a NATURAL JOIN on columns whose names are not known');
  }
  const names = left.columns.map(({ name = '' }) => name);
  return names.filter((name) => budget.pass(right.columns).some((column) => column.name === name));
}
