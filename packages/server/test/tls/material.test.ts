// Certificate files are reloaded however they are replaced, and invalid files leave the old ones in
// use. Uses real files, polled every few milliseconds.
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@cashe/client';
import type { Scheduler } from '@cashe/host';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { startNode } from '../../src/index.js';
import type { TlsFiles } from '../../src/net/tls-bundle.js';
import { TlsMaterial } from '../../src/net/tls-material.js';
import { MemoryLogger, realScheduler, until } from '../rpc/support/nodes.js';
import { TestCa, type TestPair, TestPairFiles } from '../support/certificates.js';
import { forEverybody } from '../support/origins.js';

const dayMs = 86_400_000;
const ca = new TestCa();
const expiredRoot = new TestCa('another root', undefined, { validMs: -dayMs });
let directory = '';
let log = new MemoryLogger();
const opened: TlsMaterial[] = [];
/** Number of polls so far. */
let looks = 0;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'cashe-material-'));
  log = new MemoryLogger();
});

afterEach(() => {
  for (const material of opened.splice(0)) material.close();
});
afterEach(() => rmSync(directory, { recursive: true }));

async function load(files: TlsFiles, verifies?): Promise<TlsMaterial> {
  const scheduler: Scheduler = {
    ...realScheduler,
    every: (ms, run) =>
      realScheduler.every(ms, () => {
        looks += 1;
        run();
      }),
  };
  const options = { files, nodeId: 'n1', log, scheduler, pollMs: 5, verifies };
  const material = await TlsMaterial.load(options);
  opened.push(material);
  return material;
}

function filesOf(pair: TestPair): TestPairFiles {
  return new TestPairFiles(directory, 'n1', ca.cert, pair);
}

const logged = (text: string): string[] => log.lines.filter((line) => line.includes(text));

