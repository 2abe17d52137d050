// The web console's tools for data, against a node with three shards. The tests share the node and
// the page. They check what is stored through the Redis port, where a character is a byte.
import { readFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, expect, it, jest } from '@jest/globals';
import { eventually } from '../../../packages/server/test/support/console-cluster.js';
import {
  type RedisNodes,
  type RespClient,
  startRedisNodes,
} from '../../../packages/server/test/support/redis-nodes.js';
import { type ConsoleTab, DESKTOP, markup, numbered, openConsole, PHONE } from './browser.js';

jest.setTimeout(180_000);

const BINARY_KEY = 'app:\xff\x00\xe2\x80\xae\\x41';
const BINARY_NAME = String.raw`app:\xff\x00\u202e\x5cx41`;
/** The two bytes of the é are in different parts of the view. */
const LARGE = `${'a'.repeat(65_535)}é${'b'.repeat(2 * 1024 * 1024)}the end`;

let cluster: RedisNodes;
let tab: ConsoleTab;
let redis: RespClient;

async function inDatabase(db: number, ...command: (string | number)[]) {
  return (await redis.pipeline(['SELECT', db], command, ['SELECT', 0]))[1];
}

/** Waits until the rows of a table have these texts, with a space between cells. */
function expectRows(label: string, rows: (string | RegExp)[]): Promise<void> {
  const table = tab.page.locator(`[aria-label="${label}"] tbody tr`);
  const expected = rows.map((row) => (typeof row === 'string' ? row : expect.stringMatching(row)));
  return eventually(async () => {
    const texts = (await table.allInnerTexts()).map((text) => text.replace(/\s+/g, ' '));
    expect(texts.map((text) => text.replace(/( Edit)? Remove ?$/, '').trim())).toEqual(expected);
  });
}

async function fill(fields: Record<string, string>): Promise<void> {
  for (const [label, text] of Object.entries(fields)) {
    await tab.dialog().getByRole('textbox', { name: label, exact: true }).fill(text);
  }
}

/** With `total`, waits until the rows have moved to their new places. */
async function change(button: string, fields: Record<string, string>, total?: number) {
  await tab.button(button).click();
  await fill(fields);
  await tab.confirm(button.startsWith('Remove') ? 'Remove' : 'Save');
  if (total !== undefined) await tab.sees(`Page 1 · ${total} elements`);
}

async function create(key: string, type: string, fields: Record<string, string>): Promise<void> {
  await tab.button('New key').click();
  await tab.dialog().getByLabel('Type').selectOption(type);
  await fill({ Key: key, ...fields });
  await tab.confirm('Save');
  await tab.page.getByRole('heading', { name: key, exact: true }).waitFor();
}

async function enter(label: string, text: string): Promise<void> {
  await tab.page.getByLabel(label, { exact: true }).fill(text);
  await tab.page.keyboard.press('Enter');
}

beforeAll(async () => {
  cluster = await startRedisNodes(1, { rest: '127.0.0.1:0' }, { cluster: { groups: 3 } });
  tab = await openConsole(cluster.nodes[0]?.restAddress);
  redis = cluster.connect();
  await redis.pipeline(
    ['MSET', 'user:1', 'Ann', 'user:2:cart', 'xy', 'users', '2', '/page?id=1', 'p', '', 'nameless'],
    ['SET', BINARY_KEY, '\xfe\r\n', 'EX', 7_200],
    ['HSET', 'user:3', 'name', 'Bo'],
    ['RPUSH', 'app:list', ...numbered(3_000, (at) => `item${at}`)],
    ['ZADD', 'app:zset', ...numbered(3_000, (at) => [at + 0.5, `player${at}`]).flat()],
    ['HSET', 'app:hash', ...numbered(12_000, (at) => [`f${at}`, at]).flat()],
    ['SADD', 'app:set', ...numbered(70, (at) => `m${at}`)],
    ...numbered(51, (at) => ['XADD', 'app:stream', `${at + 1}-0`, 'n', at]),
  );
  await redis.call('SET', 'app:large', Buffer.from(LARGE).toString('latin1'));
  await inDatabase(3, 'SET', 'user:9', 'three');
  await inDatabase(4, 'MSET', ...numbered(22_000, (at) => [`k${at}`, at]).flat());
});

afterEach(() => expect(tab.incidents.splice(0)).toEqual([]));

afterAll(async () => {
  await tab?.close();
  await cluster?.stop();
});

