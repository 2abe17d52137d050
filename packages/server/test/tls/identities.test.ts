// With tls.identities, only the certificates that a rule names get in.
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import type { CaList, TlsOptions } from '@cashe/client';
import { connectAdmin } from '@cashe/client/admin';
import { afterAll, afterEach, describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { mismatchText, principalOf } from '../../src/net/identity-rules.js';
import { Place } from '../support/access-node.js';
import { TestCa, type TestPair, TestPairFiles } from '../support/certificates.js';

const ca = new TestCa();
const place = new Place();
const directory = mkdtempSync(join(tmpdir(), 'cashe-identities-'));
afterEach(() => place.end());
afterAll(() => rmSync(directory, { recursive: true }));

const rules = [
  'node/<name>=dns:<name>.cache.test',
  'client/<name>=uri:spiffe://corp/apps/<name>',
  'admin/ops=cn:ops',
];

function issue(...names: readonly string[]): TestPair {
  const of = (type: string) =>
    names.filter((one) => one.startsWith(type)).map((one) => one.slice(type.length));
  const usages = ['serverAuth', 'clientAuth'] as const;
  return ca.issue(of('uri:'), {
    dns: of('dns:'),
    commonNames: of('cn:'),
    ips: ['127.0.0.1'],
    usages,
  });
}

function start(
  identities = rules,
  pair = issue('dns:n1.cache.test', 'uri:spiffe://corp/cache/n1'),
  ioThreads = 0,
) {
  const { certFile, keyFile, caFile } = new TestPairFiles(directory, 'n1', ca.cert, pair);
  const tls = {
    cert: certFile,
    key: keyFile,
    ca: caFile,
    identities,
    clientAuth: 'request' as const,
  };
  return place.node({ id: 'n1', rest: '127.0.0.1:0', redis: '127.0.0.1:0', ioThreads, tls });
}

/** Makes a call that only an admin may make; returns `OK` or the error. */
async function administer(address: string, tls: TlsOptions<CaList>): Promise<string> {
  const admin = await connectAdmin({
    endpoints: [address],
    tls: { ca: ca.cert, ...tls },
    timeoutMs: 60_000,
  });
  return admin
    .getAccess({}, { retry: false })
    .then(() => 'OK', String)
    .finally(() => admin.close());
}

describe('tls.identities', () => {
  const principals = new Map([
    ['dns:n1.cache.test', 'node/n1'],
    ['dns:n2.cache.test', 'node/n2'],
    ['uri:spiffe://corp/apps/shop', 'client/shop'],
    ['cn:ops', 'admin/ops'],
  ]);
  const exact = fc.constantFrom(...principals.keys());
  const separator = fc.constantFrom(
    ...'*/,"\\\0\n @:%?#=+é',
    ', DNS:',
    ', URI:',
    '\nCN=',
    '<name>',
  );
  const near = fc.oneof(
    fc.tuple(exact, separator, fc.nat()).map(([name, text, seed]) => {
      const at = name.length - (seed % (name.length - name.indexOf(':')));
      return name.slice(0, at) + text + name.slice(at);
    }),
    fc.tuple(exact, separator).map(([name, text]) => name.replace(':', `:x${text}`)),
    fc.tuple(exact, separator).map(([name, text]) => `${name}${text}x`),
    exact.map((name) => name.replace(/cache|corp|ops/, (word) => word.toUpperCase())),
    exact.map((name) => name.replace(':', ':x.')),
    exact.map((name) => name.replace(/test|corp|ops/, '$&.x')),
    exact.map((name) => name.replace(/^\w+/, (type) => (type === 'cn' ? 'dns' : 'cn'))),
    fc
      .tuple(exact, fc.constantFrom('*', '', '..'))
      .map(([name, text]) => name.replace(/n\d|shop|ops/, text)),
    fc.constantFrom('dns:n1-cache.test', 'dns:cache.test', 'uri:spiffe://cashe/admin/ops'),
  );

  it('rejects near matches and ambiguous names, and suggests only working rules', () => {
    const property = fc.property(
      fc.array(fc.oneof(exact, near, near), { maxLength: 3 }),
      (names) => {
        const certificate = new X509Certificate(issue(...names).cert).toLegacyObject();
        const counts = (name: string) =>
          name[0] === 'd' || names.filter((one) => one[0] === name[0]).length === 1;
        const expected = [
          ...new Set(names.filter(counts).flatMap((name) => principals.get(name) ?? [])),
        ];
        expect(principalOf(certificate, rules)).toBe(
          expected.length === 1 ? expected[0] : undefined,
        );
        const text = mismatchText(certificate, rules, 'client/new');
        expect(text).not.toMatch(/\p{Cc}/u);
        const rule = /the rule (".*") would accept it/.exec(text)?.[1];
        if (rule !== undefined)
          expect(principalOf(certificate, [...rules, JSON.parse(rule)])).toBe('client/new');
      },
    );
    fc.assert(property, { numRuns: 600 });
  });

  it.each([
    ['node/n1', 'must be PRINCIPAL='],
    ['node/n1=ip:127.0.0.1', 'must be PRINCIPAL='],
    ['token/a=cn:a', 'must start with'],
    ['client/*=cn:a', 'must start with'],
    ['client/a=dns:*.test', 'must not have a wildcard'],
    ['client/<name>=dns:<name>.<name>', 'may have only the placeholder'],
    ['client/<name>=dns:a', 'has <name> only in its principal'],
    ['client/a=uri:a', 'has a malformed'],
    ['admin/a=cn:<name>.test', 'needs an exact name'],
    ['admin/a=dns:a.cache.test', `conflicts with "${rules[0]}"`],
  ])('stops the start with the rule %s', async (rule, error) => {
    await expect(start([...rules, rule])).rejects.toThrow(`the rule "${rule}" ${error}`);
  });

  it("stops the start unless the node's certificate identifies it", async () => {
    await expect(start(rules, issue('dns:n2.cache.test'))).rejects.toThrow(
      '"node/n2", expected node/n1',
    );
    await expect(start(rules, issue('dns:localhost', 'dns:a.test'))).rejects.toThrow(
      '"node/n1=dns:a.test" would accept',
    );
  });

  it('lets a node join with the certificate that all nodes share', async () => {
    const identities = ['node/*=cn:*.cache.test', 'admin/ops=cn:ops'];
    const first = await start(identities, issue('cn:*.cache.test'));
    const [cert, key, trusted] = ['n1.crt', 'n1.key', 'n1-ca.crt'].map((file) =>
      join(directory, file),
    );
    const tls = { cert, key, ca: trusted, identities };
    const second = await place.node({ id: 'n2', join: first.clientAddress, tls });
    expect(await administer(second.clientAddress, issue('cn:ops'))).toBe('OK');
  });

  it.each([0, 1])('applies on every port, with %i I/O threads', async (ioThreads) => {
    const node = await start(rules, undefined, ioThreads);
    const replies = async (pair: TestPair): Promise<readonly unknown[]> => {
      const options = { ca: ca.cert, ...pair };
      const redis = connect(Number(node.redisAddress?.split(':')[1]), '127.0.0.1', options);
      const [pong] = await once(redis.end('PING\r\n'), 'data');
      const rest = await once(
        get(`https://${node.restAddress}/v1/cluster`, { ...options, agent: false }),
        'response',
      ).then(
        ([response]) => response.resume().statusCode,
        () => 'closed',
      );
      return [
        await administer(node.clientAddress, pair),
        await administer(node.raftAddress, pair),
        String(pong),
        rest,
      ];
    };
    const has = expect.stringContaining;
    expect(await replies(issue('cn:ops'))).toEqual([
      'OK',
      has('identifies admin/ops'),
      '+PONG\r\n',
      200,
    ]);
    const advice = (principal: string) =>
      has(`"${principal}=cn:mail" would accept it; its names are: "cn:mail", "dns:mail.test"`);
    expect(await replies(issue('cn:mail', 'dns:mail.test'))).toEqual([
      advice('client/NAME'),
      advice('node/ID'),
      advice('client/NAME'),
      'closed',
    ]);
    expect(await administer(node.clientAddress, issue('uri:spiffe://corp/apps/shop'))).toMatch(
      /PERMISSION_DENIED.*client\/shop/,
    );
  });
});

describe("the SDK's TLS options", () => {
  const ops = issue('cn:ops');

  it('take a URI as the server name', async () => {
    const { clientAddress } = await start();
    const expecting = (path: string) =>
      administer(clientAddress, { ...ops, serverName: `spiffe://${path}` });
    for (const path of ['corp/cache/n1', 'corp/cache/<name>'])
      expect(await expecting(path)).toBe('OK');
    for (const path of ['corp/cache/n2', 'corp/<name>', 'corp/cache', 'other/cache/<name>']) {
      expect(await expecting(path)).toContain(`lacks the URI spiffe://${path}`);
    }
  });

  it('take a list of CAs and an encrypted key', async () => {
    const { clientAddress } = await start();
    const other = new TestCa('other').cert.trim();
    const passphrase = 'open sesame';
    const key = createPrivateKey(ops.key).export({
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-256-cbc',
      passphrase,
    });
    const call = (tls: TlsOptions<CaList>) =>
      administer(clientAddress, { ...ops, key, passphrase, ...tls });
    expect(await call({ ca: [other, Buffer.from(other), join(directory, 'n1-ca.crt')] })).toBe(
      'OK',
    );
    expect(await call({ ca: [other] })).toContain('does not verify');
    await expect(call({ ca: [] })).rejects.toThrow('a list of at least one');
    for (const wrong of ['wrong', undefined])
      await expect(call({ passphrase: wrong })).rejects.toThrow('check tls.passphrase');
  });
});
