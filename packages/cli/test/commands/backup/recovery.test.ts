// Backups and restores of real clusters that are in use, secured or faulty.
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Cashe, connect } from '@cashe/client';
import type { RunningNode } from '@cashe/server';
import { tokenSha256 } from '@cashe/server/operator';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { RestNodes } from '../../../../server/test/frontends/rest/support/rest-nodes.js';
import { cashe as command } from '../../support/command.js';

const nodes = new RestNodes();
const directory = mkdtempSync(join(tmpdir(), 'cashe-recovery-'));
const file = join(directory, 'backup');
const runAt = ({ clientAddress }: RunningNode, ...args: string[]) =>
  command([...args, `--endpoint=${clientAddress}`, '--timeout=3600000']);

function configOf(name: string, content: object): string {
  writeFileSync(join(directory, name), JSON.stringify(content));
  return join(directory, name);
}

afterAll(async () => {
  await nodes.stopAll();
  rmSync(directory, { recursive: true });
});

describe('a restore into a sharded cluster that is in use', () => {
  let node: RunningNode;
  let cashe: Cashe;
  const exec = (...words: string[]) => cashe.commands.execute(words);
  const keys = async () => ((await exec('KEYS', '*')) as string[]).sort();
  const restore = async (...flags: string[]) => (await runAt(node, 'restore', file, ...flags)).text;
  const library = (reply: number) =>
    `#!lua name=lib\nredis.register_function('f', function() return ${reply} end)`;

  beforeAll(async () => {
    const config = { cluster: { groups: 3 }, cache: { default_ttl_ms: 86_400_000 } };
    node = await nodes.one({ id: 'used', config: configOf('used.json', config) });
    cashe = await connect({ endpoints: [node.clientAddress], timeoutMs: 60_000 });
  });
  afterAll(() => cashe.close());
  beforeEach(async () => {
    await exec('FLUSHALL');
    await exec('FUNCTION', 'LOAD', 'REPLACE', library(1));
    await cashe.setMany({ 'a:cart': 'old', 'a:lost': 'old', 'b:retyped': 'old' });
    await exec('RPUSH', 'b:jobs', 'old');
    await exec('HSET', 'a:}hash', 'field', 'old');
    await exec('PERSIST', 'a:}hash');
    await exec('SETTAGS', 'a:}hash', 'tag');
    await exec('XADD', 'c:stream', '1-1', 'field', 'old');
    await exec('XGROUP', 'CREATE', 'c:stream', 'workers', '0');
    await exec('EXPIRE', 'c:stream', '7200');
    await runAt(node, 'backup', file);
    await exec('FLUSHALL');
    await exec('FUNCTION', 'LOAD', 'REPLACE', library(2));
    await cashe.set('a:cart', 'new');
    await exec('RPUSH', 'b:jobs', 'new');
    await exec('SADD', 'b:retyped', 'new');
  });
  const contested = async () => [
    await cashe.get('a:cart'),
    await exec('LRANGE', 'b:jobs', '0', '-1'),
    await exec('TYPE', 'b:retyped'),
    await exec('FCALL', 'f', '0'),
  ];

  it('says how many keys it replaced', async () => {
    expect(await restore('--replace')).toBe('7 entries restored\n4 existing keys replaced\n');
    expect(await contested()).toEqual(['old', ['old'], 'string', 1]);
  });

  it('keeps existing keys, and restores the others whole', async () => {
    expect(await restore()).toBe('3 entries restored\n4 existing keys kept\n');
    expect(await contested()).toEqual(['new', ['new'], 'set', 2]);
    expect(await exec('TTL', 'a:}hash')).toBe(-1);
    expect(Math.ceil(Number(await exec('TTL', 'c:stream')) / 3600)).toBe(2);
    expect(await exec('XINFO', 'GROUPS', 'c:stream')).toHaveLength(1);
    await cashe.invalidateTag('tag');
    expect(await keys()).toEqual(['a:cart', 'a:lost', 'b:jobs', 'b:retyped', 'c:stream']);
  });

  it('gives the same counts in a dry run, and changes nothing', async () => {
    const text = await restore('--dry-run', '--replace');
    expect(text).toMatch(/^7 entries would be restored\n4 existing keys would be replaced\n/);
    expect(text).toContain('key "b:jobs" exists, and would be replaced');
    expect(await restore('--dry-run', '--if-absent')).toMatch(/^3 .*\n4 .* would be kept\n/);
    expect(await contested()).toEqual(['new', ['new'], 'set', 2]);
    expect(await keys()).toHaveLength(3);
  });

  it('touches only keys with the given prefixes', async () => {
    expect(await restore('--prefix=a:*', '--prefix=lib')).toMatch(/^0 entries.*not a pattern/s);
    expect(await restore('--prefix=')).toContain('must not be empty');
    expect(await restore('--replace', '--prefix=a:', '--prefix=c')).toMatch(
      /^4 entries restored\n1 existing/,
    );
    expect(await contested()).toEqual(['old', ['new'], 'set', 2]);
  });

  it('shows no part of a large list, and loses no write that arrives during its copy', async () => {
    const items = Array.from({ length: 1000 }, (_, at) => `${at}`.padEnd(200));
    for (let page = 0; page < 20; page++) await exec('RPUSH', 'large', ...items);
    await runAt(node, 'backup', file);
    for (const writes of [true, false]) {
      await exec('FLUSHALL');
      let isOver = false;
      const restoring = restore('--prefix=large').finally(() => {
        isOver = true;
      });
      while (!isOver && (await keys()).length === 0);
      // The write sees either no list or the whole one.
      const length = await (writes ? exec('RPUSH', 'large', 'new') : exec('LLEN', 'large'));
      expect(Number(length) % 20_000).toBe(Number(writes));
      expect(await restoring).toMatch(length === 1 ? /1 existing key kept/ : /^1 entry restored/);
      expect(await exec('LLEN', 'large')).toBe(writes ? length : 20_000);
      expect(await keys()).toEqual(['large']);
    }
  });
});