it('lists keys by pattern, prefix, type and database, with their TTLs and sizes', async () => {
  const { button, open, page, sees } = tab;
  await open('overview');
  await sees('3 shards');
  await open('keys');
  await expectRows('Keys', [
    'folder app: 7 keys',
    'folder user: 3 keys',
    'string (empty) 8 B',
    'string /page?id=1 1 B',
    'string users 1 B',
  ]);
  await page.getByRole('link', { name: '(empty)' }).click();
  await sees('nameless');
  await enter('Prefix or pattern', 'user:*');
  await expectRows('Keys', ['string user:1 3 B', 'string user:2:cart 2 B', /^hash user:3 \d+ B/]);
  await tab.expectAccessible();
  await page.getByLabel('Type').selectOption('hash');
  await expectRows('Keys', [/^hash user:3/]);
  await page.getByLabel('Type').selectOption('');
  await sees('user:1');
  await page.getByLabel('Database').selectOption({ label: 'db 3 · 1 key' });
  await expectRows('Keys', ['string user:9 5 B']);
  await open('keys?prefix=/page%3Fid');
  await expectRows('Keys', ['string /page?id=1 1 B']);
  await enter('Prefix or pattern', String.raw`app:\xff`);
  await expectRows('Keys', [/^string app:\\xff\\x00\\u202e\\x5cx41 (1h 5\dm|2h 0m) 3 B$/]);
  await open('keys?db=4');
  await button('Scan more').click();
  await sees('22,000 keys · page 1 of 220');
  await enter('Prefix or pattern', 'k2*999');
  await expectRows('Keys', ['string k20999 5 B', 'string k21999 5 B', 'string k2999 4 B']);
  await button('Delete matching').click();
  await tab.confirm('Delete 3 keys');
  expect(await inDatabase(4, 'DBSIZE')).toBe(21_997);
  await open('keys?db=5');
  await sees('Database 5 is empty.');
});

it('edits a binary key without loss, and the TTL of any key', async () => {
  const { button, confirm, dialog, openKey, region, sees } = tab;
  await openKey(BINARY_NAME);
  await sees('fe 0d 0a', region('Value'));
  await change('Edit', { 'Value in hex': 'fe 0d 00' });
  expect(await redis.call('GET', BINARY_KEY)).toBe('\xfe\r\x00');
  await openKey('app:set');
  await button('Set TTL').click();
  await dialog().getByLabel('Unit').selectOption('days');
  await dialog().getByRole('spinbutton').fill('1.5');
  await confirm('Save');
  await sees(/^1d 1[12]h$/, region('Selected key'));
  await button('Set TTL').click();
  await dialog().getByLabel('Expiry').selectOption('never');
  await confirm('Save');
  expect(await redis.call('TTL', 'app:set')).toBe(-1);
});

it("shows and sets a field's TTL, and keeps it through edits", async () => {
  const { button, confirm, dialog, open } = tab;
  await open('keys?db=9');
  await create('devices', 'hash', { Field: 'phone', Value: 'on' });
  await button('Edit phone').click();
  await dialog().getByLabel('Expiry').selectOption('after');
  await dialog().getByLabel('Unit').selectOption('days');
  await dialog().getByRole('spinbutton').fill('1.5');
  await confirm('Save');
  await expectRows('Elements', [/^phone on 1d 1[12]h$/]);
  await change('Edit phone', { Value: 'off' });
  await expectRows('Elements', [/^phone off 1d 1[12]h$/]);
  await change('Edit phone', { Field: 'tv' });
  await expectRows('Elements', [/^tv off 1d 1[12]h$/]);
  await button('Edit tv').click();
  await dialog().getByLabel('Expiry').selectOption('never');
  await confirm('Save');
  await expectRows('Elements', ['tv off']);
  await inDatabase(9, 'DEL', 'devices');
});

