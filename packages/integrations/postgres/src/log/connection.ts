/** Calls the functions of the schema `cashe` on a connection of its own, one at a time. */
import pg, { type Pool, type PoolClient, type PoolConfig } from 'pg';
import { realTimers } from '../real-timers.js';
import { literal, SCHEMA_FORMAT } from '../schema/migration.js';
import type { Page, Row } from './changes.js';
import { type Description, describeSql, serverSql } from './description.js';
import { parseSnapshot } from './snapshot.js';

const TIMEOUT_MS = 30_000;
/** A call gives up an earlier query that has taken this long. */
const HUNG_MS = 8_000;
/**
 * A backend goes on waiting for a lock after its client has left, so abandoned queries would use up
 * the database's connections. A retry waits only briefly, because it occupies one of PgBouncer's.
 */
const LOCK_WAIT_MS = 5_000;
const RETRY_LOCK_WAIT_MS = 100;
/** A longer list would cost more to send with each read than the rows that it saves. */
const LISTED_TABLES_MAX = 500;
const NOT_INSTALLED = 'the database has no Cashe triggers: run npx cashe-postgres install';
const EXPIRED_PASSWORD = 'if passwords expire, give trackClients the option connection';

interface Request {
  readonly since: string;
  readonly before?: number | undefined;
  readonly relids: readonly number[];
  readonly checksSchema: boolean;
}

export interface Reply extends Page {
  /** Null if the log needs maintenance before it can be trusted. */
  readonly epoch: string | null;
  readonly prune: boolean;
}

/** Where the application's connections go. A `pg.Pool` has this shape. */
export interface LogTarget {
  readonly options: PoolConfig;
  readonly Client?: typeof pg.Client | undefined;
  /** Updates `options` before a connection is opened. */
  readonly refreshOptions?: (() => Promise<void>) | undefined;
  /** Whether `options` come from one of the application's clients, and may be outdated. */
  readonly isCopy?: boolean;
}

/** The database is reachable, but this pool cannot use its log. */
export class Unusable extends Error {
  readonly kind: 'missing' | 'outdated' | 'replica' | 'locked' | 'temporary';

  constructor(kind: Unusable['kind'], message: string, options?: ErrorOptions) {
    super(message, options);
    this.kind = kind;
  }
}

export class LogConnection {
  readonly #followed: LogTarget;
  readonly #pool: Pool;
  #client: PoolClient | undefined;
  #sentMs: number | undefined;
  #mustReconnect = false;
  #hasFailed = false;
  /** A serializable read could make writers fail. Other levels need no further statement. */
  #isSerializable = true;
  /** The last read that has found the schema unchanged. */
  #checked: { readonly epoch: string; readonly snapshot: string } | undefined;

