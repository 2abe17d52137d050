// An SDK client sees each failure scenario as docs/reference/limits-and-errors.md describes it.
// Each row of that table has a test against real nodes, named after the row's first cell.
import { spawn } from 'node:child_process';
import dns from 'node:dns';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { ClusterProcess, freePorts, waitUntil } from '@cashe/bench';
import { type Cashe, CasheError, connect } from '@cashe/client';
import { afterAll, afterEach, beforeAll, expect, it, jest } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { TestCa } from '../support/certificates.js';
import { RestNodes } from './rest/support/rest-nodes.js';

const root = join(__dirname, '../../../..');
const boundMs = 100_000;
const realLookup = dns.lookup;
let cluster: ClusterProcess;
let cashe: Cashe;

beforeAll(async () => {
  cluster = await ClusterProcess.start();
  cashe = await connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  await cashe.set('k', 'v');
});
afterAll(async () => {
  await cashe.close();
  await cluster.stop('kill');
});
afterEach(() => {
  jest.restoreAllMocks();
});

async function failure(call: Promise<unknown>): Promise<CasheError> {
  const error: unknown = await call.then(
    () => 'no failure',
    (reason: unknown) => reason,
  );
  if (error instanceof CasheError) return error;
  throw new Error(`not refused by the client: ${String(error)}`);
}

/** Makes DNS resolve `cashe.test` to these addresses. */
function resolveTo(addresses: readonly string[]): void {
  const found = addresses.map((address) => ({ address, family: 4 }));
  const lookup = (...requested: readonly unknown[]): void => {
    const done = requested.at(-1);
    if (requested[0] === 'cashe.test' && typeof done === 'function') done(null, found);
    else Reflect.apply(realLookup, dns, requested);
  };
  jest.spyOn(dns, 'lookup').mockImplementation(lookup as typeof dns.lookup);
}

/**
 * Restarts all nodes on new IP addresses behind the same DNS name, and checks that the client finds
 * them.
 */
async function replaced(count: number): Promise<void> {
  const places = new RestNodes();
  const [port = 0, ...raftPorts] = await freePorts(1 + count);
  const hosts = (decade: number): string[] => raftPorts.map((_, at) => `127.0.0.${decade + at}`);
  const founders = hosts(10).map((host, at) => {
    return { id: `n${at}`, client: `${host}:${port}`, raft: `127.0.0.1:${raftPorts[at]}` };
  });
  const startAt = async (decade: number): Promise<readonly RunningNode[]> => {
    resolveTo(hosts(decade));
    const nodes = founders.map(({ id, raft }, at) => {
      const listen = `${hosts(decade)[at]}:${port}`;
      return places.start({ id, founders, listen, raftListen: raft });
    });
    const started = await Promise.all(nodes);
    await Promise.all(started.map(({ ready }) => ready));
    return started;
  };
  const before = await startAt(10);
  await using client = await connect({ endpoints: [`cashe.test:${port}`], timeoutMs: boundMs });
  await client.set('k', 'v');
  await Promise.all(before.map((node) => node.stop()));
  await startAt(20);
  expect(await client.get('k')).toBe('v');
  await client.close();
  await places.stopAll();
}

