// Starts examples/shop with its documented command: on its defaults, and on a PostgreSQL server and
// three nodes, where a leader and an instance are killed.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { ClusterProcess, Subprocess, waitUntil } from '@cashe/bench';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Client } from 'pg';
import {
  type Server,
  startPostgres,
} from '../../packages/integrations/postgres/test/support/servers.js';
import { codeBlocks, readPage, shellCommands } from '../docs/markdown.js';
import { type ConsoleTab, markup, openConsole, PHONE } from './console/browser.js';
import { repository } from './support/projects.js';

interface Instance {
  readonly pid: number;
  readonly url: string;
}

const waitMsMax = 120_000;
/** The products that are on the home page too. */
const ids = ['kettle', 'mug'];
const pagesOf = (id: string): string[] => ['/', `/products/${id}`];

class Shop {
  instances: Instance[] = [];
  dashboard = '';
  pglite = '';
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
        this.dashboard = /^Open http:..(\S+)\n/m.exec(output)?.[1] ?? '';
        this.pglite = /^PGlite serves (\S+)\n/m.exec(output)?.[1] ?? '';
        if (this.dashboard === '' || lines.length < 2 || this.instances.length > 0) return;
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

  /** Commits prices in plain SQL while the pages are hits. The next request must show each. */
  async expectOutsideWritesSeen(sql: Client): Promise<void> {
    for (const cents of [101, 102, 103]) {
      for (const instance of this.instances) await this.untilLocalHits(instance);
      await sql.query("UPDATE shop.products SET cents = $1 WHERE id = 'mug'", [cents]);
      expect(await this.shownPrices('mug')).toEqual([cents, cents, cents, cents]);
    }
  }

  async untilLocalHits({ url }: Instance): Promise<void> {
    const localHits = async (): Promise<number> =>
      ((await (await fetch(`${url}/stats`)).json()) as { localHits: number }).localHits;
    await waitUntil("the mug's pages come from memory", waitMsMax, async () => {
      const before = await localHits();
      for (const path of pagesOf('mug')) await priceAt(url + path, 'mug');
      return (await localHits()) === before + 2 || undefined;
    });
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
  const price = new RegExp(`${id} <data value="(\\d+)`, 'i').exec(page)?.[1];
  if (price === undefined) throw new Error(`${url} shows no price of ${id}: ${page}`);
  return Number(price);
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
      const line = command
        .replace(/localhost:880(\d)/, (_, at) => shop.instances[at - 1]!.url)
        .replace(/postgres:\S+/, shop.pglite);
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

  describe('in Chromium', () => {
    let tab: ConsoleTab;
    beforeAll(async () => {
      tab = await openConsole(shop.dashboard);
      await tab.page.goto(tab.origin);
    });
    afterAll(() => tab?.close());

    const texts = (selector: string) => tab.page.locator(selector).allTextContents();
    const reloadUntil = (selector: string, count: number) =>
      waitUntil(`${count} of ${selector}`, waitMsMax, async () => {
        await tab.page.goto(tab.origin);
        return (await texts(selector)).length === count || undefined;
      });

    async function changeMug(price: string, writer: string): Promise<void> {
      await reloadUntil('.hit', 8);
      await tab.page.getByLabel('New price').fill(price);
      await tab.page.getByLabel('Write through').selectOption({ label: writer });
      await tab.button('Change price').click();
      await tab.page.waitForURL(/writer=/);
    }

    it('shows a new price on both instances, and loads only the pages that have it', async () => {
      const expected = ['hit', 'miss', 'hit', 'miss'];
      let outcomes: string[] = [];
      // On a loaded machine, a page runs uncached if reading the change log takes too long.
      for (const price of ['12.34', '12.35', '12.36']) {
        await changeMug(price, 'Instance B');
        expect(await texts('p:has-text("Mug") data')).toEqual(Array(4).fill(price));
        outcomes = await tab.region('Instance A').locator('strong').allTextContents();
        if (outcomes.join() === expected.join()) break;
      }
      expect(outcomes).toEqual(expected);
      await tab.expectAccessible();
    });

    it('shows a price that plain SQL has changed', async () => {
      await changeMug('5.67', 'Plain SQL');
      expect(await texts('p:has-text("Mug") data')).toEqual(Array(4).fill('5.67'));
    });

    it('shows a name as text, and fits a phone', async () => {
      const sql = `UPDATE shop.products SET name = '${markup}' WHERE id = 'teapot'`;
      await promisify(execFile)('psql', [shop.pglite, '-c', sql]);
      await tab.page.setViewportSize(PHONE);
      await tab.page.goto(tab.origin);
      expect(await texts(`p:has-text("${markup}")`)).toHaveLength(2);
      expect(await tab.page.evaluate('document.documentElement.scrollWidth')).toBe(PHONE.width);
      expect(tab.incidents).toEqual([]);
    });

    it("explains the home page's dependencies", async () => {
      const { tags } = await waitUntil('the page is stored', waitMsMax, async () => {
        await shop.shownPrices('mug');
        const explanation = await (await fetch(`${shop.instances[0]!.url}/explain`)).json();
        return explanation.isCached ? explanation : undefined;
      });
      expect(tags.filter((tag) => tag.includes(':shop.products:id:'))).toHaveLength(ids.length);
    });
  });

  it('shows a write in plain SQL to the very next request', async () => {
    const sql = new Client(shop.pglite);
    await sql.connect();
    await shop.expectOutsideWritesSeen(sql).finally(() => sql.end());
  });

  it('shows no stale page after a completed update', async () => {
    expect(await shop.stalePages(9)).toEqual([]);
  });
});

