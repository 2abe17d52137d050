// The web console in Chromium, against a real cluster. Needs `chromium` on the PATH. The tests
// share the cluster and the page, and the last one takes the nodes away.
import { existsSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, jest } from '@jest/globals';
import { source as axeSource } from 'axe-core';
import { type Browser, chromium, type Page } from 'playwright-core';
import {
  consolePolicy,
  startConsoleCluster,
} from '../../packages/server/test/support/console-cluster.js';
import type { RedisNodes } from '../../packages/server/test/support/redis-nodes.js';

jest.setTimeout(180_000);

const offlineFlags = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];
const markup = '<img src=x onerror=alert(1)><b>bold';
const markupKey = `app:${markup}`;

let cluster: RedisNodes;
let browser: Browser;
let page: Page;
let origin = '';
/** Script errors, policy violations, alerts and requests to other servers. */
const incidents: string[] = [];

function rest(method: string, path: string, body?: object | string | Buffer, headers = {}) {
  const isRaw = typeof body !== 'object' || Buffer.isBuffer(body);
  return fetch(`${origin}/v1/${path}`, {
    method,
    headers: {
      authorization: 'Bearer admin-secret',
      ...(!isRaw && { 'content-type': 'application/json' }),
      ...headers,
    },
    body: isRaw ? body : JSON.stringify(body),
  });
}
const keyPath = (key: string): string => `keys/${encodeURIComponent(key)}`;
const stored = async (key: string) => (await rest('GET', keyPath(key))).text();
const execute = (...args: (string | number)[]) => rest('POST', 'execute', { args });
const numbered = <T>(count: number, item: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => item(at));

const open = (hash: string) => page.goto(`${origin}/console/#/${hash}`);
const button = (name: string) => page.getByRole('button', { name, exact: true });
const region = (name: string) => page.getByRole('region', { name, exact: true });
const dialog = () => page.getByRole('dialog');
const sees = (text: string | RegExp, within = page.locator('body')) =>
  within.getByText(text).first().waitFor();

async function openKey(key: string): Promise<void> {
  await open(`keys?${new URLSearchParams({ prefix: 'app:', key })}`);
  await page.getByRole('heading', { name: key, exact: true }).waitFor();
  await sees('Revision', region('Selected key'));
}

async function confirm(name: string): Promise<void> {
  await dialog().getByRole('button', { name, exact: true }).click();
  await dialog().waitFor({ state: 'detached' });
}

async function expectAccessible(): Promise<void> {
  const violations = await page.evaluate(`
    if (window.axe === undefined) { ${axeSource} }
    axe.run({ preload: false, resultTypes: ['violations'] }).then(({ violations }) =>
      violations.map(({ id, nodes }) => id + ': ' + nodes[0].html + nodes[0].failureSummary))`);
  expect(violations).toEqual([]);
}

beforeAll(async () => {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  const executablePath = folders.map((folder) => join(folder, 'chromium')).find(existsSync);
  if (executablePath === undefined) throw new Error('chromium is not on the PATH');
  browser = await chromium.launch({ executablePath, args: offlineFlags });
  cluster = await startConsoleCluster(true);
  origin = `http://${cluster.nodes[0]?.restAddress}`;
  page = await browser.newPage({ viewport: { width: 1280, height: 900 }, locale: 'en-US' });
  page.setDefaultTimeout(60_000);
  page.on('pageerror', (error) => incidents.push(String(error)));
  page.on('dialog', (alert) => incidents.push(alert.message()));
  page.on('console', (message) => {
    if (!message.text().startsWith('Failed to load resource')) incidents.push(message.text());
  });
  page.on('request', (request) => {
    if (new URL(request.url()).origin !== origin) incidents.push(request.url());
  });
  const tags = { 'cashe-tags': encodeURIComponent('<i>tag') };
  await Promise.all([
    rest('PUT', `${keyPath(markupKey)}?ttl=3600000`, `</pre><script>alert(2)</script>`, tags),
    rest('PUT', keyPath('app:json'), '{"id":12345678901234567890,"html":"<b>"}'),
    rest('PUT', keyPath('app:binary'), Buffer.from([0xff, 0x0d, 0x41])),
    rest('PUT', keyPath('secret:1'), 'x'.repeat(200_000)),
    execute('MSET', ...numbered(1_250, (at) => [`bulk:${10_000 + at}`, at]).flat()),
    execute('HSET', 'app:hash', markup, markup),
    execute('SADD', 'app:set', ...numbered(600, (at) => `m${at}`)),
    execute('RPUSH', 'app:list', ...numbered(60, (at) => `item${at}`)),
    execute('ZADD', 'app:zset', ...numbered(60, (at) => [at + 0.5, `player${at}`]).flat()),
    rest('POST', 'execute', {
      transaction: numbered(51, (at) => ['XADD', 'app:stream', `${at + 1}-0`, 'n', at]),
    }),
  ]);
});