it('creates and edits hashes and lists, unless the element has changed', async () => {
  const { button, dialog, open, page, sees } = tab;
  await open('keys?db=7');
  await create(String.raw`h\xff`, 'hash', { Field: markup, Value: 'é' });
  await change('Add', { Field: String.raw`\x00`, Value: 'zero' }, 2);
  await inDatabase(7, 'HSET', 'h\xff', 'other', 'meanwhile');
  await change(`Edit ${markup}`, { Field: 'renamed' }, 3);
  await button(String.raw`Edit \x00`).click();
  await fill({ Field: 'other' });
  await button('Save').click();
  await sees('this field exists', dialog());
  await page.keyboard.press('Escape');
  await change(String.raw`Remove \x00`, {});
  expect(await inDatabase(7, 'HMGET', 'h\xff', 'renamed', 'other', markup, '\0')).toEqual([
    '\xc3\xa9',
    'meanwhile',
    null,
    null,
  ]);

  await create('l', 'list', { Value: 'same' });
  await change('Add', { Value: 'b' });
  await change('Add', { Value: 'same' }, 3);
  await change('Remove 2', {}, 2);
  await change('Edit 1', { Value: 'B' });
  await expectRows('Elements', ['0 same', '1 B']);
  await inDatabase(7, 'LPUSH', 'l', 'first');
  await button('Remove 1').click();
  await button('Remove').click();
  await sees('Nothing was changed', dialog());
  await page.keyboard.press('Escape');
  expect(await inDatabase(7, 'LRANGE', 'l', 0, -1)).toEqual(['first', 'same', 'B']);
});

it('creates and edits sets, sorted sets and streams', async () => {
  const { button, confirm, open } = tab;
  await open('keys?db=8');
  await create('s', 'set', { Member: 'a' });
  await inDatabase(8, 'EXPIRE', 's', 9_000);
  await change('Edit a', { Member: markup });
  await expectRows('Elements', [markup]);
  await tab.expectNoMarkup();
  expect(await inDatabase(8, 'TTL', 's')).toBeGreaterThan(0);

  await create('z', 'zset', { Member: 'a', Score: '0' });
  await change('Add', { Member: 'b', Score: '-inf' }, 2);
  await change('Edit a', { Score: '2.5' });
  await expectRows('Elements', ['b -inf', 'a 2.5']);
  await change('Remove b', {});
  expect(await inDatabase(8, 'ZRANGE', 'z', 0, -1, 'WITHSCORES')).toEqual(['a', '2.5']);

  await create('x', 'stream', { 'Id (* takes the next one)': '1-1', 'Field 1': 'f' });
  await button('Add').click();
  await button('Add a field').click();
  await fill({ 'Field 1': 'a', 'Value 1': '1', 'Field 2': 'b', 'Value 2': '2' });
  await tab.expectAccessible();
  await confirm('Save');
  await tab.sees('Page 1 · 2 elements');
  await change('Remove 1-1', {});
  const entries = await inDatabase(8, 'XRANGE', 'x', '-', '+');
  expect(entries).toEqual([[expect.any(String), ['a', '1', 'b', '2']]]);
});

it("shows a stream's consumer groups, and acknowledges and claims their entries", async () => {
  const { button, confirm, dialog, openKey, sees } = tab;
  const ids = numbered(60, (at) => `${at + 1}-0`);
  const due = 365 * 24 * 3600_000 - 7_000_000;
  await redis.pipeline(
    ['SELECT', 11],
    ...ids.map((id) => ['XADD', 'jobs', id, 'n', id]),
    ['XGROUP', 'CREATE', 'jobs', 'audit', '$'],
    ['XGROUP', 'CREATE', 'jobs', 'mail', 0],
    ['XREADGROUP', 'GROUP', 'mail', 'ann', 'COUNT', 50, 'STREAMS', 'jobs', '>'],
    ['XREADGROUP', 'GROUP', 'mail', markup, 'COUNT', 3, 'STREAMS', 'jobs', '>'],
    ['XCLAIM', 'jobs', 'mail', 'cashe:delayed', 0, '53-0', 'IDLE', due],
    ['SELECT', 0],
  );
  await openKey('jobs', 11);
  await expectRows('Consumer groups', ['audit 0 0 0 60-0', 'mail 7 53 3 53-0']);
  await sees('No pending entries.');
  await button('mail').click();
  await expectRows('Consumers', [/^ann 50 /, /bold 2 /, /^cashe:delayed 1 /]);
  await button('Next pending entries').click();
  const delayed = /^53-0 cashe:delayed due in 1h \d+m 2 /;
  await expectRows('Pending entries', [/^51-0 .*bold .* 1 /, /^52-0 /, delayed]);
  await tab.expectNoMarkup();
  await tab.expectAccessible();

  await button('Acknowledge 51-0').click();
  await confirm('Acknowledge');
  await expectRows('Pending entries', [/^52-0 /, delayed]);
  await button('Claim 52-0').click();
  await fill({ 'New consumer': String.raw`bob\xff` });
  await confirm('Claim');
  await expectRows('Pending entries', [/^52-0 bob\\xff /, delayed]);
  const pending = await inDatabase(11, 'XPENDING', 'jobs', 'mail', '51-0', '52-0', 9);
  expect(pending).toEqual([['52-0', 'bob\xff', expect.any(Number), 1]]);

  await inDatabase(11, 'XACK', 'jobs', 'mail', '52-0');
  await button('Acknowledge 52-0').click();
  await dialog().getByRole('button', { name: 'Acknowledge' }).click();
  await sees('The entry is no longer pending.', dialog());
  await confirm('Cancel');
  await inDatabase(11, 'DEL', 'jobs');
});

