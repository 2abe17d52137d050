// Error messages show no secrets, and cannot control a terminal or forge a line of a log.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { afterAll, expect, it, jest } from '@jest/globals';
import { CasheError, connect } from '../src/index.js';
import { authorizationOf } from '../src/transport/token.js';

const directory = mkdtempSync(join(tmpdir(), 'cashe-messages-'));
afterAll(() => rmSync(directory, { recursive: true }));

const secret = 'S3cr3tS3cr3tS3cr3tS3cr3tS3cr3tS3cr3t';
const brokenFile = join(directory, 'broken.yaml');
writeFileSync(brokenFile, `token: [${secret}\nother: }`);
// Every case fails before a connection is made.
const endpoints = ['127.0.0.1:1'];

it.each([
  ['a URL as an endpoint', { endpoints: [`redis://app:${secret}@host:1`] }],
  ['credentials in an endpoint', { endpoints: [`app:${secret}@host:1`] }],
  ['parameters in an endpoint', { endpoints: [`host:1?password=${secret}`] }],
  ['a URL of another system', `redis://app:${secret}@host:1`],
  ['a URL in place of the endpoints', { endpoints: `cashe://${secret}@host:1` }],
  ['a URL in place of a file', { config: `https://app:${secret}@host/cashe.yaml` }],
  ['a file with a syntax error', { config: brokenFile }],
  ['a key in place of the TLS options', { endpoints, tls: secret }],
  ['a key without its PEM header', { endpoints, tls: { cert: '-----BEGIN', key: secret } }],
])('does not show the secret in %s', async (_name, options) => {
  const error = await connect(options).catch((reason) => reason);
  expect(error).toMatchObject({ code: 'INVALID_ARGUMENT' });
  expect(inspect(error)).not.toContain('S3cr3t');
});

it('does not show a token that was given as the name of its file', async () => {
  const header = authorizationOf({ file: secret });
  await expect(header()).rejects.toThrow(/^ENOENT \(the path is not shown/);
  await expect(authorizationOf({ file: 'missing/token.txt' })()).rejects.toThrow('token.txt');
});

it('escapes control characters in the message, and keeps the key as it is', () => {
  const key = 'a\n\u001b[2J\u009b\u202e';
  const error = new CasheError('TOO_LARGE', `key ${key}`, { outcome: 'notCommitted', key });
  expect(error.message).toBe('TOO_LARGE: key a\\u000a\\u001b[2J\\u009b\\u202e');
  expect(error.key).toBe(key);
});

it('rejects with an instance of CasheError after the modules have been reset', async () => {
  jest.resetModules();
  const cashe = await connect({ endpoints: ['127.0.0.1:1'], lazy: true });
  await cashe.close();
  await expect(cashe.get('a')).rejects.toBeInstanceOf(CasheError);
  class Subclass extends CasheError {}
  const error = new CasheError('CLOSED', 'closed', { outcome: 'unknown' });
  expect([error instanceof Subclass, new Error() instanceof CasheError]).toEqual([false, false]);
});