afterEach(() => expect(incidents.splice(0)).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

it('shows the nodes and charts, in light, dark and a narrow window', async () => {
  await open('overview');
  await sees('Healthy');
  await sees('3 nodes · 1 shard · 1,259 keys');
  expect(await region('Nodes').getByText('Follower').count()).toBe(2);
  expect(await page.locator('canvas').count()).toBe(5);
  await expectAccessible();
  const background = () => page.evaluate('getComputedStyle(document.body).backgroundColor');
  const light = await background();
  await page.emulateMedia({ colorScheme: 'dark' });
  expect(await background()).not.toBe(light);
  await page.setViewportSize({ width: 360, height: 700 });
  for (const [hash, text] of [
    ['live', 'keys examined'],
    ['keys?prefix=app:&key=app:json', '12345678901234567890'],
    ['overview', 'Follower'],
  ]) {
    await open(hash!);
    await sees(text!);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360);
    await expectAccessible();
  }
  await page.setViewportSize({ width: 1280, height: 900 });
  await button('Light theme').click();
  await button('Dark theme').waitFor();
  expect(await background()).toBe(light);
});

it('renders keys, values, tags and elements as text', async () => {
  await openKey(markupKey);
  expect(await region('Value').textContent()).toBe('</pre><script>alert(2)</script>');
  await sees('<i>tag');
  await sees(/^(59m \d+s|5\dm \d+s|1h 0m)$/, region('Selected key'));
  await button('Hex').click();
  await sees('3c 2f 70 72 65');
  await openKey('app:hash');
  await sees(markup, region('Elements'));
  await open('live');
  await page.getByLabel('Prefix').fill('app:');
  await button('Watch').click();
  await sees('Watching');
  await rest('PUT', keyPath(`${markupKey}2`), markup);
  await rest('DELETE', keyPath(`${markupKey}2`));
  await sees('2 changes');
  for (const list of ['Changes', 'Hottest keys', 'Largest keys']) await sees(markup, region(list));
  expect(await page.locator('main :is(img, b, i, script)').count()).toBe(0);
  await expectAccessible();
});

it('pages through keys and collections, and searches', async () => {
  await open('keys?prefix=bulk:');
  await sees('bulk:10099');
  await button('Next keys').click();
  await sees('bulk:10100');
  await button('Previous keys').click();
  await sees('bulk:10000');
  await page.getByLabel('Contains').fill('11249');
  await page.keyboard.press('Enter');
  await sees('1,250 keys searched');
  expect(await page.getByRole('listitem').allTextContents()).toEqual(['stringbulk:11249']);
  for (const [key, total, onSecondPage] of [
    ['app:list', 60, 'item59'],
    ['app:zset', 60, '59.5'],
    ['app:stream', 51, '51-0'],
    ['app:set', 600, /^m\d+$/],
  ] as const) {
    await openKey(key);
    await sees(`Page 1 · ${total} elements`);
    await button('Next elements').click();
    await sees(`Page 2 · ${total} elements`);
    await sees(onSecondPage, region('Elements'));
  }
  await expectAccessible();
});

it('edits and deletes only the revision that is shown', async () => {
  await openKey('app:json');
  await rest('PUT', keyPath('app:json'), 'changed meanwhile');
  await button('Edit').click();
  await dialog().getByLabel('Value').fill('mine');
  await button('Save').click();
  await sees('Nothing was changed', dialog());
  await expectAccessible();
  await page.keyboard.press('Escape');
  await button('Delete').click();
  await dialog().getByRole('button', { name: 'Delete' }).click();
  await sees('Nothing was changed', dialog());
  await button('Cancel').click();
  expect(await stored('app:json')).toBe('changed meanwhile');
  await button('Reload').click();
  await sees('changed meanwhile');
  await button('Delete').click();
  await confirm('Delete');
  expect((await rest('GET', keyPath('app:json'))).status).toBe(404);

  await openKey('app:binary');
  await button('Edit').click();
  expect(await dialog().getByLabel('Value in hex').inputValue()).toBe('ff 0d 41');
  await dialog().getByLabel('Value in hex').fill('6f 6b');
  await confirm('Save');
  expect(await stored('app:binary')).toBe('ok');

  await button('New key').click();
  await dialog().getByLabel('Key').fill('app:binary');
  await button('Save').click();
  await sees('already exists', dialog());
  await dialog().getByLabel('Key').fill('..');
  await dialog().getByLabel('Value').fill('two dots');
  await confirm('Save');
  await sees('two dots', region('Value'));
});

