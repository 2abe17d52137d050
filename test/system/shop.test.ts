// Starts examples/shop with its documented command: on its defaults, and on a PostgreSQL server and
// three nodes, where a leader and an instance are killed.
import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterProcess, Subprocess, waitUntil } from '@cashe/bench';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { codeBlocks, readPage, shellCommands } from '../docs/markdown.js';
import { Postgres } from './support/postgres.js';
import { repository } from './support/projects.js';

interface Instance {
  readonly pid: number;
  readonly url: string;
}

const waitMsMax = 120_000;
const ids = ['kettle', 'mug', 'teapot'];
const pagesOf = (id: string): string[] => ['/', `/products/${id}`];

class Shop {
  instances: Instance[] = [];
  readonly #process: Subprocess;
  /** For each product, the last price that was sent, and the last whose update has completed. */
  readonly #prices = new Map(ids.map((id) => [id, { sent: 10_000, completed: 0 }]));

  constructor(DATABASE_URL = '', CASHE_URL = '') {
    const env = { ...process.env, PORT: '0', DATABASE_URL, CASHE_URL };
    const args = ['start', '--prefix', 'examples/shop'];
    this.#process = new Subprocess('npm', args, { cwd: repository, env, output: 'pipe' });
  }

  ready(): Promise<void> {
    const { child, exited } = this.#process;
    let output = '';
    return new Promise((resolve, reject) => {
      const onData = (data: Buffer): void => {
        output += data;
        const lines = [...output.matchAll(/^process (\d+) serves (\S+)\n/gm)];
        if (lines.length < 3 || this.instances.length > 0) return;
        this.instances = lines.map(([, pid, url]) => ({ pid: Number(pid), url: url! }));
        resolve();
      };
      for (const stream of [child.stdout, child.stderr]) stream?.on('data', onData);
      void exited.then(() => reject(new Error(`the shop has exited:\n${output}`)));
    });
  }

  /** The product's price on each of its pages, on every instance. */
  shownPrices(id: string): Promise<number[]> {
    const urls = this.instances.flatMap(({ url }) => pagesOf(id).map((path) => url + path));
    return Promise.all(urls.map((url) => priceAt(url, id)));
  }

  /** Raises prices during `fault` and `updates` times after it. Returns the stale pages. */
  async stalePages(updates: number, fault?: () => Promise<unknown>): Promise<string[]> {
    const stale: string[] = [];
    let updatesLeft = Number.POSITIVE_INFINITY;
    const visit = async (id: string): Promise<void> => {
      const { completed } = this.#prices.get(id)!;
      const shown = await this.shownPrices(id);
      if (Math.min(...shown) < completed) stale.push(`${id}: ${shown} after ${completed}`);
    };
    const raise = async (id: string): Promise<void> => {
      const price = this.#prices.get(id)!;
      const instance = this.instances[++price.sent % this.instances.length]!;
      const status = await putPrice(instance, id, price.sent);
      if (status === 202) return;
      expect(status).toBe(200);
      price.completed = price.sent;
      updatesLeft--;
      // Every other update follows at once, and so overlaps the loads that the last one caused.
      if (price.sent % 2 === 0) await visit(id);
    };
    const repeat = async (step: typeof visit, id: string): Promise<void> => {
      while (updatesLeft > 0) await step(id);
    };
    const direct = async (): Promise<void> => {
      await fault?.();
      updatesLeft = updates;
    };
    await Promise.all([direct(), ...ids.flatMap((id) => [repeat(visit, id), repeat(raise, id)])]);
    return stale;
  }

  stop(): Promise<unknown> {
    return this.#process.kill('SIGTERM');
  }
}

async function priceAt(url: string, id: string): Promise<number> {
  const page = await (await fetch(url)).text();
  const price = new RegExp(`/${id}">\\w+</a> ([\\d.]+)`).exec(page)?.[1];
  if (price === undefined) throw new Error(`${url} shows no price of ${id}: ${page}`);
  return Math.round(100 * Number(price));
}

async function putPrice({ url }: Instance, id: string, cents: unknown): Promise<number> {
  const headers = { 'content-type': 'application/json' };
  const request = { method: 'PUT', headers, body: JSON.stringify({ cents }) };
  const response = await fetch(`${url}/products/${id}/price`, request);
  await response.text();
  return response.status;
}