it('warns if a restore with --evict evicts newer keys', async () => {
  const config = configOf('small.json', { cache: { capacity: 2 } });
  const node = await nodes.one({ id: 'small', config });
  const restore = async () => (await runAt(node, 'restore', file, '--evict')).text;
  await runAt(node, 'set', 'old', 'value');
  await runAt(node, 'backup', file);
  for (const key of ['new', 'newer']) await runAt(node, 'set', key, 'value');
  expect(await restore()).toContain('evicted 1 key during the restore');
  expect(await restore()).toBe('0 entries restored\n1 existing key kept\n');
});

it('carries the access policy to another cluster, only if both commands ask for it', async () => {
  const grants = (prefix: string, ...verbs: string[]) => verbs.map((verb) => ({ verb, prefix }));
  const secured = (...names: string[]) =>
    configOf(`${names.length}.json`, {
      access: {
        roles: [
          { name: 'ops', grants: grants('', 'read', 'write', 'admin') },
          { name: 'shop', grants: grants('shop:', 'read', 'write') },
        ],
        bindings: names.map((name) => ({ principal: `token/${name}`, role: name })),
        tokens: names.map((name) => ({ name, sha256: tokenSha256(name) })),
      },
    });
  const source = await nodes.three({ config: secured('ops', 'shop') });
  const target = await nodes.one({ id: 'target', config: secured('ops') });
  const restore = (...flags: string[]) => runAt(target, 'restore', file, '--token=ops', ...flags);
  const asShop = (...args: string[]) => runAt(target, ...args, '--token=shop');
  const exec = (node: RunningNode, ...words: string[]) =>
    command([
      'exec',
      `--endpoint=${node.clientAddress}`,
      '--token=shop',
      '--timeout=60000',
      ...words,
    ]);
  await exec(source[0], 'SADD', 'shop:set', 'member');
  await runAt(source[0], 'backup', file, '--token=ops');
  expect(await restore('--with-access')).toEqual({
    code: 5,
    text: expect.stringContaining('has no access policy'),
  });
  expect((await runAt(source[0], 'backup', file, '--with-access', '--token=shop')).code).toBe(5);
  // Followers forward the request for the hashes.
  for (const node of source) {
    expect((await runAt(node, 'backup', file, '--with-access', '--token=ops')).code).toBe(0);
  }
  await restore();
  await runAt(target, 'access', 'token', 'add', 'shop', '--token=ops');
  expect((await restore('--with-access', '--dry-run')).text).toMatch(
    /would be valid again: shop;.*would be revoked: shop;/s,
  );
  expect((await asShop('set', 'shop:key', 'value')).text).toContain('UNAUTHENTICATED');
  expect((await restore('--with-access')).text).toContain('the access policy was replaced');
  expect((await exec(target, 'DEL', 'shop:set')).code).toBe(0);
  // This token may not write temporary keys outside its prefix.
  expect((await asShop('restore', file, '--if-absent')).text).toBe('1 entry restored\n');

  const open = await nodes.one({ id: 'open' });
  const close = (token: string) =>
    runAt(open, 'restore', file, '--with-access', `--token=${token}`);
  expect((await close('shop')).text).toMatch(/^cashe: .*would lock you out/);
  expect((await close('ops')).text).toBe('1 entry restored\nthe access policy was replaced\n');
  expect((await runAt(open, 'access', 'get')).code).toBe(5);
  expect((await exec(open, 'SMEMBERS', 'shop:set')).text).toContain('member');
});

it('ends a backup with the reason why snapshots fail, and warns only while they do', async () => {
  const dataDir = join(directory, 'faulty');
  const node = await nodes.one({ id: 'faulty', dataDir });
  const [snapshots, aside] = [join(dataDir, 'snapshots'), join(directory, 'aside')];
  await runAt(node, 'set', 'key', 'value');
  renameSync(snapshots, aside);
  writeFileSync(snapshots, '');
  expect(await runAt(node, 'backup', file)).toEqual({
    code: 3,
    text: expect.stringMatching(/cannot write one: .*(ENOTDIR|EEXIST).*Node faulty cannot write/),
  });
  rmSync(snapshots);
  renameSync(aside, snapshots);
  while ((await runAt(node, 'status')).text.includes('cannot write a snapshot'));
  expect((await runAt(node, 'backup', file)).code).toBe(0);
});
