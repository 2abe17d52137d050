// Runs `cashe access` against a real node, and checks the resulting policy.
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openPolicy } from '@cashe/codec';
import type { RunningNode } from '@cashe/server/config';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { codeOf, everything, grants, Place } from '../../../../server/test/support/access-node.js';
import { accessActions } from '../../../src/commands/access/access-actions.js';
import { openCluster } from '../../../src/connection/cluster-client.js';
import type { Actions } from '../../../src/program/actions.js';
import { runProgram } from '../../../src/program/program.js';
import { fakeIo } from '../../support/io.js';

const roles = { root: everything, app: grants('app:', 'read', 'write') };
const place = new Place();
let node: RunningNode;
let directory = '';

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'cashe-command-'));
  await writeFile(join(directory, 'root'), `${place.policies.secretOf('root')}\n`);
  node = await place.node({ access: place.policies.of(roles) });
});
beforeEach(() => place.setPolicy(node, place.policies.of(roles)));
afterAll(async () => {
  await place.end();
});
afterAll(() => rm(directory, { recursive: true }));

interface Ran {
  readonly code: number;
  readonly out: string;
  readonly errorLines: string;
}

async function cashe(words: readonly string[], at = node, stdin = ''): Promise<Ran> {
  const io = fakeIo({ stdin: Buffer.from(stdin) });
  const argv = [
    'access',
    ...words,
    `--endpoint=${at.clientAddress}`,
    `--token-file=${join(directory, 'root')}`,
  ];
  // These tests run only `access` commands.
  const code = await runProgram(argv, accessActions(openCluster, io) as Actions, io, '1.2.3');
  return { code, out: io.out.join(''), errorLines: io.errorLines.join('\n') };
}