describe('on its defaults', () => {
  let shop: Shop;
  beforeAll(() => {
    shop = new Shop();
    return shop.ready();
  });
  afterAll(() => shop.stop());

  it("responds to the tutorial's commands as printed", async () => {
    const commands = codeBlocks(readPage('docs/start/tutorial.md'))
      .filter(({ language }) => language === 'console')
      .flatMap(({ code }) => shellCommands(code));
    expect(commands).not.toEqual([]);
    for (const { command, output } of commands) {
      const line = command.replace(/localhost:880(\d)/, (_, at) => shop.instances[at]!.url);
      const { stdout } = await promisify(execFile)('sh', ['-c', line]);
      expect(stdout.trimEnd()).toMatch(output);
    }
  });

  it('rejects unknown products and invalid prices', async () => {
    const instance = shop.instances[0]!;
    expect((await fetch(`${instance.url}/products/spoon`)).status).toBe(404);
    expect(await putPrice(instance, 'spoon', 100)).toBe(404);
    for (const cents of [-1, 1.5, 'free', null, 2 ** 31]) {
      expect(await putPrice(instance, 'mug', cents)).toBe(400);
    }
  });

  it('shows no stale page after a completed update', async () => {
    expect(await shop.stalePages(9)).toEqual([]);
  });
});

describe('on PostgreSQL and three nodes', () => {
  let postgres: Postgres;
  let cluster: ClusterProcess;
  let shop: Shop;
  let sql: {
    connect(): Promise<void>;
    query(text: string): Promise<{ rowCount: number }>;
    end(): Promise<void>;
  };

  const untilRows = (count: number, text: string): Promise<unknown> =>
    waitUntil(
      `${count} rows of ${text}`,
      waitMsMax,
      async () => (await sql.query(text)).rowCount === count || undefined,
    );

  beforeAll(async () => {
    postgres = new Postgres();
    await postgres.start();
    cluster = await ClusterProcess.start();
    shop = new Shop(postgres.url, `cashe://${cluster.endpoints}`);
    await shop.ready();
    const { Client } = createRequire(join(repository, 'examples/shop/package.json'))('pg');
    sql = new Client(postgres.url);
    await sql.connect();
    // A query returns up to 100 ms after it has taken its snapshot, so that updates overtake loads.
    await sql.query(`
      ALTER TABLE shop.products RENAME TO stored;
      CREATE VIEW shop.products AS SELECT * FROM shop.stored
      WHERE (SELECT true FROM pg_sleep((current_query() LIKE 'SELECT%')::int * random() / 10))`);
  });

  afterAll(async () => {
    await sql?.end();
    await shop?.stop();
    await Promise.all([cluster?.stop('kill'), postgres.stop()]);
  });

  it('shows no stale page after a completed update, while the leader is killed', async () => {
    const killLeader = async (): Promise<void> => {
      await untilRows(ids.length, 'SELECT FROM shop.stored WHERE cents > 10004');
      await (await cluster.leader(waitMsMax)).kill();
      await cluster.waitUntilServing();
    };
    expect(await shop.stalePages(30, killLeader)).toEqual([]);
  });

  it('invalidates an update whose instance is killed before it can do so', async () => {
    await untilRows(0, 'SELECT FROM shop.outbox');
    const victim = shop.instances.pop()!;
    const localHits = async (): Promise<number> => {
      const response = await fetch(`${shop.instances[0]!.url}/stats`);
      return ((await response.json()) as { localHits: number }).localHits;
    };
    await waitUntil('both pages come from memory', waitMsMax, async () => {
      const before = await localHits();
      await shop.shownPrices('mug');
      return (await localHits()) === before + 2 || undefined;
    });

    // The update waits for this lock, and PostgreSQL commits it when its sender is already dead.
    await sql.query("BEGIN; SELECT FROM shop.stored WHERE id = 'mug' FOR UPDATE");
    const update = putPrice(victim, 'mug', 777).catch(() => 'no response');
    await untilRows(
      1,
      'SELECT FROM pg_locks WHERE pg_backend_pid() = ANY(pg_blocking_pids(pid)) AND NOT granted',
    );
    process.kill(victim.pid, 'SIGKILL');
    expect(await update).toBe('no response');
    await sql.query('COMMIT');
    await untilRows(1, 'SELECT FROM shop.stored WHERE cents = 777');

    await untilRows(0, 'SELECT FROM shop.outbox');
    expect(await shop.shownPrices('mug')).toEqual([777, 777, 777, 777]);
  });
});
