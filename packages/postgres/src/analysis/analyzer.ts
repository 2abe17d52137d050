// Finds the tags of the rows that a query can read. See docs/internals/postgres-queries.md.
import type { Tags } from '../tags.js';
import { bind } from './bind.js';
import { Catalog, type Query, type Relation } from './catalog.js';
import { describe } from './describe.js';
import { type Plan, planOf } from './plan.js';
import { parseStatements, quoted, Uncacheable } from './syntax.js';
import { textCache } from './text-cache.js';

type Analysis = { readonly tags: string[] } | { readonly reason: string };

/** Plans are made again after this time, because tables grow and their statistics change. */
const planAgeMsMax = 600_000;

/** Serves one version of the schema: after DDL, make a new one. */
export class Analyzer {
  readonly #tags: Tags;
  #catalog = new Catalog();
  readonly #plans = textCache<Plan | Uncacheable>();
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
      const plan = this.#plans.get(text) ?? (await this.#plan(text, query));
      if (plan instanceof Uncacheable) return { reason: plan.message };
      const readWhole = this.#readWhole.get(load) ?? new Set();
      this.#readWhole.set(load, readWhole);
      const dependencies = await bind(plan, values, query, readWhole);
      return { tags: [...new Set(dependencies.flatMap((one) => this.#tags.ofDependency(one)))] };
    } catch (error) {
      if (error instanceof Uncacheable) return { reason: error.message };
      const cause = error instanceof Error ? error.message : String(error);
      return { reason: `a query could not be analyzed: ${quoted(cause)}` };
    }
  }

  async #plan(text: string, query: Query): Promise<Plan> {
    try {
      const statements = parseStatements(text);
      const vocabulary = await this.#catalog.vocabulary(query);
      const relationOf = await this.#catalog.relations(statements, query);
      const plan = planOf(describe(statements, vocabulary, relationOf));
      this.#plans.set(text, plan);
      return plan;
    } catch (error) {
      if (error instanceof Uncacheable) this.#plans.set(text, error);
      throw error;
    }
  }
}