it('works with the keyboard alone, and an edit keeps the TTL and tags', async () => {
  const tabTo = async (text: string): Promise<void> => {
    for (let presses = 0; presses < 60; presses++) {
      await page.keyboard.press('Tab');
      if ((await page.evaluate('document.activeElement.textContent')) === text) return;
    }
    throw new Error(`Tab does not reach ${text}`);
  };
  await open('overview');
  await page.reload();
  await sees('Healthy');
  await tabTo('Keys');
  await page.keyboard.press('Enter');
  await sees('bulk:');
  await tabTo('string..');
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('Enter');
  await sees(markupKey);
  await tabTo('stringapp:binary');
  await page.keyboard.press('ArrowUp');
  await page.keyboard.press('Enter');
  await sees('<i>tag');
  await tabTo('Edit');
  await page.keyboard.press('Enter');
  await dialog().waitFor();
  await page.keyboard.press('Control+A');
  await page.keyboard.type('typed');
  await tabTo('Save');
  await page.keyboard.press('Enter');
  await sees('typed', region('Value'));
  expect(await page.evaluate('document.activeElement.textContent')).toBe('Edit');
  const described = await rest('GET', `describe?${new URLSearchParams({ key: markupKey })}`);
  expect(await described.json()).toMatchObject({ tags: ['<i>tag'], ttl_ms: expect.any(Number) });
});

it('counts the keys of a prefix before it deletes them', async () => {
  await open('keys?prefix=bulk:');
  await sees('bulk:10000');
  await button('Delete prefix').click();
  await button('Delete 1,250 keys').waitFor();
  expect(await stored('bulk:10007')).toBe('7');
  await confirm('Delete 1,250 keys');
  await sees('No keys found.');
  expect(await stored('app:binary')).toBe('ok');
});

it("asks for a token, and applies the token's permissions", async () => {
  const signIn = async (token: string): Promise<void> => {
    await page.getByLabel('Access token').fill(token);
    await page.keyboard.press('Enter');
  };
  await open('live');
  await sees('secret:1');
  const { revision } = await (await rest('GET', 'cluster/access')).json();
  await rest('PUT', 'cluster/access', {
    policy: consolePolicy(false),
    expected_revision: revision,
  });
  await sees('No key that you may read was found.');
  await open('keys');
  await page.getByRole('link', { name: 'Sign in' }).click();
  await signIn('wrong');
  await page.getByRole('alert').waitFor();
  await expectAccessible();
  await signIn('reader-secret');
  await button('Sign out').waitFor();
  await page.getByRole('link', { name: 'Live' }).click();
  await sees('app:set', region('Largest keys'));
  expect(await page.content()).not.toContain('secret');
  await open('keys?prefix=app:&key=secret:1');
  await sees(/token\/reader needs read/, region('Selected key'));
  await open('overview');
  await button('Cordon n1').click();
  await button('Cordon').click();
  await sees('token/reader needs admin', dialog());
  await page.keyboard.press('Escape');
  await button('Sign out').click();
  await button('Sign in').waitFor();
  // A token that is no longer valid leads back to the form.
  await page.evaluate("sessionStorage.setItem('cashe.token', 'revoked')");
  await page.reload();
  await signIn('admin-secret');
  await sees('Healthy');
});

it('downloads a backup, cordons a node and transfers leadership', async () => {
  await button('Download backup').click();
  const [download] = await Promise.all([page.waitForEvent('download'), confirm('Download')]);
  expect(readFileSync(await download.path(), 'latin1')).toMatch(/^cashe backup 2\n.*secret:1/s);
  await button('Cordon n1').click();
  await confirm('Cordon');
  await sees(/^n[02] leads$/);
  await button('Uncordon n1').click();
  await confirm('Uncordon');
  await button('Transfer leadership of group 0').click();
  await dialog().getByLabel('New leader').selectOption('n1');
  await confirm('Transfer');
  await sees('n1 leads');
});

it('keeps watching when the leader stops, drains it, and explains a lost majority', async () => {
  await open('live');
  await button('Watch').click();
  await sees('Watching');
  await cluster.nodes[1]?.stop();
  await rest('PUT', keyPath('app:after'), 'failover');
  await sees('failover', region('Changes'));
  await sees('Node n1 does not respond.');

  await open('overview');
  await button('Drain n1').click();
  expect(await button('Drain and remove').getAttribute('aria-disabled')).toBe('true');
  await dialog().getByLabel('Type n1 to confirm').fill('n1');
  await confirm('Drain and remove');
  await sees('2 nodes');
  await sees('Healthy');

  await cluster.nodes[2]?.stop();
  await sees('Keys are unavailable: no majority without n2.');
  await sees('Unreachable', region('Nodes'));
  await expectAccessible();
  await cluster.nodes[0]?.stop();
  await sees('Disconnected');
  await sees('The data shown is from');
});
