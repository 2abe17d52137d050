/** Follows one connection: what its statements read for loads, and when they commit writes. */
import type { TrackedLoad } from '@cashe/client';
import type { StatementKind } from '../analysis/statements.js';
import type { Drain } from '../drain/drain.js';
import type { Epoch, Query, Sessions } from './sessions.js';

interface Statement {
  readonly text: string;
  readonly values: unknown[];
  readonly kinds: readonly StatementKind[];
  /** The loads that may use the result. */
  readonly loads: readonly TrackedLoad[];
}

/** Sends a statement, and calls `done` as soon as it has ended. */
type Send = (done: (hasFailed: boolean) => void) => void;

const reasons: Readonly<Partial<Record<StatementKind, string>>> = {
  write: 'it writes to the database',
  ddl: 'it changes the schema, or runs a statement that is not understood',
  session: 'it changes the role or a setting of its connection',
  local: 'it changes the role or a setting of its transaction',
  discard: 'it resets its connection',
  other: 'it runs a statement other than SELECT',
};
const EARLIER_TRANSACTION = 'it uses a transaction that began earlier, or that has written';
const changesOnlyRows = /^\s*(insert|update|delete|merge|with|copy)\b/i;

const isRead = (kind: StatementKind): boolean => kind === 'read' || kind === 'call';

export class Connection {
  readonly #query: Query;
  readonly #drain: Drain;
  readonly #sessions: Sessions;
  #isInTransaction = false;
  /** The loads that began the open transaction, as long as it has only read. */
  #transactionLoads: readonly TrackedLoad[] = [];
  /** From the last check of the session, unless a statement may have changed it since. */
  #epoch: Epoch | undefined;
  /** What the next commit may change. */
  #changes: 'rows' | 'schema' | undefined;
  /** Resolves when all statements so far have finished. */
  #tail: Promise<void> = Promise.resolve();
  #unsent = 0;

  constructor(query: Query, drain: Drain, sessions: Sessions) {
    this.#query = query;
    this.#drain = drain;
    this.#sessions = sessions;
  }

  get isInTransaction(): boolean {
    return this.#isInTransaction;
  }

  /** Takes the status of PostgreSQL's ReadyForQuery message. */
  onReady(status: string): void {
    this.#isInTransaction = status !== 'I';
    if (status === 'I') this.#transactionLoads = [];
  }

  /** Resolves when the application may learn the outcome. Statements keep their order. */
  run(statement: Statement, send: Send): Promise<void> {
    this.#tail = this.#run(statement, send, this.#tail);
    return this.#tail;
  }

  async #run(statement: Statement, send: Send, earlier: Promise<void>): Promise<void> {
    const { kinds, loads } = statement;
    let isHarmless = kinds.every((kind) => kind !== 'call' && reasons[kind] === undefined);
    if (loads.length > 0 || this.#unsent > 0) {
      this.#unsent++;
      await earlier;
      if (loads.length > 0) {
        const reason = await this.#addDependencies(statement).catch(({ message }) => `${message}`);
        if (reason === undefined) isHarmless = true;
        else for (const load of loads) load.doNotCache(reason);
      }
      this.#unsent--;
    }
    await new Promise<void>((resolve) => {
      send((hasFailed) => resolve(this.#onEnd(statement, isHarmless, hasFailed)));
    });
    await earlier;
  }

  /** Returns, or rejects with, the reason if the loads must not be cached. */
  async #addDependencies({ text, values, kinds, loads }: Statement): Promise<string | undefined> {
    for (const kind of kinds) if (reasons[kind] !== undefined) return reasons[kind];
    const reads = kinds.some(isRead);
    if (reads && kinds.length > 1) return 'it sends several statements in one query';
    if (!reads && !kinds.includes('begin')) return undefined;
    // The check comes before BEGIN, because its failure would abort a transaction.
    if (!this.#isInTransaction && !loads.every((load) => this.#epoch?.loads.has(load))) {
      this.#epoch = undefined;
      this.#epoch = await this.#sessions.check(this.#query, loads);
    }
    const epoch = this.#epoch;
    const isOwn = !this.#isInTransaction || loads.every((l) => this.#transactionLoads.includes(l));
    if (epoch === undefined || !isOwn) return EARLIER_TRANSACTION;
    if (!reads) {
      this.#transactionLoads = loads;
      return undefined;
    }
    const owner = loads.length === 1 ? loads[0] : undefined;
    const found = await epoch.analyzer.dependencies(text, values, this.#query, owner);
    if ('reason' in found) {
      this.#drain.recheckSchema();
      return found.reason;
    }
    for (const load of loads) load.dependOn([epoch.everything, ...found.tags]);
    return undefined;
  }

  #onEnd(statement: Statement, isHarmless: boolean, hasFailed: boolean): Promise<void> | undefined {
    const { text, kinds, loads } = statement;
    // The function may catch the error and return a fallback.
    if (hasFailed) for (const load of loads) load.doNotCache('one of its queries failed');
    const only = kinds.length === 1 ? kinds[0] : undefined;
    if (!isHarmless) {
      this.#epoch = undefined;
      const keepsSchema = only === 'local' || (only === 'write' && changesOnlyRows.test(text));
      this.#changes = keepsSchema ? (this.#changes ?? 'rows') : 'schema';
    }
    const changes = this.#changes;
    // An error arrives before the status, which is then still that of the previous statement.
    if (!this.#isInTransaction && !hasFailed) this.#changes = undefined;
    const mayHaveCommitted =
      kinds.includes('commit') ||
      kinds.includes('chain') ||
      (hasFailed && kinds.length > 1) ||
      (!this.#isInTransaction && only !== 'rollback');
    return changes && mayHaveCommitted ? this.#drain.wait(changes === 'schema') : undefined;
  }
}