describe('certificate files', () => {
  it('are reloaded after being replaced one at a time', async () => {
    const files = filesOf(ca.node('n1'));
    const material = await load(files);
    const received: string[] = [];
    material.onChange(({ cert }) => received.push(cert.toString()));
    const next = ca.node('n1', { validMs: 90 * dayMs });
    files.replace(next);
    await until(() => material.current.cert.toString() === next.cert, 'the new certificate');
    expect(received).toEqual([next.cert]);
    expect(material.notAfterMs).toBeGreaterThan(Date.now() + 89 * dayMs);
    expect(material.problem).toBeUndefined();
    expect(logged('not used')).toEqual([]);
  });

  it.each(['TRUSTED', 'X509'])('may end in a malformed %s CERTIFICATE', async (kind) => {
    const files = filesOf(ca.node('n1'));
    const block = `-----BEGIN ${kind} CERTIFICATE-----\nAAAA\n-----END ${kind} CERTIFICATE-----\n`;
    writeFileSync(files.caFile, `${ca.cert}\n${block}`);
    expect((await load(files)).current.chain).toHaveLength(2);
  });

  it('are reloaded after a Kubernetes-style symlink swap', async () => {
    const place = (name: string, pair: TestPair): void => {
      mkdirSync(join(directory, name));
      writeFileSync(join(directory, name, 'tls.crt'), pair.cert);
      writeFileSync(join(directory, name, 'tls.key'), pair.key);
      writeFileSync(join(directory, name, 'ca.crt'), ca.cert);
      symlinkSync(name, join(directory, 'data.new'));
      renameSync(join(directory, 'data.new'), join(directory, 'data'));
    };
    place('first', ca.node('n1'));
    const at = (name: string): string => join(directory, 'data', name);
    const files = { certFile: at('tls.crt'), keyFile: at('tls.key'), caFile: at('ca.crt') };
    const material = await load(files);
    const next = ca.node('n1');
    place('second', next);
    await until(() => material.current.cert.toString() === next.cert, 'the new certificate');
  });

  it.each<[string, (files: TestPairFiles) => void, string]>([
    ['do not match their key', (files) => files.replace(ca.wrongKey('n1')), 'is not the key of'],
    ['are of another CA', (files) => files.replace(new TestCa().node('n1')), 'not signed by a CA'],
    ['are of another node', (files) => files.replace(ca.node('n2')), 'URI:spiffe://cashe/node/n1'],
    ['have expired', (files) => files.replace(ca.expired('n1')), 'has expired'],
    ['are no certificates', (files) => writeFileSync(files.certFile, 'x'), 'no certificate'],
    ['hold no key', (files) => writeFileSync(files.keyFile, 'x'), 'no private key'],
    [
      'are too large',
      (files) => writeFileSync(files.certFile, Buffer.alloc(2 ** 20 + 1)),
      'is larger than 1 MiB',
    ],
    ['are gone', (files) => rmSync(files.certFile), 'cannot be read'],
    [
      'are only for clients',
      (files) => files.replace(forClients()),
      'lacks the serverAuth key usage',
    ],
  ])('that %s leave the old ones in use and are logged once', async (_what, spoil, reason) => {
    const files = filesOf(ca.node('n1'));
    const material = await load(files);
    const before = material.current;
    spoil(files);
    await until(() => material.problem !== undefined, 'the problem');
    expect(material.problem).toContain(reason);
    expect(material.current).toBe(before);
    const seen = looks;
    await until(() => looks > seen + 5, 'further looks');
    expect(logged('not used')).toHaveLength(1);

    // Valid files clear the error, so the next one is logged again.
    const next = ca.node('n1');
    files.replace(next);
    await until(() => material.current.cert.toString() === next.cert, 'the good files');
    expect(material.problem).toBeUndefined();
    spoil(files);
    await until(() => logged('not used').length === 2, 'the second problem');
  });

  it('that are invalid at startup cause an error that names the file', async () => {
    const files = filesOf(ca.wrongKey('n1'));
    await expect(load(files)).rejects.toMatchObject({
      name: 'TlsMaterialError',
      message: `${files.keyFile} is not the key of ${files.certFile}`,
    });
  });

  it('may contain several CAs during a rotation', async () => {
    const files = filesOf(ca.node('n1'));
    const material = await load(files);
    const successor = new TestCa('the CA that follows');
    files.replaceCa(ca.cert + successor.cert);
    await until(() => material.current.ca.toString().includes(successor.cert), 'both CAs');
    const next = successor.node('n1');
    files.replace(next);
    await until(() => material.current.cert.toString() === next.cert, 'the certificate of the new');
  });

  it('may hold a chain that ends at the CA', async () => {
    const between = new TestCa('a CA between', new TestCa('further', ca));
    const next = between.node('n1');
    const material = await load(filesOf(next));
    expect(material.current.cert.toString()).toBe(next.cert);
    const [leaf = '', , end = ''] = next.cert.split(/(?<=-----END CERTIFICATE-----\n)/);
    const files = filesOf({ ...next, cert: leaf + end });
    await expect(load(files)).rejects.toThrow('not signed by a CA');
  });

  it('are rejected at start when the CA file has an intermediate and another root', async () => {
    const intermediate = new TestCa('intermediate', ca);
    const files = filesOf(intermediate.node('n1'));
    files.replaceCa(intermediate.cert + expiredRoot.cert);
    await expect(load(files)).rejects.toMatchObject({
      name: 'TlsMaterialError',
      message: expect.stringContaining('but not its root CA'),
    });
    files.replaceCa(intermediate.cert + ca.cert);
    const material = await load(files);
    const complete = material.current;
    files.replaceCa(intermediate.cert + expiredRoot.cert);
    await until(() => material.problem !== undefined, 'the problem');
    expect(material.current).toBe(complete);
  });

  it('cause a warning instead if the node has no peers and some client can connect', async () => {
    const intermediate = new TestCa('intermediate', ca);
    const files = filesOf(intermediate.node('n1'));
    files.replaceCa(intermediate.cert + expiredRoot.cert);
    const ports = { listen: '127.0.0.1:0', raftListen: '127.0.0.1:0' };
    const start = (clientAuth, more = {}) => {
      const { certFile, keyFile, caFile } = files;
      const tls = { cert: certFile, key: keyFile, ca: caFile, clientAuth };
      return startNode({ id: 'n1', ...ports, dataDir: join(directory, 'data'), tls, ...more });
    };
    await expect(start('require')).rejects.toThrow('but not its root CA');
    await expect(start('none', { join: '127.0.0.1:1' })).rejects.toThrow('but not its root CA');
    const node = await start('none', { access: forEverybody });
    try {
      const options = { tls: { ca: ca.cert }, connectTimeoutMs: 60_000 };
      await using cashe = await connect({ endpoints: [node.clientAddress], ...options });
      expect(await cashe.set('k', 'v', { timeoutMs: 60_000 })).toMatchObject({ applied: true });
    } finally {
      await node.stop();
    }
    files.replaceCa(intermediate.cert + new TestCa('for clients').cert);
    await load(files, 'everyClient');
    expect(logged('no other node can connect')).toEqual([expect.stringContaining('its root CA')]);
  });

  it('are rejected at start when the CA has expired', async () => {
    const now = jest.spyOn(Date, 'now').mockReturnValue(Date.now() - 3_660 * dayMs);
    const expired = new TestCa('expired');
    now.mockRestore();
    const files = filesOf(expired.node('n1'));
    files.replaceCa(expired.cert);
    await expect(load(files)).rejects.toThrow('is not valid: certificate has expired');
    const anchor = new TestCa('anchor', ca, { validMs: -dayMs });
    filesOf(anchor.node('n1')).replaceCa(anchor.cert);
    await expect(load(files)).rejects.toThrow(`"CN=anchor" in ${files.caFile} has expired`);
  });

  it('cause a warning when another CA in the file lacks its root', async () => {
    const files = filesOf(ca.node('n1'));
    files.replaceCa(ca.cert + new TestCa('for clients', new TestCa('absent root')).cert);
    await load(files);
    expect(logged('without its root')).toEqual([expect.stringContaining('CN=for clients')]);
  });

  it.each([0, 1, 2])('end with the certificate at depth %i, and warn of it', async (depth) => {
    const period = (at: number) =>
      at === depth ? { validMs: 2.5 * dayMs, ageMs: at === 0 ? 90 * dayMs : 0 } : {};
    const root = new TestCa('root', undefined, period(2));
    const files = filesOf(new TestCa('between', root, period(1)).node('n1', period(0)));
    files.replaceCa(root.cert);
    expect(Math.floor(((await load(files)).notAfterMs - Date.now()) / dayMs)).toBe(2);
    const subject = `CN=${['test', 'between', 'root'][depth]}`;
    expect(logged('expires soon')).toEqual([expect.stringContaining(subject)]);
  });

  it('do not warn of a CA whose renewed certificate is in the file too', async () => {
    const old = new TestCa(undefined, undefined, { keyOf: ca, validMs: dayMs, ageMs: 90 * dayMs });
    const files = filesOf(ca.node('n1'));
    files.replaceCa(old.cert + ca.cert);
    await load(files);
    expect(log.lines).toEqual([]);
  });

  it('that last a day cause one warning, in their last quarter', async () => {
    await load(filesOf(ca.node('n1', { validMs: dayMs, ageMs: 0 })));
    const startMs = Date.now();
    using now = jest.spyOn(Date, 'now');
    for (const [age, warnings] of [
      [0.7, 0],
      [0.8, 1],
      [0.9, 1],
    ] as const) {
      now.mockReturnValue(startMs + age * dayMs);
      const seen = looks;
      await until(() => looks > seen + 2, 'further looks');
      expect(logged('expires soon')).toHaveLength(warnings);
    }
  });

  it('that expire within 30 days cause an immediate warning', async () => {
    await load(filesOf(ca.node('n1', { validMs: 29.5 * dayMs, ageMs: 300 * dayMs })));
    expect(logged('a certificate expires soon')).toEqual([
      expect.stringContaining('"daysLeft":29'),
    ]);
    log.lines.length = 0;
    await load(filesOf(ca.node('n1', { validMs: 31 * dayMs, ageMs: 300 * dayMs })));
    expect(log.lines).toEqual([]);
  });
});

function forClients(): TestPair {
  return ca.node('n1', { usages: ['clientAuth'] });
}
