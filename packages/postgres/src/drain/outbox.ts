/** Calls the functions of the schema `cashe` on a connection of its own. */
import pg, { type Pool } from 'pg';
import { literal, SCHEMA_FORMAT } from '../schema/migration.js';

const TIMEOUT_MS = 30_000;

export interface Identity {
  readonly id: string;
  readonly secret: string;
  readonly format: number;
  readonly isReplica: boolean;
}

export interface Changes {
  readonly id: string;
  readonly epoch: string;
  readonly snapshot: string;
  /** The snapshot in which this process last checked the schema. */
  readonly checked: string | null;
  readonly mustFlush: boolean;
  /** An array literal of transaction ids. */
  readonly transactions: string;
  /** A dropped table has no name, and a bulk change no digests. */
  readonly tables: readonly { name: string | null; digests: readonly string[] | null }[];
}

export class Outbox {
  readonly #pool: Pool;
  /** Drains write even if the pool's transactions are read-only by default. */
  #mode = '';

  /** The application's pool will not do: commits that wait for a drain may hold all of it. */
  constructor({ options }: Pool) {
    this.#pool = new pg.Pool({
      ...options,
      password: options.password, // It is not enumerable.
      min: 0,
      max: 1,
      allowExitOnIdle: true,
      connectionTimeoutMillis: TIMEOUT_MS,
      query_timeout: TIMEOUT_MS,
    });
    // A connection that breaks fails its query, if any, and is replaced.
    this.#pool.on('error', () => {}).on('connect', (client) => client.on('error', () => {}));
  }

  async identity(): Promise<Identity> {
    const identity: Identity | null = JSON.parse(await this.#call('identity').catch(explain));
    if (identity === null) throw new Error(EMPTIED);
    if (identity.format !== SCHEMA_FORMAT) {
      throw new Error('the triggers are from a newer release: upgrade @cashe/postgres');
    }
    this.#mode = identity.isReplica ? '' : 'READ WRITE';
    return identity;
  }

  async assign(clusterId: string): Promise<void> {
    await this.#call('assign', clusterId);
  }

  /** Returns null on a replica. */
  async poll(clusterId: string, checksSchema: boolean, last?: Changes): Promise<Changes | null> {
    const args = [
      clusterId,
      String(checksSchema),
      last?.epoch,
      last?.snapshot,
      last?.checked ?? undefined,
    ];
    return JSON.parse(await this.#call('poll', ...args).catch(explain));
  }

  async acknowledge(clusterId: string, { epoch, transactions }: Changes): Promise<void> {
    await this.#call('acknowledge', clusterId, epoch, transactions);
  }

  close(): Promise<void> {
    return this.#pool.end();
  }

  /**
   * One round trip, which leaves no state in the session. The isolation level is explicit because
   * a serializable drain could make writers fail.
   */
  async #call(name: string, ...args: (string | undefined)[]): Promise<string> {
    const client = await this.#pool.connect();
    let isBroken = false;
    try {
      const results = await client.query<{ result: string | null }>(
        `SET TRANSACTION ISOLATION LEVEL READ COMMITTED ${this.#mode};` +
          `SET LOCAL statement_timeout = ${TIMEOUT_MS};` +
          `SELECT cashe.${name}(${args.map(literal).join(', ')})::text AS result`,
      );
      return [results].flat().at(-1)?.rows[0]?.result ?? 'null';
    } catch (error) {
      // Reconnecting after each rejected call would burden the database.
      isBroken = !/^(P0|3F|42)/.test(String((error as { code?: string }).code));
      throw error;
    } finally {
      client.release(isBroken);
    }
  }
}

const NOT_INSTALLED = 'the database has no Cashe triggers: run npx cashe-postgres install';
const EMPTIED = 'the table cashe.installation is empty: run npx cashe-postgres install';

function explain(cause: Error & { code?: string }): never {
  if (cause.code === '3F000' || cause.code === '42883') throw new Error(NOT_INSTALLED, { cause });
  if (cause.code === 'P0002') throw new Error(EMPTIED, { cause });
  if (cause.code !== '42501') throw cause;
  const fix = "run npx cashe-postgres install --role NAME, with the name of the pool's role";
  throw new Error(`${cause.message}: ${fix}`, { cause });
}