  /** The application's pool will not do: requests that wait for the log may hold all of it. */
  constructor(followed: LogTarget) {
    this.#followed = followed;
    this.#pool = new pg.Pool({
      ...followed.options,
      Client: clientLike(followed),
      min: 0,
      max: 1,
      allowExitOnIdle: true,
      connectionTimeoutMillis: TIMEOUT_MS,
    });
    // A connection that breaks fails its query, if any, and is replaced.
    this.#pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}));
  }

  async read(request: Request): Promise<Reply> {
    const { since, before, relids, checksSchema } = request;
    const checked = checksSchema ? this.#checked : undefined;
    // The check costs several times as much as the rest. While the snapshot is the same, no
    // transaction has ended, and so the schema cannot have changed.
    const checks = checked
      ? `pg_catalog.pg_current_snapshot()::text <> ${literal(checked.snapshot)}`
      : checksSchema;
    const tables = relids.length > LISTED_TABLES_MAX ? 'NULL' : `'{${relids}}'`;
    const end = before === undefined ? 'NULL' : `'${before}'`;
    const call = `SELECT cashe.read(${literal(since)}, ${end}, ${tables}, ${checks})`;
    const isPlain = !this.#isSerializable && !this.#hasFailed;
    const text = await this.#query(isPlain ? call : this.#settings() + call);
    const reply: {
      epoch: string | null;
      snapshot: string;
      prune: boolean;
      rows: Row[] | null;
      next: number | null;
    } = JSON.parse(text!);
    const { epoch, prune, rows, next } = reply;
    if (checked?.snapshot === reply.snapshot && checked.epoch !== epoch) {
      // This may be another server, whose snapshot is the same by chance.
      this.#checked = undefined;
      return this.read(request);
    }
    if (checksSchema && epoch !== null) this.#checked = { epoch, snapshot: reply.snapshot };
    const snapshot = parseSnapshot(reply.snapshot)!;
    return { epoch, prune, snapshot, rows: rows ?? [], next: next ?? undefined };
  }

  /** Resolves with the reason if the log still cannot be trusted. */
  maintain(checksSchema: boolean): Promise<string | null> {
    // It writes even if the pool's transactions are read-only by default.
    return this.#query(
      `${readCommitted('READ WRITE')}SET LOCAL statement_timeout = ${TIMEOUT_MS};` +
        `SELECT cashe.maintain(${checksSchema})`,
    );
  }

  async describe(): Promise<Description> {
    const found: Description = JSON.parse((await this.#query(this.#settings() + describeSql))!);
    if (found.log.format !== SCHEMA_FORMAT) {
      throw new Unusable(
        'outdated',
        'the triggers are from a newer release: upgrade @cashe/postgres',
      );
    }
    this.#isSerializable = found.isSerializable;
    return found;
  }

  /** Rejects if the schema is not Cashe's, or is still empty. Only format 1 lacks `read`. */
  async checkInstalled(): Promise<void> {
    const found = await this.#query(`SELECT pg_catalog.min(proname::text) FROM pg_catalog.pg_proc
      WHERE pronamespace = pg_catalog.to_regnamespace('cashe') AND proname IN ('poll', 'read')`);
    if (found === null) throw new Unusable('missing', NOT_INSTALLED);
  }

  /** Where a connection would go now, or null for a replica. Reads do not wait for this. */
  serverOfNewConnection(): Promise<string | null> {
    const probe = new LogConnection(this.#followed);
    const text = `SELECT ${serverSql} WHERE NOT pg_catalog.pg_is_in_recovery()`;
    const server = probe.#query(text).catch((error) => {
      // Only the pool can get a new password. It connects once the log has stopped the hits.
      if (this.#followed.isCopy && isLoginError(error)) this.reconnect();
      throw error;
    });
    return server.finally(() => probe.close());
  }

  /** Fails the query in flight, whose server may never answer. */
  reconnect(): void {
    this.#mustReconnect = this.#pool.totalCount > 0;
    if (this.#sentMs !== undefined) void (this.#client as Partial<pg.Client> | undefined)?.end?.();
  }

  reconnectIfHung(): void {
    if (performance.now() - (this.#sentMs ?? Number.POSITIVE_INFINITY) > HUNG_MS) this.reconnect();
  }

  async close(): Promise<void> {
    this.reconnect();
    if (!this.#pool.ending) await this.#pool.end();
  }

  async #connect(): Promise<PoolClient> {
    const { isCopy, refreshOptions } = this.#followed;
    if (refreshOptions !== undefined && this.#pool.idleCount === 0) {
      await new Promise((resolve, reject) => {
        const timeOut = (): void => reject(new Error('the option connection has timed out'));
        refreshOptions().then(resolve, reject).finally(realTimers.after(TIMEOUT_MS, timeOut));
      });
    }
    try {
      return await this.#pool.connect();
    } catch (error) {
      if (isCopy && isLoginError(error)) (error as Error).message += `: ${EXPIRED_PASSWORD}`;
      throw error;
    }
  }

  #settings(): string {
    const waitMs = this.#hasFailed ? RETRY_LOCK_WAIT_MS : LOCK_WAIT_MS;
    return `${readCommitted('')}SET LOCAL lock_timeout = ${waitMs};`;
  }

  /** One round trip, which leaves no state in the session. */
  async #query(text: string): Promise<string | null> {
    let client = await this.#connect();
    while (this.#mustReconnect) {
      this.#mustReconnect = false;
      client.release(true);
      client = await this.#connect();
    }
    let isBroken = false;
    this.#client = client;
    this.#sentMs = performance.now();
    try {
      const results = await client.query<[string | null]>({ text, rowMode: 'array', types });
      this.#hasFailed = false;
      return [results].flat().at(-1)?.rows[0]?.[0] ?? null;
    } catch (error) {
      this.#hasFailed = true;
      // Reconnecting after each rejected call would burden the database.
      isBroken = !/^(P0|3F|42|0A|55P03)/.test(String((error as { code?: string }).code));
      throw explained(error as Error);
    } finally {
      this.#sentMs = undefined;
      client.release(isBroken);
    }
  }
}

/** Each client gets the pool's current options: applications replace passwords and hosts there. */
function clientLike(pool: LogTarget): typeof pg.Client {
  return new Proxy(pg.Client, {
    construct() {
      const { Client = pg.Client, options } = pool;
      return new Client({
        ...options,
        password: options.password, // It is not enumerable.
        connectionTimeoutMillis: TIMEOUT_MS,
        query_timeout: TIMEOUT_MS,
      });
    },
  });
}

/** The application may have its own parser for text. */
const types: pg.CustomTypesConfig = { getTypeParser: () => String };

function isLoginError(error: unknown): boolean {
  return String(Object(error).code).startsWith('28');
}

function readCommitted(mode: string): string {
  return `SET TRANSACTION ISOLATION LEVEL READ COMMITTED ${mode};`;
}

function explained(cause: Error & { code?: string }): Error {
  const install = 'run npx cashe-postgres install';
  switch (cause.code) {
    case '3F000':
      return new Unusable('missing', NOT_INSTALLED, { cause });
    case '42883':
    case '42P01':
      return new Unusable('outdated', `the triggers are outdated or incomplete: ${install}`, {
        cause,
      });
    case '42501': {
      const fix = `${install} --role NAME, with the name of the pool's role`;
      return new Unusable('missing', `${cause.message}: ${fix}`, { cause });
    }
    case '0A000':
      return new Unusable('replica', 'the database is a replica', { cause });
    case '55P03':
      return new Unusable('locked', 'another transaction has locked the schema "cashe"', { cause });
    default:
      return cause;
  }
}