const troubles: Readonly<Record<string, () => Promise<void>>> = {
  'a node hangs or is partitioned': async () => {
    const leader = await cluster.leader();
    leader.pause();
    expect(await cashe.set('k', 'v')).toMatchObject({ applied: true });
    expect(await cashe.get('k')).toBe('v');
    leader.resume();
    await cluster.waitUntilServing();
  },

  'no majority is left': async () => {
    const { endpoints } = cluster;
    await using plain = await connect({ endpoints, timeoutMs: 1_000 });
    await using open = await connect({ endpoints, timeoutMs: 1_000, failOpen: true });
    await Promise.all([plain.get('k'), open.get('k')]);
    const [first, second] = cluster.nodes;
    for (const node of [first, second]) node?.pause();
    expect((await failure(plain.set('k', 'v'))).code).toMatch(/DEADLINE_EXCEEDED|UNKNOWN_OUTCOME/);
    expect(await failure(plain.get('k'))).toMatchObject({ code: 'DEADLINE_EXCEEDED' });
    expect(await open.get('k')).toBeUndefined();
    expect(await open.getOrSet('k', () => 'loaded')).toBe('loaded');
    await waitUntil('it is not waited for', boundMs, async () => {
      const { code } = await failure(open.set('k', 'v'));
      return code === 'UNAVAILABLE' || undefined;
    });
    for (const node of [first, second]) node?.resume();
    await waitUntil('both go on', boundMs, async () => {
      const seen = [await plain.get('k'), await open.get('k')];
      return seen.every((value) => value === 'v') || undefined;
    });
  },

  'more calls arrive than a shard can serve': async () => {
    const args = ['EVAL', "for i = 1, 1e5 do end return redis.call('INCR', KEYS[1])", '1', 'n'];
    const before = Number(await cashe.commands.execute(args));
    const commands = cashe.commands.with({ timeoutMs: 2_500 });
    const calls = Array.from({ length: 32_000 }, () => commands.execute(args));
    const codes = (await Promise.allSettled(calls)).map(({ reason }) => reason?.code ?? 'OK');
    const count = (code) => codes.filter((one) => one === code).length;
    const applied = Number(await cashe.get('n')) - before;
    expect(count('DEADLINE_EXCEEDED')).toBeGreaterThan(count('UNKNOWN_OUTCOME'));
    expect(applied).toBeGreaterThanOrEqual(count('OK'));
    expect(applied).toBeLessThanOrEqual(count('OK') + count('UNKNOWN_OUTCOME'));
  },

  'a host name gets a new address': () => replaced(1),
  'every node gets a new address': () => replaced(3),

  "a node's certificate has expired": async () => {
    const ca = new TestCa();
    const server = createServer({ ...ca.expired('n1'), ALPNProtocols: ['h2'] });
    server.on('tlsClientError', () => undefined);
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const options = { endpoints: [`127.0.0.1:${port}`], tls: { ca: ca.cert } };
    const error = await failure(connect({ ...options, connectTimeoutMs: 2_000 }));
    expect(error.code).toBe('UNAVAILABLE');
    expect(error.message).toMatch(/the certificate of the server at .* has expired/);
    server.close();
  },

  'the client process was paused': async () => {
    const program = `
      import { connect } from '@cashe/client';
      const cashe = await connect({ endpoints: ${JSON.stringify(cluster.endpoints)} });
      const { signal } = await cashe.lock('lock', { ttlMs: 1000 });
      signal.addEventListener('abort', async () => {
        console.log('lost', await cashe.get('k', { timeoutMs: 100000 }));
        await cashe.close();
      });
      console.log('holds');`;
    const args = ['--input-type=module', '-e', program];
    const child = spawn(process.execPath, args, {
      cwd: root,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const printed: string[] = [];
    child.stdout.on('data', (text: Buffer) => printed.push(text.toString()));
    await waitUntil('it holds the lock', boundMs, async () => printed.length > 0 || undefined);
    child.kill('SIGSTOP');
    const lock = await cashe.lock('lock', { timeoutMs: boundMs });
    child.kill('SIGCONT');
    await once(child, 'exit');
    expect(printed.join('')).toBe('holds\nlost v\n');
    expect(await lock.release()).toBe(true);
  },
};

it('every kind of trouble that is described is tried here', () => {
  const text = readFileSync(join(root, 'docs/reference/limits-and-errors.md'), 'utf8');
  const [, table = ''] = text.split('### Failure scenarios\n');
  const rows = table.split('\n## ')[0]?.matchAll(/^\| ([^|]+?) \|/gm) ?? [];
  const [, ...described] = Array.from(rows, ([, cell]) => cell);
  expect(described).toEqual(Object.keys(troubles));
});

it.each(Object.entries(troubles))('%s', async (_trouble, isAsDescribed) => {
  await isAsDescribed();
});
