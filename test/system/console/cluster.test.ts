// The web console against a cluster of three nodes: its overview, strings, access and failures.
// The tests share the cluster and the page, and the last one takes the nodes away.
import { readFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, expect, it, jest } from '@jest/globals';
import {
  consolePolicy,
  eventually,
  startConsoleCluster,
} from '../../../packages/server/test/support/console-cluster.js';
import type { RedisNodes } from '../../../packages/server/test/support/redis-nodes.js';
import { type ConsoleTab, DESKTOP, markup, numbered, openConsole, PHONE } from './browser.js';

jest.setTimeout(180_000);

const markupKey = `app:${markup}`;

let cluster: RedisNodes;
let tab: ConsoleTab;

const keyPath = (key: string): string => `keys/${encodeURIComponent(key)}`;
const stored = async (key: string) => (await tab.rest('GET', keyPath(key))).text();
const execute = (...args: (string | number)[]) => tab.rest('POST', 'execute', { args });

beforeAll(async () => {
  cluster = await startConsoleCluster(true);
  tab = await openConsole(cluster.nodes[0]?.restAddress);
  const { rest } = tab;
  const tags = { 'cashe-tags': encodeURIComponent('<i>tag') };
  await Promise.all([
    rest('PUT', `${keyPath(markupKey)}?ttl=3600000`, `</pre><script>alert(2)</script>`, tags),
    rest('PUT', keyPath('app:json'), '{"id":12345678901234567890,"html":"<b>"}'),
    rest('PUT', keyPath('app:binary'), Buffer.from([0xff, 0x0d, 0x41])),
    rest('PUT', keyPath('secret:1'), 'x'.repeat(200_000)),
    execute('MSET', ...numbered(1_250, (at) => [`bulk:${10_000 + at}`, at]).flat()),
    execute('HSET', 'app:hash', markup, markup),
    execute('SADD', 'app:set', ...numbered(600, (at) => `m${at}`)),
  ]);
});

afterEach(() => expect(tab.incidents.splice(0)).toEqual([]));

afterAll(async () => {
  await tab?.close();
  await cluster?.stop();
});

it('leads from / to the nodes and charts, in light, dark and a narrow window', async () => {
  const { button, expectAccessible, open, page, region, sees } = tab;
  await page.goto(tab.origin);
  await sees('Healthy');
  await sees('3 nodes · 1 shard · 1,256 keys');
  expect(await region('Nodes').getByText('Follower').count()).toBe(2);
  expect(await page.locator('canvas').count()).toBe(5);
  await expectAccessible();
  const background = () => page.evaluate('getComputedStyle(document.body).backgroundColor');
  const light = await background();
  await page.emulateMedia({ colorScheme: 'dark' });
  expect(await background()).not.toBe(light);
  await page.setViewportSize(PHONE);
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
  await page.setViewportSize(DESKTOP);
  await button('Light theme').click();
  await button('Dark theme').waitFor();
  expect(await background()).toBe(light);
});

it('renders keys, values, tags and elements as text', async () => {
  const { button, open, openKey, page, region, rest, sees } = tab;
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
  await region('Changes').getByText(markup, { exact: true }).waitFor();
  await rest('DELETE', keyPath(`${markupKey}2`));
  await sees('2 changes');
  for (const list of ['Changes', 'Hottest keys', 'Largest keys']) await sees(markup, region(list));
  await tab.expectNoMarkup();
  await tab.expectAccessible();
});

it('pages through keys, and searches', async () => {
  const { button, open, page, sees } = tab;
  await open('keys?prefix=bulk:');
  await sees('1,250 keys · page 1 of 13');
  await sees('bulk:10099');
  await button('Next keys').click();
  await sees('bulk:10100');
  await button('Previous keys').click();
  await sees('bulk:10000');
  await page.getByLabel('Contains').fill('11249');
  await page.keyboard.press('Enter');
  await sees(/^1 key$/);
  await sees('bulk:11249');
});

it('edits and deletes only the revision that is shown', async () => {
  const { button, confirm, dialog, expectAccessible, openKey, page, region, rest, sees } = tab;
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
  await button('Delete anyway').waitFor();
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
  const { dialog, open, page, region, rest, sees } = tab;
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
  await sees('1,250 keys');
  await sees('secret:');
  await tabTo('bulk:');
  await page.keyboard.press('ArrowUp');
  await page.keyboard.press('Enter');
  await sees(/^4 keys$/);
  await tabTo('app:binary');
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
  const { button, confirm, open, sees } = tab;
  await open('keys?prefix=bulk:');
  await sees('bulk:10000');
  await button('Delete matching').click();
  await button('Delete 1,250 keys').waitFor();
  expect(await stored('bulk:10007')).toBe('7');
  await confirm('Delete 1,250 keys');
  await sees('No key that you may read matches.');
  expect(await stored('app:binary')).toBe('ok');
});