it('pages through and searches large collections', async () => {
  const { button, openKey, region, sees } = tab;
  for (const [key, total, onSecondPage] of [
    ['app:stream', '51', '51-0'],
    ['app:zset', '3,000', '99.5'],
    ['app:list', '3,000', 'item99'],
  ] as const) {
    await openKey(key);
    await sees(`Page 1 · ${total} elements`);
    await button('Next elements').click();
    await sees(`Page 2 · ${total} elements`);
    await sees(onSecondPage, region('Elements'));
  }
  await enter('From index', '-2');
  await expectRows('Elements', ['2998 item2998', '2999 item2999']);
  await enter('From index', '1');
  await button('Reverse').click();
  await expectRows('Elements', ['1 item1', '0 item0']);
  await openKey('app:hash');
  await enter('Field prefix or pattern', '*11999');
  await expectRows('Elements', ['f11999 11999']);
  await tab.expectAccessible();
  await openKey('app:set');
  const members = () => region('Elements').locator('bdi').allTextContents();
  await sees('Page 1 · 70 elements');
  const first = await members();
  await button('Next elements').click();
  await sees('Page 2 · 70 elements');
  expect([...first, ...(await members())].sort()).toEqual(numbered(70, (at) => `m${at}`).sort());
});

it('shows a large value in parts, and downloads it', async () => {
  const { button, openKey, page, region, sees } = tab;
  await openKey('app:large');
  await sees('65,537 bytes from offset 0');
  expect(await region('Value').textContent()).toMatch(/^a+é$/);
  await enter('Part, of 34', '34');
  await sees('the end', region('Value'));
  const [download] = await Promise.all([page.waitForEvent('download'), button('Download').click()]);
  expect(readFileSync(await download.path(), 'utf8') === LARGE).toBe(true);
  await redis.call('APPEND', 'app:large', '!');
  await button('Previous part').click();
  await sees('The key has changed');
});

it('shows every kind of write live, also while a Redis client tracks keys', async () => {
  const { button, open, sees } = tab;
  const tracker = cluster.connect();
  await tracker.pipeline(['HELLO', 3], ['CLIENT', 'TRACKING', 'ON', 'BCAST', 'PREFIX', '{t}h']);
  await open('live');
  await button('Watch').click();
  await sees('Watching');
  // One hash tag keeps the changes in one shard, and so in order.
  await inDatabase(9, 'SET', '{t}\xff', 'latest');
  await redis.pipeline(['HSET', '{t}h', 'f', 'v'], ['PEXPIRE', '{t}h', 1]);
  const written = [
    /^\S+ expire db 0 \{t\}h$/,
    /^\S+ TTL db 0 \{t\}h$/,
    /^\S+ write db 0 \{t\}h$/,
    /^\S+ write db 9 \{t\}\\xff latest$/,
  ];
  await expectRows('Changes', written);
  expect(await tracker.read()).toEqual(['invalidate', ['{t}h']]);
  await inDatabase(9, 'FLUSHDB');
  await sees(
    'All keys',
    tab
      .region('Changes')
      .getByRole('row', { name: /flush db 9/ })
      .first(),
  );
  await button('Stop').click();
  await enter('Prefix or pattern', 'burst*');
  await sees('Watching · 0 changes');
  await inDatabase(9, 'MSET', 'other', 1, ...numbered(1_000, (at) => [`burst${at}`, at]).flat());
  await sees('1,000 changes, of which the latest 200 are shown');
  tracker.close();
});

