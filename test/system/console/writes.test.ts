// The console changes only what the user sees and means. Most tests let another client change a key
// after the page has shown it, and then try the write.
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, jest } from '@jest/globals';
import { Cancellations, Splits } from '../../../packages/core/host/test/support/placement-parts.js';
import {
  type RedisNodes,
  type RespClient,
  startRedisNodes,
} from '../../../packages/server/test/support/redis-nodes.js';
import { type ConsoleTab, openConsole } from './browser.js';

let cluster: RedisNodes;
let tab: ConsoleTab;
let redis: RespClient;

const field = (name: string) => tab.page.getByRole('textbox', { name, exact: true });
const commandLine = () => tab.page.getByRole('combobox', { name: 'Command' });
const allKeys = async () => ((await redis.call('KEYS', '*')) as string[]).sort();

async function paste(text: string): Promise<void> {
  await tab.page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`);
  await tab.page.keyboard.press('Control+V');
}

/** Confirms the open dialog, and expects that the key `k` stays as it is. */
async function expectRejected(action: string, reason: string): Promise<void> {
  const stored = () => redis.pipeline(['DUMP', 'k'], ['PEXPIRETIME', 'k']);
  const before = await stored();
  await tab.dialog().getByRole('button', { name: action, exact: true }).click();
  await tab.sees(reason, tab.dialog());
  expect(await stored()).toEqual(before);
}

beforeAll(async () => {
  cluster = await startRedisNodes(1, { rest: '127.0.0.1:0' });
  tab = await openConsole(cluster.nodes[0]?.restAddress);
  await tab.page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  redis = cluster.connect();
});

beforeEach(async () => {
  await tab.open('channels');
  await tab.button('Publish').waitFor();
  await redis.call('FLUSHALL');
});

afterEach(() => expect(tab.incidents.splice(0)).toEqual([]));

afterAll(async () => {
  await tab?.close();
  await cluster?.stop();
});

it('never joins pasted lines into one command or name', async () => {
  await redis.call('MSET', 'old', 1, 'precious', 2);
  await tab.open('commands');
  await commandLine().focus();
  await paste('DEL old\nGET precious');
  await tab.sees('the text has several lines');
  await tab.page.keyboard.press('Enter');
  await paste('GET precious\r\n');
  await tab.page.keyboard.press('Enter');
  await tab.sees('"2"');
  expect(await allKeys()).toEqual(['old', 'precious']);
  await tab.open('keys');
  await tab.button('New key').click();
  await field('Key').focus();
  await paste('one\r\ntwo');
  await tab.sees('the text has several lines', tab.dialog());
  expect(await field('Key').inputValue()).toBe('');
});

it('adds nothing to a line that was pasted with its line end', async () => {
  await redis.call('MSET', 'old', 1, 'precious', 2);
  await tab.open('commands');
  await commandLine().focus();
  await paste('DEL old\n');
  await paste('GET precious');
  await tab.sees('the pasted line has ended');
  await tab.page.keyboard.type('GET precious');
  expect(await commandLine().inputValue()).toBe('DEL old');
  await tab.page.keyboard.press('Enter');
  await tab.sees('(integer) 1');
  expect(await allKeys()).toEqual(['precious']);
  // A recalled or edited line can be continued, but no line can be pasted in front of it.
  await tab.page.keyboard.press('ArrowUp');
  await tab.page.keyboard.type('er');
  await tab.page.keyboard.press('Home');
  await paste('DEL precious\r\n');
  await tab.sees('the text has several lines');
  expect(await commandLine().inputValue()).toBe('DEL older');
  await tab.page.keyboard.press('Control+A');
  await paste('GET ab\n');
  await tab.page.keyboard.press('Backspace');
  await tab.page.keyboard.type('bc');
  expect(await commandLine().inputValue()).toBe('GET abc');
});

it('fails the WATCH of a transaction without commands', async () => {
  await tab.open('commands');
  const reply = tab.page.getByRole('log').locator('.reply').last();
  for (const [change, output] of [
    ['GET k', '(empty array)'],
    ['INCR k', '(nil)'],
  ] as const) {
    for (const line of ['WATCH k', change, 'MULTI', 'EXEC']) {
      await commandLine().fill(line);
      await tab.page.keyboard.press('Enter');
      await reply.filter({ hasNotText: '…' }).waitFor();
    }
    expect(await reply.textContent()).toBe(output);
  }
});

it.each([
  ['Prefix or pattern', 'old:tmp:'],
  ['Contains', 'tmp'],
])('deletes by what the field %s holds, even if it was not submitted', async (name, text) => {
  await redis.call('MSET', 'old:tmp:1', 1, 'old:precious', 2);
  await tab.open('keys?prefix=old:');
  await tab.sees('old:precious');
  await field('Prefix or pattern').fill('');
  expect(await tab.button('Delete matching').isDisabled()).toBe(true);
  await field(name).fill(text);
  await tab.button('Delete matching').click();
  await tab.sees(/^found$/, tab.dialog());
  expect(await tab.dialog().getByRole('listitem').allTextContents()).toEqual(['old:tmp:1']);
  await tab.confirm('Delete 1 key');
  await tab.sees('No key that you may read matches.');
  expect(await allKeys()).toEqual(['old:precious']);
});

it('runs no part of a transaction in which a line was rejected', async () => {
  await redis.call('SET', 'k', 'v');
  await tab.open('commands');
  for (const [line, output] of [
    ['MULTI', /^OK$/],
    ['SELECT 3', 'not allowed'],
    ['DEL k', /^QUEUED$/],
    ['EXEC', 'EXECABORT'],
  ] as const) {
    await commandLine().fill(line);
    await tab.page.keyboard.press('Enter');
    await tab.sees(output, tab.page.getByRole('log'));
  }
  expect(await allKeys()).toEqual(['k']);
});

it.each([
  [{ prefix: 'row[1]' }, ['row[1]', 'row[1]x'], ['row1']],
  [{ prefix: 'a?' }, ['a?', 'a?b'], ['ab']],
  [{ prefix: 'App\\U[*]' }, ['App\\U[1]', 'App\\U[2]'], ['AppU*', 'App\\U*']],
  [{ search: 'FF' }, ['off', 'OFF'], ['\xff']],
  [{ search: String.raw`\x2f\u00e9` }, ['a/\xc3\xa9', 'b/\xc3\x89'], [String.raw`\x2f\u00e9`]],
])('deletes only the keys that %j has found', async (filter, found, others) => {
  await redis.call('MSET', ...[...found, ...others].flatMap((key) => [key, 1]));
  await tab.open(`keys?${new URLSearchParams(filter)}`);
  await tab.button('Delete matching').click();
  await tab.button('Delete 2 keys').waitFor();
  expect(await tab.dialog().getByRole('listitem').count()).toBe(2);
  const later = `${found[0]}later]`;
  await redis.call('SET', later, 1);
  await tab.confirm('Delete 2 keys');
  expect(await allKeys()).toEqual([...others, later].sort());
});

it.each([
  ['HSET', ['f', 'v']],
  ['SADD', ['m']],
  ['ZADD', [1, 'm']],
  ['RPUSH', ['e']],
  ['XADD', ['*', 'f', 'v']],
])('does not bring back an expired key of %s by adding to it', async (command, args) => {
  await redis.call(command, 'k', ...args);
  await tab.openKey('k');
  await tab.button('Add').click();
  await redis.call('PEXPIREAT', 'k', 1);
  await expectRejected('Save', 'the key no longer exists');
});

const LONG = 'x'.repeat(300_000);

it.each([
  ['a score', [['ZADD', 'k', 1, 'a']], [['ZINCRBY', 'k', 5, 'a']], 'Edit a', 'Member'],
  ['a member', [['SADD', 'k', 'a', 'b']], [['SREM', 'k', 'a']], 'Edit a', 'Member'],
  [
    "a long value's end",
    [['RPUSH', 'k', `${LONG}1`]],
    [['LSET', 'k', 0, `${LONG}2`]],
    'Remove 0',
    undefined,
  ],
  [
    "a stream's entry",
    [['XADD', 'k', '1-1', 'f', 'shown']],
    [
      ['DEL', 'k'],
      ['XADD', 'k', '1-1', 'f', 'other'],
    ],
    'Remove 1-1',
    undefined,
  ],
])('rejects a change after %s has changed', async (_, shown, meanwhile, button, renamed) => {
  await redis.pipeline(...shown);
  await tab.openKey('k');
  await tab.button(button).click();
  if (renamed) await field(renamed).fill('new');
  await redis.pipeline(...meanwhile);
  await expectRejected(renamed ? 'Save' : 'Remove', 'has been modified or removed');
});

it('rejects a change that arrives between its check and its write', async () => {
  await redis.call('HSET', 'k', 'f', 'shown');
  await tab.openKey('k');
  await tab.page.route('**/v1/execute', async (route) => {
    if (route.request().postData()?.includes('"EVAL"')) await redis.call('HSET', 'k', 'f', 'newer');
    await route.continue();
  });
  await tab.button('Edit f').click();
  await tab.button('Save').click();
  await tab.sees('has been modified or removed', tab.dialog());
  await tab.page.unrouteAll({ behavior: 'wait' });
  expect(await redis.call('HGET', 'k', 'f')).toBe('newer');
});

it.each(['1e-7', '1e21', '0.1', '-inf'])('renames a member with the score %s', async (score) => {
  await redis.call('ZADD', 'k', score, 'a');
  const before = await redis.call('ZSCORE', 'k', 'a');
  await tab.openKey('k');
  await tab.button('Edit a').click();
  await field('Member').fill('b');
  await tab.confirm('Save');
  expect(await redis.call('ZRANGE', 'k', 0, -1, 'WITHSCORES')).toEqual(['b', before]);
});

it('keeps a TTL that a field got after it was shown', async () => {
  await redis.call('HSET', 'k', 'f', 'v');
  await tab.openKey('k');
  await tab.button('Edit f').click();
  await redis.call('HEXPIRE', 'k', 9_000, 'FIELDS', 1, 'f');
  const expiry = await redis.call('HPEXPIRETIME', 'k', 'FIELDS', 1, 'f');
  await field('Field').fill('g');
  await tab.confirm('Save');
  expect(await redis.call('HPEXPIRETIME', 'k', 'FIELDS', 1, 'g')).toEqual(expiry);
});

it('sets the TTL of a key that has changed only if the user insists', async () => {
  await redis.call('SET', 'k', 'shown', 'EX', 9_000);
  await tab.openKey('k');
  await tab.button('Set TTL').click();
  await tab.dialog().getByLabel('Expiry').selectOption('never');
  await redis.call('SET', 'k', 'other', 'EX', 9_000);
  await expectRejected('Save', 'Nothing was changed');
  await tab.confirm('Save anyway');
  expect(await redis.call('TTL', 'k')).toBe(-1);
});

it.each(['Acknowledge', 'Claim'])('%s leaves an entry that was delivered again', async (action) => {
  await redis.pipeline(
    ['XADD', 'k', '1-1', 'f', 'v'],
    ['XGROUP', 'CREATE', 'k', 'g', 0],
    ['XREADGROUP', 'GROUP', 'g', 'first', 'STREAMS', 'k', '>'],
  );
  await tab.openKey('k');
  await tab.button(`${action} 1-1`).click();
  if (action === 'Claim') await field('New consumer').fill('third');
  await redis.call('XCLAIM', 'k', 'g', 'second', 0, '1-1');
  await expectRejected(action, 'has been modified or removed');
});

it('edits text with Windows line ends, and mixed line ends only in hex', async () => {
  await redis.call('MSET', 'k', 'a\r\nb\r\n', 'mixed', 'a\r\nb\n');
  await tab.openKey('k');
  await tab.button('Edit').click();
  await tab.button('Edit in hex').click();
  expect(await field('Value in hex').inputValue()).toBe('61 0d 0a 62 0d 0a');
  await tab.button('Edit as text').click();
  await field('Value').fill('a\nb\nc');
  await tab.confirm('Save');
  expect(await redis.call('GET', 'k')).toBe('a\r\nb\r\nc');
  await tab.openKey('mixed');
  await tab.button('Edit').click();
  expect(await field('Value in hex').inputValue()).toBe('61 0d 0a 62 0a');
});

it('calls a database empty only until a key arrives', async () => {
  await tab.open('keys?db=3');
  await tab.sees('Database 3 is empty.');
  await redis.pipeline(['SELECT', 3], ['SET', 'arrived', 1], ['SELECT', 0]);
  await tab.page.getByRole('link', { name: 'arrived' }).waitFor();
  await tab.open('keys?db=3&prefix=other');
  await tab.sees('No key that you may read matches.');
});

it('goes on listing the keys that arrive in an empty database', async () => {
  await tab.open('keys');
  await tab.sees('Database 0 is empty.');
  for (const [at, key] of ['a', 'b', 'c'].entries()) {
    await redis.call('SET', key, 1);
    await tab.sees(new RegExp(`^${at + 1} keys?$`));
  }
  await tab.page.getByRole('option', { name: 'db 0 · 3 keys' }).waitFor({ state: 'attached' });
});

it('names the element that it removes from a list, and not only its index', async () => {
  await redis.call('RPUSH', 'app:list', 'a', 'b', 'c');
  await tab.openKey('app:list');
  await tab.button('Remove 1').click();
  await tab.sees('Removes the element b at index 1 from app:list.', tab.dialog());
  await tab.confirm('Remove');
  expect(await redis.call('LRANGE', 'app:list', 0, -1)).toEqual(['a', 'c']);
});

it('prints a whole score as a double, also within an array', async () => {
  await redis.call('ZADD', 'z', 1, 'a', 7, 'b');
  await tab.open('commands');
  for (const [line, output] of [
    ['ZSCORE z a', '(double) 1'],
    ['ZRANGE z 1 1 WITHSCORES', '(double) 7'],
    ['ZCARD z', '(integer) 2'],
  ]) {
    await tab.page.getByRole('combobox', { name: 'Command' }).fill(line);
    await tab.page.keyboard.press('Enter');
    await tab.sees(output, tab.page.getByRole('log'));
  }
});

it('calls a database empty whose last key expires after it was counted', async () => {
  await redis.call('SET', 'last', 1);
  let hasExpired = false;
  await tab.page.route('**/v1/execute', async (route) => {
    if (!hasExpired && route.request().postData()?.includes('"SCAN"')) {
      hasExpired = true;
      await tab.page.getByRole('option', { name: 'db 0 · 1 key' }).waitFor({ state: 'attached' });
      await redis.call('PEXPIREAT', 'last', 1);
    }
    await route.continue();
  });
  await tab.open('keys');
  await tab.sees('Database 0 is empty.');
  await tab.page.getByRole('option', { name: /^db 0$/ }).waitFor({ state: 'attached' });
  await redis.call('SET', 'arrived', 1);
  await tab.page.getByRole('link', { name: 'arrived' }).waitFor();
  await tab.page.unrouteAll({ behavior: 'wait' });
});

it('withdraws the offer to undo a split that has ended', async () => {
  const progress = { replicas_in_place: 1, replicas_wanted: 1, slots_moved: 1, slots_to_move: 2 };
  let moving: object = { moves: ['splitting'], progress };
  await tab.page.route('**/v1/cluster/overview*', async (route) => {
    const response = await route.fetch();
    await route.fulfill({ response, json: { ...(await response.json()), ...moving } });
  });
  await tab.open('overview');
  await tab.button('Undo split or merge').click();
  await tab.dialog().waitFor();
  moving = {};
  await tab.dialog().waitFor({ state: 'detached' });
  await tab.page.unrouteAll({ behavior: 'wait' });
});

it('does not offer to undo a split that is being undone', async () => {
  // Neither the split nor its cancellation ends.
  jest.spyOn(Splits.prototype, 'step').mockImplementation(() => undefined);
  jest.spyOn(Cancellations.prototype, 'step').mockImplementation(() => undefined);
  await tab.open('overview');
  const data = { group: 0, into: 2 };
  expect((await tab.page.request.post(`${tab.origin}/v1/cluster/split`, { data })).ok()).toBe(true);
  await tab.button('Undo split or merge').click();
  await tab.confirm('Undo');
  await tab.sees('the split of shard 0 is cancelled');
  expect(await tab.button('Undo split or merge').count()).toBe(0);
  jest.restoreAllMocks();
});
