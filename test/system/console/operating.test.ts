// Who may see what in the web console, and what it says about splits and drains. The tests share a
// browser and two clusters with a closed policy: one node with TLS, and three nodes without.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import type { Browser } from 'playwright-core';
import {
  TestCa,
  type TestPair,
  TestPairFiles,
} from '../../../packages/server/test/support/certificates.js';
import {
  consolePolicy,
  startConsoleCluster,
} from '../../../packages/server/test/support/console-cluster.js';
import {
  type RedisNodes,
  startRedisNodes,
} from '../../../packages/server/test/support/redis-nodes.js';
import { type ConsoleTab, launchChromium, numbered, openTab } from './browser.js';

const DENIED = 'anonymous callers may not see this cluster';

let browser: Browser;
let tab: ConsoleTab;

async function signIn(token: string): Promise<void> {
  await tab.page.getByLabel('Access token').fill(token);
  await tab.page.keyboard.press('Enter');
  await tab.button('Sign out').waitFor();
}

beforeAll(async () => {
  browser = await launchChromium();
});
afterEach(() => expect(tab.incidents.splice(0)).toEqual([]));
afterAll(() => browser?.close());

describe('over TLS', () => {
  const ca = new TestCa();
  const directory = mkdtempSync(join(tmpdir(), 'cashe-console-tls-'));
  let cluster: RedisNodes;

  async function visit(pair?: TestPair): Promise<void> {
    const origin = `https://${cluster.nodes[0]?.restAddress}`;
    const clientCertificates = pair && [
      { origin, cert: Buffer.from(pair.cert), key: Buffer.from(pair.key) },
    ];
    // The browser does not know the test's CA.
    tab = await openTab(browser, origin, { ignoreHTTPSErrors: true, clientCertificates });
    await tab.open('commands');
  }

  async function run(line: string, output: string): Promise<void> {
    await tab.page.getByRole('combobox', { name: 'Command' }).fill(line);
    await tab.page.keyboard.press('Enter');
    await tab.sees(output, tab.page.getByRole('log'));
  }

  beforeAll(async () => {
    const files = new TestPairFiles(directory, 'n0', ca.cert, ca.node('n0'));
    const policy = consolePolicy(false);
    const bindings = [...policy.bindings, { principal: 'client/app', role: 'reader' }];
    cluster = await startRedisNodes(1, {
      rest: '127.0.0.1:0',
      tls: { cert: files.certFile, key: files.keyFile, ca: files.caFile, clientAuth: 'request' },
      access: { ...policy, bindings },
    });
  });
  afterEach(() => tab.close());
  afterAll(async () => {
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  it('signs in with a token', async () => {
    await visit();
    await tab.sees(DENIED);
    await signIn('admin-secret');
    await run('INCR visits', '(integer) 1');
    await tab.button('Sign out').click();
    await tab.sees(DENIED);
  });

  it('signs in with a client certificate, which a token overrides', async () => {
    await visit(ca.client('app'));
    await run('GET app:none', '(nil)');
    await run('INCR app:visits', 'client/app needs write');
    await tab.button('Sign in').click();
    await signIn('admin-secret');
    await tab.open('commands');
    await run('INCR app:visits', '(integer) 1');
  });
});

describe('without TLS', () => {
  let cluster: RedisNodes;
  const isBalanced = async (shardCount: number): Promise<boolean> => {
    const { moves, shards } = await (await tab.rest('GET', 'cluster/overview')).json();
    return moves.length === 0 && shards.length === shardCount + 1;
  };

  beforeAll(async () => {
    cluster = await startConsoleCluster(false);
    tab = await openTab(browser, `http://${cluster.nodes[0]?.restAddress}`);
    const keys = ['app:1', 'app:2', ...numbered(1_232, (at) => `secret:${at}`)];
    await tab.rest('POST', 'execute', { args: ['MSET', ...keys.flatMap((key) => [key, 1])] });
  });
  afterAll(() => cluster?.stop());

  it('shows a visitor without a token nothing of the cluster', async () => {
    await tab.open('overview');
    await tab.sees(DENIED);
    expect(await tab.page.content()).not.toMatch(/n0|Healthy/);
  });

  it('counts only the keys that the user may read', async () => {
    await signIn('reader-secret');
    for (const [hash, text] of [
      ['overview', /^3 nodes · 1 shard$/],
      ['usage', 'app:*'],
      ['live', 'app:1'],
      ['keys', /^2 keys$/],
    ] as const) {
      await tab.open(hash);
      await tab.sees(text);
      await tab.page.waitForResponse('**/cluster/overview*');
      expect(await tab.page.locator('main').textContent()).not.toMatch(/1,23\d|\b0 keys(?!\/)/);
    }
    await tab.open('keys?db=1');
    await tab.sees('Database 1 has no key that you may read.');
    await tab.rest('POST', 'execute', { args: ['SET', 'app:new', 1], database: 1 });
    await tab.page.getByRole('link', { name: 'app:' }).waitFor();
    await tab.button('Sign out').click();
    await signIn('admin-secret');
    await tab.page
      .getByRole('option', { name: 'db 0 · 1,234 keys' })
      .waitFor({ state: 'attached' });
    await tab.open('overview');
    await tab.sees('3 nodes · 1 shard · 1,235 keys');
  });

  it('says how a finished split is undone', async () => {
    await tab.button('Plan split of shard 0').click();
    await tab.sees('afterwards with cashe merge', tab.dialog());
    await tab.button('Cancel').click();
    expect((await tab.rest('POST', 'cluster/split', { group: 0, into: 2 })).ok).toBe(true);
    await waitUntil('the split', 120_000, () => isBalanced(2));
    await tab.sees('To undo a finished split, run cashe merge');
  });

  it('says that a drain removes the node of this page, and that it will be blocked', async () => {
    await waitUntil(
      'a merge',
      120_000,
      async () => (await tab.rest('POST', 'cluster/merge', {})).ok,
    );
    await waitUntil('the end of the merge', 120_000, () => isBalanced(1));
    await tab.button('Drain n0').click();
    await tab.sees('n0 serves this page', tab.dialog());
    await tab.dialog().getByText('will be blocked').first().waitFor({ state: 'detached' });
    await tab.button('Cancel').click();
    await tab.button('Drain n1').click();
    await cluster.nodes[2]?.stop();
    await tab.sees(
      'blocked until there is a majority without n1: no response from n2',
      tab.dialog(),
    );
    expect(await tab.dialog().textContent()).not.toContain('serves this page');
    await tab.expectAccessible();
  });

  it('names only the groups that it lists, after a merge has retired one', async () => {
    const expectOnlyListed = async (): Promise<void> => {
      const listed = await tab.region('Shards').locator('td:first-child').allTextContents();
      const named = (await tab.page.locator('main').innerText()).match(/(?<=shard )\d+/g);
      expect(listed.map((cell) => cell.split(' ')[0])).toEqual(expect.arrayContaining(named));
    };
    await tab.dialog().getByLabel('Type n1 to confirm').fill('n1');
    await tab.button('Drain and remove').click();
    await tab.button('Close').click();
    await tab.sees('a retired (empty) shard needs its replica on n1');
    await expectOnlyListed();
    await cluster.nodes[1]?.stop();
    await tab.sees('Node n0 is not ready');
    await expectOnlyListed();
  });
});

describe('on three nodes of their own', () => {
  let cluster: RedisNodes;

  beforeAll(async () => {
    cluster = await startConsoleCluster(false);
    tab = await openTab(browser, `http://${cluster.nodes[0]?.restAddress}`);
  });
  afterAll(() => cluster?.stop());

  it("shows a prefix's reader its largest keys, but no totals or tags of others", async () => {
    const args = ['MSET', ...numbered(600, (at) => [`secret:${at}`, 'x'.repeat(100 + at)]).flat()];
    await tab.rest('POST', 'execute', { args });
    const admin = await connect({
      endpoints: [cluster.nodes[0].clientAddress],
      token: 'admin-secret',
    });
    await admin.set('app:small', '1', { tags: ['app:tag', 'secret:tag'] });
    await admin.close();
    await tab.open('overview');
    await signIn('reader-secret');
    await tab.region('Shards').getByText('Slots').waitFor();
    expect(await tab.page.locator('main').innerText()).not.toMatch(/\bData\b|fullest node/i);
    const headers = { authorization: 'Bearer reader-secret' };
    const overview = await (await tab.rest('GET', 'cluster/overview', undefined, headers)).json();
    const parts = [...overview.shards, ...overview.nodes, ...overview.history];
    expect(parts.filter(({ bytes }) => bytes !== 0)).toEqual([]);
    await tab.open('live');
    // Until the scan has seen every key, a small one may be among the candidates by chance.
    await waitUntil('a whole scan', 60_000, async () => {
      const { samples } = await (await tab.rest('GET', 'cluster/overview?samples')).json();
      return samples.keys_examined === 601 || undefined;
    });
    await tab.page.reload();
    await tab.sees('app:small', tab.region('Largest keys'));
    await tab.open('commands');
    for (const [line, output] of [
      ['cashe.describe app:small', '"app:tag"'],
      ['INFO memory', 'maxmemory'],
    ]) {
      await tab.page.getByRole('combobox', { name: 'Command' }).fill(line);
      await tab.page.keyboard.press('Enter');
      await tab.sees(output, tab.page.getByRole('log'));
    }
    expect(await tab.page.getByRole('log').innerText()).not.toMatch(/secret:|used_memory/);
    await tab.button('Sign out').click();
  });

  it('says before and after a drain that the cluster survives no failure', async () => {
    await tab.open('overview');
    await signIn('admin-secret');
    await tab.sees('The cluster now survives 1 node failure (3 of 3 voters ready).');
    await tab.button('Drain n2').click();
    await tab.sees('Afterwards, the cluster survives no node failure (2 of 2', tab.dialog());
    await tab.expectAccessible();
    await tab.dialog().getByLabel('Type n2 to confirm').fill('n2');
    await tab.confirm('Drain and remove');
    await tab.sees('The cluster now survives no node failure (2 of 2 voters ready).');
    await tab.sees('No redundancy', tab.page.getByLabel('Cluster health'));
  });
});