describe('cashe access', () => {
  it('prints the policy without hashes, in a form that set accepts', async () => {
    const { code, out } = await cashe(['get']);
    expect(code).toBe(0);
    expect(out).toMatch(/^revision: \d+$/m);
    expect(out).toContain('name: app');
    expect(out).not.toMatch(/[0-9a-f]{64}/);
    const before = await place.policy(node);
    const file = join(directory, 'policy.yaml');
    await writeFile(file, out);
    expect(await cashe(['set', file])).toMatchObject({ code: 0 });
    expect(await place.policy(node)).toEqual(before);
    const json = await cashe(['get', '--json']);
    await cashe(['set', '-'], node, json.out.replaceAll('"app:"', '"other:"'));
    // The tokens kept their hashes, so root still has access.
    expect((await place.policy(node)).roles[1]).toEqual({
      name: 'app',
      grants: grants('other:', 'read', 'write'),
    });
  });

  it('rejects a file that lacks a list in which the policy has entries', async () => {
    const before = await place.policy(node);
    const { out } = await cashe(['get']);
    const cutAt = (list: string): string => out.slice(0, out.indexOf(`\n${list}:`));
    for (const [text, lists] of [
      ['{}', 'roles, bindings, tokens'],
      [cutAt('roles'), 'roles, bindings, tokens'],
      [cutAt('bindings'), 'bindings, tokens'],
      [cutAt('tokens'), 'tokens'],
    ]) {
      const { code, errorLines } = await cashe(['set', '-'], node, text);
      expect([code, errorLines]).toEqual([2, expect.stringContaining(`lacks ${lists}, so`)]);
    }
    expect(await place.policy(node)).toEqual(before);
  });

  it('rejects a file with an outdated revision', async () => {
    const { out } = await cashe(['get', '--json']);
    await cashe(['bind', 'client/x', 'app']);
    const late = await cashe(['set', '-'], node, out);
    expect(late.code).toBe(3);
    expect(late.errorLines).toContain('ABORTED');
    const { revision: _, ...anyRevision } = JSON.parse(out) as { revision: number };
    expect((await cashe(['set', '-'], node, JSON.stringify(anyRevision))).code).toBe(0);
  });

  it.each([
    ['no YAML', '{', 'standard input, line 1, is not YAML or JSON'],
    ['an unknown key', 'rolls: []', 'Unrecognized key'],
    ['an unknown verb', 'roles: [{name: a, grants: [{verb: fly, prefix: ""}]}]', 'roles.0.grants'],
  ])('rejects a file with %s as a usage error', async (_what, text, message) => {
    const { code, errorLines } = await cashe(['set', '-'], node, text);
    expect([code, errorLines]).toEqual([2, expect.stringContaining(message)]);
  });

  it('creates a working token, prints it once, and revokes it', async () => {
    await cashe(['role', 'set', 'ci', '--read-all', '--write=ci:']);
    const added = await cashe(['token', 'add', 'ci', '--role=ci']);
    expect(added.code).toBe(0);
    expect(added.out).toMatch(/^[A-Za-z0-9_-]{43}\n$/);
    const client = await place.client(node, undefined, { token: added.out.trim() });
    expect(await codeOf(client.set('ci:1', 'v'))).toBe('OK');
    expect(await codeOf(client.set('app:1', 'v'))).toBe('PERMISSION_DENIED');
    expect((await cashe(['token', 'remove', 'ci'])).code).toBe(0);
    expect(await codeOf(place.client(node, undefined, { token: added.out.trim() }))).toBe(
      'UNAUTHENTICATED',
    );
    expect((await place.policy(node)).bindings).not.toContainEqual({
      principal: 'token/ci',
      role: 'ci',
    });
    expect((await cashe(['token', 'remove', 'ci'])).code).toBe(1);
  });

  it('rotates a token, and keeps both secrets until the older is retired', async () => {
    await cashe(['role', 'set', 'ci', '--write=ci:']);
    const older = await cashe(['token', 'add', 'ci', '--role=ci']);
    const newer = await cashe(['token', 'rotate', 'ci']);
    const write = async (token: string) =>
      (await place.client(node, undefined, { token })).set('ci:1', 'v');
    const codes = () => Promise.all([older, newer].map(({ out }) => codeOf(write(out.trim()))));
    expect((await cashe(['token', 'rotate', 'ci'])).errorLines).toContain('token retire ci');
    expect((await cashe(['bind', 'client/app', 'ci'])).code).toBe(0);
    expect(await codes()).toEqual(['OK', 'OK']);
    expect((await cashe(['token', 'retire', 'ci'])).code).toBe(0);
    expect((await cashe(['token', 'retire', 'ci'])).code).toBe(1);
    expect(await codes()).toEqual(['UNAUTHENTICATED', 'OK']);
  });

  it('sets and removes roles and bindings one by one', async () => {
    await cashe(['role', 'set', 'ops', '--read-all', '--write=a:', '--write=b:', '--admin']);
    await cashe(['bind', 'client/*', 'ops']);
    const policy = await place.policy(node);
    expect(policy.roles.at(-1)).toEqual({
      name: 'ops',
      grants: [
        { verb: 'read', prefix: '' },
        { verb: 'write', prefix: 'a:' },
        { verb: 'write', prefix: 'b:' },
        { verb: 'admin', prefix: '' },
      ],
    });
    expect(policy.bindings.at(-1)).toEqual({ principal: 'client/*', role: 'ops' });
    expect((await cashe(['unbind', 'client/*', 'ops'])).code).toBe(0);
    expect((await cashe(['unbind', 'client/*', 'ops'])).code).toBe(1);
    await cashe(['bind', 'client/*', 'ops']);
    await cashe(['role', 'remove', 'ops']);
    expect(await place.policy(node)).toMatchObject({
      roles: [{ name: 'root' }, { name: 'app' }],
      bindings: [{ role: 'root' }, { role: 'app' }],
    });
  });

  it.each([
    [['bind', 'client/x', 'nothing'], 'no role'],
    [['bind', 'somebody', 'app'], 'it must be anonymous, or client/'],
    [['token', 'add', 'a b'], 'it must be 1 to 64 of'],
    [['role', 'remove', 'root'], 'would remove the admin permission from token/root'],
  ])('rejects %j with the reason', async (words, message) => {
    const { code, errorLines } = await cashe(words);
    expect([code, errorLines]).toEqual([5, expect.stringContaining(message)]);
  });

  it('requires --restrict for the first edit of an open policy', async () => {
    const { clientAddress } = await place.node({ id: 'open' });
    const open = { ...node, clientAddress } as RunningNode;
    const io = fakeIo();
    const run = (words: readonly string[]): Promise<number> =>
      runProgram(
        ['access', ...words, `--endpoint=${open.clientAddress}`],
        accessActions(openCluster, io) as Actions,
        io,
        '1.2.3',
      );
    expect(await run(['role', 'set', 'ops', '--admin'])).toBe(5);
    expect(io.errorLines.join()).toContain('--restrict');
    // Setting a policy from a file needs no --restrict. Without TLS, the policy must keep the
    // caller's admin permission.
    const file = join(directory, 'first.json');
    const first = {
      roles: [{ name: 'ops', grants: grants('', 'admin') }],
      bindings: [{ principal: 'anonymous', role: 'ops' }],
    };
    await writeFile(file, JSON.stringify(first));
    expect(await run(['set', file])).toBe(0);
    expect(await run(['role', 'set', 'more', '--read-all'])).toBe(0);
    await writeFile(file, JSON.stringify(openPolicy));
    expect(await run(['set', file])).toBe(0);
  });
});

describe('flags', () => {
  it('reject a missing token file and a malformed token', async () => {
    const io = fakeIo();
    const actions = accessActions(openCluster, io) as Actions;
    const run = (flag: string): Promise<number> =>
      runProgram(['access', 'get', flag], actions, io, '1.2.3');
    expect(await run('--token-file=/nowhere')).toBe(2);
    expect(await run('--token=a b')).toBe(2);
    expect(io.errorLines.join()).not.toContain('a b');
  });
});
