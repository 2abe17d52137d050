// Plays one seed: two instances cache generated queries, and after each write, every result that
// comes from the cache is compared with the database's.
import { AsyncResource } from 'node:async_hooks';
import { once } from 'node:events';
import type { Cashe } from '@cashe/client';
import { SeededRandom } from '@cashe/simulator';
import { TestCluster } from '@cashe/testing';
import { Client, type ClientBase, Pool, Query } from 'pg';
import { type TrackPoolOptions, trackPool } from '../../src/index.js';
import { install, rowsOf } from './database.js';
import { type GeneratedQuery, generateQuery, generateView, views } from './queries.js';
import { Schema, type Write } from './schema.js';

const hourMs = 3_600_000;
const queryCount = 40;

/** `POSTGRES_SEEDS=100` searches further. */
export function seeds(first: number): number[] {
  const length = Number(process.env['POSTGRES_SEEDS'] ?? 1);
  return Array.from({ length }, (_, n) => Number(process.env['TEST_SEED']) * 10_000 + first + n);
}

/** The way in which an application reaches its database. */
export interface Driver {
  rows(query: GeneratedQuery): Promise<string>;
  withClient(use: (client: ClientBase) => Promise<void>): Promise<void>;
  end(): Promise<unknown>;
}

/** Without a client of Cashe, it returns the untracked driver that gives the expected rows. */
export type OpenDriver = (
  url: string,
  cashe?: Cashe,
  options?: TrackPoolOptions,
) => Promise<Driver>;

const openPool: OpenDriver = async (connectionString, cashe, options) => {
  const pool = new Pool({ connectionString });
  if (cashe !== undefined) await trackPool(cashe, pool, options);
  return {
    rows: (query) => rowsOf(pool, query),
    async withClient(use) {
      const client = await pool.connect();
      await use(client).finally(() => client.release());
    },
    end: () => pool.end(),
  };
};

export async function play(
  url: string,
  seed: number,
  { canCopy = true, open = openPool } = {},
): Promise<void> {
  const random = new SeededRandom(seed);
  const schema = new Schema(random);
  const view = (name = random.pick(views)) => generateView(random, schema.targets, name);
  const queries = Array.from({ length: queryCount }, () => generateQuery(random, schema.targets));
  const history = [...schema.create(), ...views.map((name) => view(name))];
  const cluster = new TestCluster();
  const outside = new Client(url);
  const drivers: Driver[] = [];
  let loads = 0;
  let duringLoad: (() => Promise<void>) | undefined;

  async function instance(maxLagMs: number) {
    const cashe = cluster.connect();
    const driver = await open(url, cashe, { maxLagMs, waitMs: hourMs });
    drivers.push(driver);
    const load = async (n: number) => {
      loads++;
      const [rows, overlap] = [await driver.rows(queries[n]!), duringLoad];
      duringLoad = undefined;
      await overlap?.();
      return rows;
    };
    const options = { ttlMs: hourMs, loadTimeoutMs: hourMs, storeInBackground: false };
    return { cashe, driver, read: cashe.cached('query', load, options) };
  }

  function fail(problem: string, n: number): never {
    const { text, values } = queries[n]!;
    const query = `${text}\nwith ${JSON.stringify(values)}`;
    throw new Error(`seed ${seed}: ${problem}\n${query}\nafter\n${history.join(';\n')}`);
  }

  try {
    await outside.connect();
    await install(outside, history);
    // The lagging instance looks for no DDL, but must see every change of a row at once.
    const [strict, lagging] = [await instance(0), await instance(hourMs)];
    const untracked = await open(url);
    drivers.push(untracked);
    const uses = (n: number, table?: string) => queries[n]?.text.includes(`${table} r`);

    async function commit(write: Write, isTracked: boolean): Promise<void> {
      history.push(...write.statements);
      if (!isTracked) return run(outside, write);
      await strict.driver.withClient((client) => run(client, write));
    }

    // Counts the hits after an update of one row of a table that the query uses.
    let narrowHits = 0;
    async function compare({ read }: typeof strict, updated?: string): Promise<void> {
      for (const [n, query] of queries.entries()) {
        const before = loads;
        const cached = await read(n);
        const isHit = loads === before;
        if (isHit && uses(n, updated)) narrowHits++;
        const actual = isHit ? await untracked.rows(query) : cached;
        if (cached !== actual) fail(`the cache has ${cached}, and the database ${actual}`, n);
      }
    }

    await compare(lagging);
    for (const write of schema.writes(view)) {
      if (write.input !== undefined && !canCopy) continue;
      const isTracked = random.chance(0.7);
      const table = write.kind === 'update' ? write.statements[0]?.split(' ')[1] : undefined;
      const reader = queries.findIndex((_, n) => uses(n, table) && random.chance(0.1));
      if (reader < 0) await commit(write, isTracked);
      else {
        // The write commits after a load's query, but before its store.
        duringLoad = AsyncResource.bind(() => commit(write, isTracked));
        await lagging.read.invalidate(reader);
        await lagging.read(reader);
      }
      // The truncation of a single partition fires no trigger, and so counts as DDL.
      const isDdl = write.kind === 'ddl' || write.statements[0]?.startsWith('TRUNCATE low');
      const next = isDdl && !isTracked ? strict : lagging;
      await next.cashe.scope(() => compare(next, table));
    }
    expect(narrowHits).toBeGreaterThan(10);
  } finally {
    await Promise.all([outside, ...drivers].map((one) => one.end()));
    await cluster.close();
  }
}

async function run(client: ClientBase, { statements, input }: Write): Promise<void> {
  for (const text of statements) {
    try {
      await (input === undefined ? client.query(text) : copy(client, text, input));
    } catch (error) {
      // A violated constraint, and the rest of its transaction.
      if (!/^(23|25P02|3B001)/.test(Object(error).code)) throw error;
    }
  }
}

function copy(client: ClientBase, text: string, input: string): Promise<unknown> {
  const query = Object.assign(new Query(text), {
    handleCopyInResponse(to: { sendCopyFromChunk(chunk: Buffer): void; endCopyFrom(): void }) {
      to.sendCopyFromChunk(Buffer.from(input));
      to.endCopyFrom();
    },
  });
  return once(client.query(query), 'end');
}