it('runs commands, with completion, quoting, history and transactions', async () => {
  const { confirm, open, page, sees } = tab;
  const input = page.getByRole('combobox', { name: 'Command' });
  const run = async (line: string, output: string): Promise<void> => {
    await input.fill(line);
    await page.keyboard.press('Enter');
    const last = page.getByRole('log').locator('> div').last();
    await eventually(async () => {
      expect(await last.locator('bdi, .reply').allTextContents()).toEqual([line, output]);
    });
  };
  await open('commands');
  await input.fill('hget');
  await page.getByRole('option', { name: 'HGETALL key' }).waitFor();
  await page.keyboard.press('ArrowUp');
  await tab.expectAccessible();
  await page.keyboard.press('Tab');
  expect(await input.inputValue()).toBe('HGETEX ');
  await sees('Returns the values of fields of a hash, and sets or removes their TTL.');
  await run('select 10', 'OK');
  await run(String.raw`set "a b" "\xff\n${markup}"`, 'OK');
  expect(await inDatabase(10, 'GET', 'a b')).toBe(`\xff\n${markup}`);
  await run("get 'a b'", String.raw`"\xff\n${markup}"`);
  await tab.expectNoMarkup();
  await run(
    'lpop "a b"',
    '(error) WRONGTYPE Operation against a key holding the wrong kind of value',
  );
  await run('get "a', '(error) A quote is not closed, or no space follows it.');
  await run('role', '(error) ROLE needs the Redis port. HELP lists what runs here.');
  await run('info Cluster', '# Cluster\ncluster_enabled:0');
  await run('multi', 'OK');
  await run('hset h f é', 'QUEUED');
  await run('hgetall h', 'QUEUED');
  await run('exec', '1) (integer) 1\n2) 1# "f" => "é"');
  await page.keyboard.press('ArrowUp');
  await page.keyboard.press('ArrowUp');
  expect(await input.inputValue()).toBe('hgetall h');
  await run('blpop none 0', '…');
  await tab.button('Cancel').click();
  await sees('Cancelled.');
  await input.fill('flushdb sync');
  await page.keyboard.press('Enter');
  await sees('every key of db 10');
  expect(await inDatabase(10, 'DBSIZE')).toBe(2);
  await confirm('Delete all keys');
  await eventually(async () => expect(await inDatabase(10, 'DBSIZE')).toBe(0));
});

it('lists channels, subscribes and publishes', async () => {
  const { button, open, page, region, sees } = tab;
  const subscriber = cluster.connect();
  await subscriber.call('SUBSCRIBE', `${markup}\xff`);
  await open('channels');
  await button(String.raw`Subscribe to ${markup}\xff`).click();
  await sees('Subscribed');
  await expectRows('Channels', [String.raw`${markup}\xff 2 Subscribe`]);
  await redis.call('PUBLISH', `${markup}\xff`, `${markup}\x1b\xfe`);
  await sees(String.raw`${markup}\x1b\xfe`, region('Messages'));
  await subscriber.read();
  const form = page.getByRole('form', { name: 'Publish' });
  await form.getByLabel('Name').fill(String.raw`${markup}\xff`);
  await form.getByLabel('Message').fill('hello');
  await button('Publish').click();
  await sees('Sent to 2 subscribers.');
  expect(await subscriber.read()).toEqual(['message', `${markup}\xff`, 'hello']);
  await sees('2 messages');
  await tab.expectNoMarkup();
  await tab.expectAccessible();
});

it('fits a phone, where a key has a line of its own', async () => {
  const { open, page, sees } = tab;
  await page.setViewportSize(PHONE);
  await open('keys?prefix=user:*');
  const link = page.getByRole('link', { name: 'user:2:cart' });
  await sees(/^3 keys$/);
  await sees(/^2 B$/);
  await link.click();
  await sees('Revision');
  expect(await link.isVisible()).toBe(false);
  await page.getByRole('link', { name: 'Back to the keys' }).click();
  await link.waitFor();
  for (const [hash, text] of [
    ['keys?prefix=app:', 'app:large'],
    ['keys?key=app:stream', '50-0'],
    ['commands', 'flushdb'],
    ['channels', markup],
    ['live', 'keys examined'],
  ] as const) {
    await open(hash);
    await sees(text);
    expect([hash, await page.evaluate('document.documentElement.scrollWidth')]).toEqual([
      hash,
      360,
    ]);
  }
  await enter('Prefix or pattern', '');
  await sees('Watching');
  await redis.call('SET', 'session:0123456789abcdef', 'v'.repeat(60));
  await sees('vvvv', tab.region('Changes'));
  const name = await tab.region('Changes').getByText('session:').boundingBox();
  expect(name?.height).toBeLessThan(25);
  await tab.expectAccessible();
  await page.setViewportSize(DESKTOP);
});
