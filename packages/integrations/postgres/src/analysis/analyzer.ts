/**
 * Finds the tags of the rows that a query can read.
 * See docs/internals/postgres.md#analyzing-queries.
 *
 * Join keys are read before the query. To see why, suppose that a post's author changes from Ann to
 * Bob between the snapshots of the join keys and of the query.
 *
 * - Keys first. The result shows Bob, but depends on the post and on Ann. That is safe: the change
 *   to the post committed after the load began, so it invalidates the result. Any change to Bob
 *   that the query has missed commits later still, so a log read that sees that change also sees
 *   the change to the post.
 * - Query first. The result shows Ann, but depends on the post and on Bob. A change to Ann can
 *   commit before the post changes. A call that has read the log between those two commits would
 *   get the old Ann.
 */
import type { Node } from 'libpg-query';
import type { Tags } from '../tags.js';
import { bind } from './bind.js';
import { Budget, OverBudget } from './budget.js';
import { Catalog, type Query, type Relation } from './catalog.js';
import { fails } from './constants.js';
import { describe } from './describe.js';
import { hintsFor } from './hints.js';
import { type Plan, planOf } from './plan.js';
import { allNodesIn, parseStatements, quoted, Uncacheable } from './syntax.js';
import { textCache } from './text-cache.js';

type NotCached = { readonly reason: string };
/** `tag` is that of the whole table which `text` would narrow. */
type Hint = { readonly text: string; readonly tag: string };
type Analysis = { readonly tags: string[]; readonly hints: Hint[] } | NotCached;

/** Plans are made again after this time, because tables grow and their statistics change. */
const planAgeMsMax = 600_000;
/** Each name may cost a query of the catalog. */
const namesMax = 1_000;

/** Serves one version of the schema: after DDL, make a new one. */
export class Analyzer {
  readonly #tags: Tags;
  #catalog = new Catalog();
  readonly #plans = textCache<Plan | NotCached>((plan) => ('size' in plan ? plan.size : 1));
  readonly #readWhole = new WeakMap<object, Set<Relation>>();
  #resetAt = performance.now();

  constructor(tags: Tags) {
    this.#tags = tags;
  }

  /**
   * Never rejects. It must start after the load has, and **end before the query is sent**: join
   * keys that are read later may no longer lead to the rows that the query has seen. It fetches
   * no keys for a table on which an earlier query of the same `load` depends as a whole.
   */
  async dependencies(
    text: string,
    values: readonly unknown[],
    query: Query,
    load: object = {},
  ): Promise<Analysis> {
    if (performance.now() - this.#resetAt > planAgeMsMax) {
      this.#catalog = new Catalog();
      this.#plans.clear();
      this.#resetAt = performance.now();
    }
    try {
      const plan = await this.#planFor(text, values, query);
      if ('reason' in plan) return plan;
      const readWhole = this.#readWhole.get(load) ?? new Set();
      this.#readWhole.set(load, readWhole);
      const dependencies = await bind(plan, values, query, readWhole);
      const tags = [...new Set(dependencies.flatMap((one) => this.#tags.ofDependency(one)))];
      const hints = dependencies.flatMap((one) =>
        hintsFor(one).map((hint) => ({ text: hint, tag: this.#tags.ofDependency(one)[0]! })),
      );
      return { tags, hints };
    } catch (error) {
      if (error instanceof Uncacheable) return { reason: error.message };
      const cause = error instanceof Error ? error.message : String(error);
      return { reason: `a query could not be analyzed: ${quoted(cause)}` };
    }
  }

  /** Whether an earlier analysis has found the query cacheable. It needs no database. */
  hasPlanFor(text: string): boolean {
    const plan = this.#plans.get(text);
    return plan !== undefined && !('reason' in plan);
  }

  /** A text has one plan for each outcome of its `parameterTests`. */
  async #planFor(
    text: string,
    values: readonly unknown[],
    query: Query,
  ): Promise<Plan | NotCached> {
    const general = this.#plans.get(text) ?? (await this.#plan(text, text, [], query));
    if ('reason' in general) return general;
    const failed = general.parameterTests.map((test) => Number(fails(test, values)));
    if (!failed.includes(1)) return general;
    const key = `${text}\0${failed.join('')}`;
    return this.#plans.get(key) ?? this.#plan(key, text, values, query);
  }

  async #plan(
    key: string,
    text: string,
    values: readonly unknown[],
    query: Query,
  ): Promise<Plan | NotCached> {
    let plan: Plan | NotCached;
    try {
      const statements = parseStatements(text);
      checkNames(statements);
      const vocabulary = await this.#catalog.vocabulary(query);
      const relationOf = await this.#catalog.relations(statements, query);
      const attempt = (findsFilters: boolean) =>
        withinBudget((budget) => {
          const context = { vocabulary, relationOf, values, budget, findsFilters };
          return planOf(describe(statements, context), budget);
        });
      // The second attempt looks for no filters. It still checks every expression, so the query can
      // depend on whole tables safely.
      plan = attempt(true) ?? attempt(false) ?? { reason: 'a query is too complex to be analyzed' };
    } catch (error) {
      if (!(error instanceof Uncacheable)) throw error;
      // The error's stack would keep the whole description alive.
      plan = { reason: error.message };
    }
    this.#plans.set(key, plan);
    return plan;
  }
}

function withinBudget(pass: (budget: Budget) => Plan): Plan | undefined {
  try {
    return pass(new Budget());
  } catch (error) {
    // A RangeError is an overflow of the stack.
    if (error instanceof OverBudget || error instanceof RangeError) return undefined;
    throw error;
  }
}

function checkNames(statements: readonly Node[]): void {
  const names = allNodesIn(statements).flatMap((node) =>
    'RangeVar' in node ? quoted(node.RangeVar.schemaname, node.RangeVar.relname) : [],
  );
  if (new Set(names).size <= namesMax) return;
  throw new Uncacheable(`a query names more than ${namesMax} different tables and CTEs`);
}