it("asks for a token, and applies the token's permissions", async () => {
  const { button, dialog, expectAccessible, open, openKey, page, region, rest, sees } = tab;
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
  await sees('anonymous callers may not see this cluster');
  await signIn('wrong');
  await page.getByRole('alert').waitFor();
  await expectAccessible();
  await signIn('reader-secret');
  await button('Sign out').waitFor();
  await page.getByRole('link', { name: 'Live' }).click();
  await sees('app:set', region('Largest keys'));
  expect(await page.content()).not.toContain('secret');
  await button('Watch').click();
  await sees('Watching');
  await execute('MSET', 'secret:2', 'x', 'app:seen', 'x');
  await sees('app:seen', region('Changes'));
  await sees(/ 1 change$/);
  await open('keys');
  await sees(/^app:$/);
  expect(await page.content()).not.toContain('secret');
  await open('keys?prefix=app:&key=secret:1');
  await sees(/token\/reader needs read/, region('Selected key'));
  await openKey('app:hash');
  await button(`Edit ${markup}`).click();
  await button('Save').click();
  await sees(/token\/reader needs write/, dialog());
  await page.keyboard.press('Escape');
  await button('Set TTL').click();
  await dialog().getByLabel('Expiry').selectOption('never');
  await button('Save').click();
  await sees(/token\/reader needs write/, dialog());
  await page.keyboard.press('Escape');
  await open('channels');
  await button('Subscribe').click();
  await sees(/token\/reader needs read/);
  await open('overview');
  await button('Cordon n1').click();
  await button('Cordon').click();
  await sees('token/reader needs admin', dialog());
  await page.keyboard.press('Escape');
  await button('Sign out').click();
  await page.getByLabel('Access token').waitFor();
  // A token that is no longer valid leads back to the form.
  await page.evaluate("sessionStorage.setItem('cashe.token', 'revoked')");
  await page.reload();
  await signIn('admin-secret');
  await sees('Healthy');
});

it('downloads a backup, cordons a node and transfers leadership', async () => {
  const { button, confirm, dialog, page, sees } = tab;
  await button('Download backup').click();
  const [download] = await Promise.all([page.waitForEvent('download'), confirm('Download')]);
  expect(readFileSync(await download.path(), 'latin1')).toMatch(/^cashe backup 2\n.*secret:1/s);
  await button('Cordon n1').click();
  await confirm('Cordon');
  await sees(/^n[02] leads$/);
  await button('Uncordon n1').click();
  await confirm('Uncordon');
  await button('Transfer leadership of shard 0').click();
  await dialog().getByLabel('New leader').selectOption('n1');
  await confirm('Transfer');
  await sees('n1 leads');
});

it('shows the plan of a split, with learned patterns as text', async () => {
  const { button, dialog, expectAccessible, open, rest, sees } = tab;
  await eventually(async () => {
    await Promise.all(numbered(50, () => execute('RPOPLPUSH', '<b>todo', 'doing')));
    expect(await (await rest('POST', 'cluster/split/plan', { group: 0 })).text()).toContain('todo');
  });
  await open('overview');
  await button('Plan split of shard 0').click();
  await sees('<b>todo', dialog());
  await sees(/have been observed for .* None would fail/, dialog());
  await expectAccessible();
  await button('Cancel').click();
});

it('keeps watching when the leader stops, drains it, and explains a lost majority', async () => {
  const { button, confirm, dialog, expectAccessible, open, region, rest, sees } = tab;
  await open('live');
  await button('Watch').click();
  await sees('Watching');
  await cluster.nodes[1]?.stop();
  await sees('Some changes may be missing', region('Changes'));
  // A write that comes before the view has reached the new leader is part of the gap.
  await eventually(async () => {
    await rest('PUT', keyPath('app:after'), 'failover');
    await region('Changes').getByText('failover').first().waitFor({ timeout: 3_000 });
  });
  await sees('Node n1 does not respond.');

  await open('overview');
  await button('Drain n1').click();
  expect(await button('Drain and remove').getAttribute('aria-disabled')).toBe('true');
  await dialog().getByLabel('Type n1 to confirm').fill('n1');
  await confirm('Drain and remove');
  await sees('2 nodes');
  await sees('No redundancy');

  await cluster.nodes[2]?.stop();
  await sees('Keys are unavailable: no majority without n2.');
  await sees('Unreachable', region('Nodes'));
  await expectAccessible();
  await cluster.nodes[0]?.stop();
  await sees('Disconnected');
  await sees('The data shown is from');
});
