// Input encodings and output escaping of whole commands, against one real node.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { startNode } from '@cashe/server';
import type { RunningNode } from '@cashe/server/config';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { runHere } from '../../src/main.js';
import { fakeIo } from '../support/io.js';

const directory = mkdtempSync(join(tmpdir(), 'cashe-input-'));
const secret = 'correct-horse-battery-staple';
let node: RunningNode;

beforeAll(async () => {
  const ports = { listen: '127.0.0.1:0', raftListen: '127.0.0.1:0' };
  node = await startNode({
    id: 'one',
    ...ports,
    dataDir: join(directory, 'one'),
    maxValueBytes: 2 ** 20,
  });
  await node.ready;
});
afterAll(async () => {
  await node.stop();
  rmSync(directory, { recursive: true });
});

async function local(args, options) {
  const io = fakeIo(options);
  const code = await runHere(args, io);
  return { code, out: io.out.join(''), err: io.errorLines.join('\n') };
}

function cashe([command, ...args], options) {
  const call = [`--endpoint=${node.clientAddress}`, '--timeout=60000'];
  return local([command, ...args, ...call], options);
}

function file(name, content) {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

const utf16 = (text) => Buffer.from(`\ufeff${text}`, 'utf16le');

describe('the standard streams', () => {
  const bin = join(__dirname, '../../bin/cashe.mjs');

  /** Runs a shell script in which `cashe` is a process of its own. */
  async function shell(script: string) {
    const definition = `cashe() { "${process.execPath}" "${bin}" --timeout=1m "$@"; }`;
    const child = spawn('sh', ['-c', `${definition}; ${script}`], {
      cwd: directory,
      env: { ...process.env, CASHE_ENDPOINT: node.clientAddress },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    const [err, [code]] = await Promise.all([textOf(child.stderr), once(child, 'close')]);
    return { code, err };
  }

  it.each([
    ['cashe set kept < .', 'standard input cannot be read (EISDIR)'],
    ['cashe import - < .', 'standard input cannot be read (EISDIR)'],
    ['echo | TMPDIR=missing cashe import -', 'set TMPDIR'],
    // The limit lets a part of the write succeed, as a disk does that becomes full.
    ['ulimit -f 1; cashe get kept > cut', 'standard output cannot be written'],
    ['cashe get --help 1< .', 'standard output cannot be written'],
  ])('that fail in `%s` are reported in one line', async (script, message) => {
    const value = 'v'.repeat(5_000);
    await cashe(['set', 'kept', value]);
    const { code, err } = await shell(script);
    expect([code, err.split('\n')]).toEqual([2, [expect.stringContaining(message), '']]);
    expect((await cashe(['get', 'kept'])).out).toBe(value);
  });

  it('end a command quietly when their reader has gone', async () => {
    expect(await shell('cashe top --json --watch | true')).toEqual({ code: 0, err: '' });
  });

  it.each(['set typed', 'set-many', 'transaction', 'exec --stdin SET typed'])(
    'are announced by `%s` only on a terminal',
    async (line) => {
      expect((await cashe(line.split(' '), { terminal: true })).err).toContain('Ctrl-D');
      expect((await cashe(line.split(' '))).err).not.toContain('Ctrl-D');
    },
  );
});

describe('encodings', () => {
  it('reads JSON in UTF-16 and rejects Latin-1 by name', async () => {
    const json = '{\n"town": "Köln"}';
    const latin1 = await cashe(['set-many'], { stdin: Buffer.from(json, 'latin1') });
    expect(latin1).toMatchObject({ code: 2, err: expect.stringMatching(/line 2, .*Latin-1/) });
    expect((await cashe(['has', 'town'])).code).toBe(1);
    expect((await cashe(['set-many'], { stdin: utf16(json) })).code).toBe(0);
    expect((await cashe(['get-many', 'town'])).out).toBe('town "Köln"\n');
  });

  it('stores the standard input of set byte for byte', async () => {
    const stdin = Buffer.from([0xff, 0xfe, 0x1b, 0, 0xfc]);
    await cashe(['set', 'binary'], { stdin });
    expect((await cashe(['get', 'binary'])).out).toBe(stdin.toString('latin1'));
  });

  it('reads configuration and token files in UTF-16', async () => {
    const config = file('utf16.json', utf16('{ "node": { "zone": "süd" } }'));
    expect((await local(['config', 'print', '--config', config])).out).toContain('zone: süd');
    const token = file('token', utf16(`${secret}\r\n`));
    const { err } = await cashe(['members', '--token-file', token]);
    expect(err).toContain('UNAUTHENTICATED');
  });

  it.each([
    ['deep.json', '['.repeat(400_000), ':1: is nested more than'],
    ['deep.yaml', `a: 1\nb: ${'['.repeat(400_000)}`, ':2: is nested more than'],
    ['block.yaml', '- '.repeat(200_000), ':1: is nested more than'],
    ['comment.json', '{\n// note\n}', ':2: is not JSON: Expected property name'],
    ['latin1.yaml', Buffer.from('node:\n  zone: süd', 'latin1'), ':2: is not UTF-8'],
  ])('names the line and the cause in %s', async (name, content, message) => {
    const path = file(name, content);
    expect(await local(['config', 'check', path])).toMatchObject({
      code: 2,
      err: expect.stringContaining(message),
    });
    const policy = await cashe(['access', 'set', path]);
    expect(policy.code).toBe(2);
    expect(policy.err).toContain(message.replace(/^:(\d):/, 'line $1,'));
  });
});

describe('set --tags', () => {
  it('does not take the value for a tag', async () => {
    for (const options of [{}, { terminal: true }]) {
      const { code, err } = await cashe(['set', 'post', '--tags', 'news', 'hello'], options);
      expect([code, err]).toEqual([2, expect.stringContaining('Put the value first')]);
    }
    expect((await cashe(['has', 'post'])).code).toBe(1);
  });

  it.each([
    [['--tag', 'a', '--tag', 'b', 'hello'], ''],
    [['hello', '--tags', 'a', 'b'], ''],
    [['--tags', 'a', 'b'], 'hello'],
    [['--tags', 'b', '-'], 'hello'],
  ])('accepts %j', async (args, stdin) => {
    await cashe(['set', 'post', ...args], { stdin: Buffer.from(stdin) });
    expect((await cashe(['get', 'post'])).out).toBe('hello');
    await cashe(['invalidate-tag', 'b']);
    expect((await cashe(['has', 'post'])).code).toBe(1);
  });
});

describe('multi-key commands', () => {
  it.each([
    [{ key: 'bad', value: 'v', ttlMs: '5' }, 'entry 2 (key "bad"): ttlMs must be'],
    [{ key: 'bad', value: 5 }, 'entry 2 (key "bad"): value must be a string'],
    [{ key: 'bad', value: 'v', ttl: 5 }, 'unknown field "ttl"'],
    [{ key: '', value: 'v' }, 'entry 2 (key ""): the key is empty'],
    [null, 'entry 2: expected'],
  ])('set-many writes nothing if it includes the invalid entry %j', async (entry, message) => {
    const json = JSON.stringify([{ key: 'good', value: 'v' }, entry]);
    const { code, err } = await cashe(['set-many', json]);
    expect([code, err]).toEqual([5, expect.stringContaining(message)]);
    expect((await cashe(['has', 'good'])).code).toBe(1);
  });

  it('set-many names the entries that the cluster rejects', async () => {
    const json = JSON.stringify({ small: 'v', large: 'x'.repeat(2 * 1024 * 1024) });
    const { code, err } = await cashe(['set-many', json]);
    expect(code).toBe(5);
    expect(err).toMatch(/entry 2 \(key "large"\): TOO_LARGE.*\n.*the other 1 were processed/);
  });

  it('delete-many and get-many name an invalid key and do nothing', async () => {
    await cashe(['set', 'kept', 'v']);
    const deleted = await cashe(['delete-many'], { stdin: Buffer.from('["kept", 7]') });
    expect(deleted.err).toContain('entry 2: key must be a string');
    expect((await cashe(['get-many', 'kept', 'k'.repeat(70_000)])).err).toContain(
      'entry 2 (key "k',
    );
    expect((await cashe(['has', 'kept'])).code).toBe(0);
  });
});

describe('output', () => {
  it('lists keys into a pipe as they are, unless one would forge a line', async () => {
    const keys = ['p\ta', 'p\x1bb', 'p"\\"'];
    for (const key of keys) await cashe(['set', key, 'v']);
    expect((await cashe(['scan', 'p'])).out).toBe(`${keys.join('\n')}\n`);
    expect((await cashe(['scan', 'p'], { terminal: true })).out).toContain('"p\\ta"\n"p\\u001bb"');
    for (const key of ['"\\n"', '"\\t"']) await cashe(['set', key, 'v']);
    expect((await cashe(['scan', '"'])).out).toBe('"\\"\\\\n\\""\n"\\t"\n');
  });

  it('has no control characters and no forged lines', async () => {
    const hostile = 'x\x1b]0;title\x07\x9b2J\u202e\rforged\nline';
    await cashe(['set', hostile, hostile]);
    for (const args of [
      ['scan', 'x'],
      ['scan', 'x', '--json'],
      ['get-many', hostile],
      ['get', `${hostile}?`],
    ]) {
      const { out, err } = await cashe(args);
      expect(out + err).toMatch(/^[ -~]+\n?$/);
    }
    expect(JSON.parse((await cashe(['scan', 'x'])).out)).toBe(hostile);
    expect((await cashe(['get', hostile], { terminal: true })).out).toMatch(/^[ -~]+\nline\n$/);
  });

  it.each([
    [['get', 'k', `--endpoint=redis://app:${secret}@127.0.0.1:1`]],
    [['get', 'k', `--endpoint=127.0.0.1:1,password=${secret}`]],
    [['get', 'k', `-p${secret}`]],
    [['get', 'k', `--token-file=${secret}`]],
    [['get', 'k', `--tls-ca=-----BEGIN PRIVATE KEY-----\n${secret}`]],
    [['config', 'print', `--leaderaddr=app:${secret}@127.0.0.1:1`]],
    [['config', 'print', '--tls-cert=a', '--tls-ca=b', `--tls-key=-----BEGIN KEY-----${secret}`]],
  ])('does not repeat the secret in %j', async (args) => {
    const { code, out, err } = await local(args);
    expect(code).toBe(2);
    expect(out + err).not.toContain(secret);
  });

  it.each([
    ['a.yaml', `access:\n  tokens: ${secret}`],
    ['b.yaml', `access:\n  tokens: { ci: ${secret} }`],
    ['c.yaml', `access:\n  tokens: *${secret}`],
    ['d.yaml', `access:\n  tokens: !${secret} x`],
    ['e.json', `{ "access": { "tokens": ${secret} } }`],
  ])('does not quote the secret in %s', async (name, content) => {
    const { code, err } = await local(['config', 'check', file(name, content)]);
    expect(code).toBe(2);
    expect(err).not.toContain(secret.slice(0, 7));
  });
});