describe('on PostgreSQL and three nodes', () => {
  let postgres: Server;
  let cluster: ClusterProcess;
  let shop: Shop;
  let sql: Client;

  const untilRows = (count: number, text: string): Promise<unknown> =>
    waitUntil(
      `${count} rows of ${text}`,
      waitMsMax,
      async () => (await sql.query(text)).rowCount === count || undefined,
    );

  beforeAll(async () => {
    postgres = await startPostgres(18);
    cluster = await ClusterProcess.start();
    shop = new Shop(postgres.url, `cashe://${cluster.endpoints}`);
    await shop.ready();
    sql = new Client(postgres.url);
    await sql.connect();
  });

  afterAll(async () => {
    await sql?.end();
    await shop?.stop();
    await Promise.all([cluster?.stop('kill'), postgres?.stop()]);
  });

  it('shows a write in plain SQL to the very next request', () =>
    shop.expectOutsideWritesSeen(sql));

  it('shows no stale page after a completed update, while the leader is killed', async () => {
    const killLeader = async (): Promise<void> => {
      await untilRows(ids.length, 'SELECT FROM shop.products WHERE cents > 10004');
      await (await cluster.leader(waitMsMax)).kill();
      await cluster.waitUntilServing();
    };
    expect(await shop.stalePages(30, killLeader)).toEqual([]);
  });

  it('shows an update whose instance is killed before it commits', async () => {
    const victim = shop.instances.pop()!;
    await shop.untilLocalHits(shop.instances[0]!);

    // The update waits for this lock, and PostgreSQL commits it when its sender is already dead.
    await sql.query("BEGIN; SELECT FROM shop.products WHERE id = 'mug' FOR UPDATE");
    const update = putPrice(victim, 'mug', 777).catch(() => 'no response');
    await untilRows(
      1,
      'SELECT FROM pg_locks WHERE pg_backend_pid() = ANY(pg_blocking_pids(pid)) AND NOT granted',
    );
    process.kill(victim.pid, 'SIGKILL');
    expect(await update).toBe('no response');
    await sql.query('COMMIT');
    await untilRows(1, 'SELECT FROM shop.products WHERE cents = 777');

    expect(await shop.shownPrices('mug')).toEqual([777, 777]);
  });
});
