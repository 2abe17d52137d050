// Checks that an expression has the same value as long as the rows that it reads are the same.
import type { A_Expr, Node, SubLink, TypeName } from 'libpg-query';
import type { ColumnKind } from '../tags.js';
import type { Constants } from './constants.js';
import { temporalFunctions } from './functions.js';
import type { Operand, Origin } from './model.js';
import { findColumn, type Rows, type Scope, unknownRows } from './scope.js';
import { childrenOf, namesOf, nodesIn, quoted, typeOf, Uncacheable, words } from './syntax.js';
import type { Vocabulary } from './vocabulary.js';

/** These add nothing to what their children depend on. */
const plainNodes = words(`
  A_ArrayExpr A_Indices A_Star BoolExpr BooleanTest CaseExpr CaseWhen CoalesceExpr CollateClause
  GroupingFunc GroupingSet List MinMaxExpr NamedArgExpr NullTest ResTarget RowExpr String
  WindowDef`);
const comparisons = words('= <> < <= > >= ~~ ~~* !~~ !~~*');
/** These change without a trigger, as in a VACUUM FULL. */
const systemColumns = words('cmax cmin ctid tableoid xmax xmin');

/** Whether PostgreSQL would consult its clock to read this text as a date, a range or an array. */
export function mayMeanNow(text: string): boolean {
  return /(?<![a-z])(now|today|tomorrow|yesterday)(?![a-z])/i.test(text.replace(/["\\]/g, ''));
}

export class Expressions {
  readonly parameterKinds: Map<number, ColumnKind | undefined> = new Map();
  readonly constants: Constants;
  readonly #subqueries = new Map<SubLink, Rows>();
  readonly #vocabulary: Vocabulary;
  readonly #describe: (query: Node | undefined, scope: Scope) => Rows;

  constructor(
    vocabulary: Vocabulary,
    constants: Constants,
    describe: (query: Node | undefined, scope: Scope) => Rows,
  ) {
    this.constants = constants;
    this.#vocabulary = vocabulary;
    this.#describe = describe;
  }

  /** Throws unless it understands every node. `kind` is the type that the context gives a value. */
  check(part: unknown, scope: Scope, kind?: ColumnKind): void {
    for (const node of nodesIn(part)) this.#checkNode(node, scope, kind);
  }

  /** What a subquery produces. It must have been checked. */
  rowsOf(link: SubLink): Rows {
    return this.#subqueries.get(link) ?? unknownRows;
  }

  originOf(node: Node | undefined, scope: Scope): Origin | undefined {
    scope.budget.spend(1);
    if (node === undefined) return undefined;
    if ('ColumnRef' in node) return findColumn(namesOf(node.ColumnRef.fields), scope)?.origin;
    if (!('TypeCast' in node) || node.TypeCast.typeName?.arrayBounds) return undefined;
    const origin = this.originOf(node.TypeCast.arg, scope);
    const kind = this.#kindOf(node.TypeCast.typeName);
    return kind !== undefined && kind === origin?.column.kind ? origin : undefined;
  }

  /** The values that a node stands for when a column of this kind is compared with it. */
  operandsOf(node: Node, scope: Scope, kind: ColumnKind, isArray: boolean): Operand[] | undefined {
    scope.budget.spend(1);
    if ('ParamRef' in node) return [{ parameter: (node.ParamRef.number ?? 0) - 1, isArray }];
    if ('TypeCast' in node) {
      const { arg, typeName } = node.TypeCast;
      const keepsValue = this.#kindOf(typeName) === kind && isArray === !!typeName?.arrayBounds;
      return arg && keepsValue ? this.operandsOf(arg, scope, kind, isArray) : undefined;
    }
    if (isArray) {
      if (!('List' in node || 'A_ArrayExpr' in node)) return undefined;
      const each = childrenOf(node).map((item) => this.operandsOf(item, scope, kind, false));
      return each.every((operands) => operands !== undefined) ? each.flat() : undefined;
    }
    if ('A_Const' in node) {
      const { isnull, sval, ival, fval } = node.A_Const;
      if (isnull) return [{ constant: null }];
      if (sval) return [{ constant: sval.sval ?? '' }];
      const digits = ival ? String(ival.ival ?? 0) : fval?.fval;
      return kind === 'integer' && digits !== undefined ? [{ constant: digits }] : undefined;
    }
    const origin =
      'SubLink' in node && node.SubLink.subLinkType === 'EXPR_SUBLINK'
        ? this.rowsOf(node.SubLink).columns[0]?.origin
        : this.originOf(node, scope);
    return origin?.column.kind === kind ? [origin] : undefined;
  }

  /** Whether the value is certainly a date, a time or a distance between two, and so not text. */
  isTemporal(node: Node | undefined, scope: Scope): boolean {
    scope.budget.spend(1);
    if (node === undefined) return false;
    if ('ColumnRef' in node) return !!findColumn(namesOf(node.ColumnRef.fields), scope)?.isTemporal;
    if ('TypeCast' in node) {
      return !!this.#vocabulary.type(namesOf(node.TypeCast.typeName?.names))?.isTemporal;
    }
    if ('A_Expr' in node) {
      const { name, lexpr } = node.A_Expr;
      return /^[+-]$/.test(namesOf(name).join()) && this.isTemporal(lexpr, scope);
    }
    if ('CoalesceExpr' in node) return this.isTemporal(node.CoalesceExpr.args?.[0], scope);
    if (!('FuncCall' in node)) return false;
    const name = namesOf(node.FuncCall.funcname).at(-1) ?? '';
    return /^(min|max|generate_series)$/.test(name)
      ? this.isTemporal(node.FuncCall.args?.[0], scope)
      : temporalFunctions.has(name);
  }

  #checkNode(node: Node, scope: Scope, kind: ColumnKind | undefined): void {
    scope.budget.spend(1);
    if ('ParamRef' in node) {
      // A parameter has one type for all its uses, and another use may round or trim its value.
      const index = (node.ParamRef.number ?? 0) - 1;
      const agrees = !this.parameterKinds.has(index) || this.parameterKinds.get(index) === kind;
      this.parameterKinds.set(index, agrees ? kind : undefined);
    } else if ('A_Const' in node) {
      if (kind === undefined && mayMeanNow(scope.budget.read(node.A_Const.sval?.sval ?? ''))) {
        throw new Uncacheable("a query has a literal such as 'now', which may mean the time");
      }
    } else if ('ColumnRef' in node) {
      const names = scope.budget.pass(namesOf(node.ColumnRef.fields));
      if (findColumn(names, scope)) return;
      const name = names.at(-1) ?? '';
      if (systemColumns.has(name)) throw new Uncacheable(`a query reads the system column ${name}`);
      if (names.length > 1) this.#vocabulary.checkField(name);
    } else if ('A_Indirection' in node) {
      for (const name of namesOf(node.A_Indirection.indirection)) this.#vocabulary.checkField(name);
      this.check(node.A_Indirection, scope);
    } else if ('A_Expr' in node) {
      this.#checkOperation(node.A_Expr, scope);
    } else if ('TypeCast' in node) {
      const { arg, typeName } = node.TypeCast;
      this.#checkCast(namesOf(typeName?.names), arg, scope);
      this.check(arg, scope, this.#kindOf(typeName));
    } else if ('FuncCall' in node) {
      const { funcname, args = [] } = node.FuncCall;
      const names = namesOf(funcname);
      this.#vocabulary.checkFunction(names);
      // `date(x)` is another way to write a cast.
      if (args.length === 1 && this.#vocabulary.type(names)) this.#checkCast(names, args[0], scope);
      this.check(node.FuncCall, scope);
    } else if ('SubLink' in node) {
      const { testexpr, operName, subselect } = node.SubLink;
      if (operName) this.#vocabulary.checkOperator(namesOf(operName));
      this.check(testexpr, scope);
      this.#subqueries.set(node.SubLink, this.#describe(subselect, scope));
    } else if ('SortBy' in node) {
      if (node.SortBy.useOp) this.#vocabulary.checkOperator(namesOf(node.SortBy.useOp));
      this.check(node.SortBy, scope);
    } else if ('SQLValueFunction' in node) {
      const name = node.SQLValueFunction.op?.replace(/^SVFOP_|_N$/g, '');
      throw new Uncacheable(`a query uses ${name}, which can change without a write`);
    } else if (plainNodes.has(typeOf(node))) {
      const isList = 'List' in node || 'A_ArrayExpr' in node;
      this.check(childrenOf(node), scope, isList ? kind : undefined);
    } else {
      throw new Uncacheable(`a query uses syntax that is not understood (${typeOf(node)})`);
    }
  }

  #checkOperation({ kind = 'AEXPR_OP', name, lexpr, rexpr }: A_Expr, scope: Scope): void {
    const names = namesOf(name);
    const operators = kind.includes('BETWEEN') ? [['<'], ['<='], ['>'], ['>=']] : [names];
    for (const operator of operators) this.#vocabulary.checkOperator(operator);
    const kindBeside = (column?: Node, value?: Node): ColumnKind | undefined => {
      const columnKind = this.originOf(column, scope)?.column.kind;
      if (!value || !columnKind || !comparisons.has(names.join())) return undefined;
      // One item of another type would give its type to all the items of a list.
      const isList = 'List' in value || 'A_ArrayExpr' in value;
      return this.operandsOf(value, scope, columnKind, isList) && columnKind;
    };
    this.check(lexpr, scope, kindBeside(rexpr, lexpr));
    this.check(rexpr, scope, kindBeside(lexpr, rexpr));
  }

  #checkCast(names: readonly string[], value: Node | undefined, scope: Scope): void {
    const type = this.#vocabulary.type(names);
    if (!type?.isTrusted) {
      throw new Uncacheable(`a query has a cast to ${quoted(...names)}, which is not understood`);
    }
    // Literals and parameters are searched for such words.
    if (!type.readsClock || !value || 'A_Const' in value || 'ParamRef' in value) return;
    if (this.isTemporal(value, scope)) return;
    throw new Uncacheable(
      `a query casts to ${quoted(...names)} what may be a text such as 'now', which means the time`,
    );
  }

  /** A length, as in `varchar(3)`, changes the value. */
  #kindOf(typeName: TypeName | undefined): ColumnKind | undefined {
    return typeName?.typmods ? undefined : this.#vocabulary.type(namesOf(typeName?.names))?.kind;
  }
}
