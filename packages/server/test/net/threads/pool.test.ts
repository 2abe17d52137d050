// The pool of I/O threads, as the clients of a Redis port see it.
import { execFileSync } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { defaultConnectionLimits } from '../../../src/net/limits.js';
import { pollSockets } from '../../../src/net/poll-sockets.js';
import { IoPool } from '../../../src/net/threads/pool.js';
import { ownMemory } from '../../../src/node/memory-ledger.js';
import { scriptedLeader } from '../../frontends/redis/scripted-leader.js';
import { replaceFile, TestCa, TestPairFiles } from '../../support/certificates.js';
import { fakeLogger } from '../../support/fake-logger.js';
import { startRedisNodes } from '../../support/redis-nodes.js';
import { until, untilSteady } from '../../support/until.js';

const MIB = 1024 * 1024;
const threads: Worker[] = [];
const cleanups: (() => unknown)[] = [];
const noteThread = ({ worker }) => threads.push(worker);
const ping = (client) => client.call('PING').catch(() => 'closed');
const descriptors = () => readdirSync(existsSync('/dev/fd') ? '/dev/fd' : '/proc/self/fd').length;

async function start(options = {}) {
  const leader = await scriptedLeader({ ioThreads: 2, ...options });
  cleanups.push(leader.close);
  const connectMany = (length: number) => Array.from({ length }, () => leader.connect());
  return { ...leader, connectMany };
}

beforeAll(() => subscribe('worker_threads', noteThread));
afterAll(() => void unsubscribe('worker_threads', noteThread));
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  threads.length = 0;
});

describe('a thread that dies', () => {
  it('closes its own connections, frees their output, and is replaced', async () => {
    const leader = await start();
    const clients = leader.connectMany(4);
    for (const client of clients) {
      client.socket.pause().write('GET a\r\n');
      (await leader.next()).response([`$${16 * MIB}\r\n${'v'.repeat(16 * MIB)}\r\n`]);
    }
    const unsent = leader.unsent.total;
    await threads[0].terminate();
    await until(() => leader.unsent.total === unsent / 2, 'the output to be freed');
    for (const { socket } of clients) socket.removeAllListeners('data').resume();
    await until(() => clients.filter(({ socket }) => socket.closed).length === 2, 'two closes');
    expect(leader.server.connectionCount).toBe(2);
    expect(leader.log.lines).toEqual([expect.stringContaining('error an I/O thread failed')]);
    await until(() => threads.length === 3, 'the replacement');
  });

  it('leaves the port open, and leaks no descriptor or quota', async () => {
    const before = await untilSteady(descriptors);
    const leader = await start({ ioThreads: 1, portLimits: { connectionsMax: 40 } });
    for (let round = 0; round < 3; round++) {
      const served = leader.connectMany(15);
      expect(await Promise.all(served.map(ping))).toEqual(served.map(() => '+PONG'));
      // These are on their way to the thread when it ends.
      const arriving = leader.connectMany(15);
      await threads[round].terminate();
      await Promise.all([...served.map(({ closed }) => closed), ...arriving.map(ping)]);
      for (const client of arriving) client.close();
      await until(() => leader.server.connectionCount === 0, 'all connections to close');
    }
    await leader.close();
    await until(() => descriptors() <= before, 'all descriptors to close');
  });

  it('fails the start if it cannot load its protocol', async () => {
    const pool = new IoPool({ count: 1, log: fakeLogger() });
    cleanups.push(() => pool.close());
    const opened = pool.open({
      module: new URL('data:text/javascript,throw new Error("broken")'),
      options: () => undefined,
      limits: defaultConnectionLimits,
      attach: () => ({ onExit: () => undefined }),
    });
    await expect(opened).rejects.toThrow('cannot start the I/O threads: Error: broken');
  });
});

it.each(['resumes', 'dies'])('waits with a poll until a stalled thread %s', async (outcome) => {
  const pool = new IoPool({ count: 1, log: fakeLogger() });
  cleanups.push(() => pool.close());
  const cell = new Int32Array(new SharedArrayBuffer(4));
  const source = `export const serve = ({ options }) =>
    ({ onRecord() { Atomics.store(options, 0, 1); Atomics.wait(options, 0, 1); } });`;
  const port = await pool.open({
    module: new URL(`data:text/javascript,${encodeURIComponent(source)}`),
    options: () => cell,
    limits: defaultConnectionLimits,
    attach: () => ({ onExit: () => undefined }),
  });
  port.channels[0].send(1, 0);
  await until(() => Atomics.load(cell, 0) === 1, 'the stall');
  const events: string[] = [];
  const polled = pool.pollSockets().then(() => events.push('polled'));
  for (let n = 0; n < 5; n++) await pollSockets();
  events.push(outcome);
  if (outcome === 'dies') await threads[0].terminate();
  Atomics.store(cell, 0, 0);
  Atomics.notify(cell, 0);
  await polled;
  expect(events).toEqual([outcome, 'polled']);
});

it('closes a connection that cannot move for lack of descriptors', () => {
  const script = join(__dirname, 'few-descriptors.mjs');
  const args = ['-c', 'ulimit -n 512 && exec "$@" 2>&1', 'sh', process.execPath, script];
  expect(execFileSync('sh', args, { timeout: 120_000, encoding: 'utf8' })).toBe('');
});

it('uses no CPU while its connections are idle', async () => {
  await Promise.all((await start()).connectMany(2).map(ping));
  const activeMs = (thread: Worker) => thread.performance.eventLoopUtilization().active;
  // Readings from another thread jitter, so only their maximum is steady.
  let highestMs = 0;
  await untilSteady(() => {
    highestMs = Math.max(highestMs, activeMs(threads[0]) + activeMs(threads[1]));
    return Math.round(highestMs);
  }, 500);
});

it('does not respond to PING while the main thread hangs', async () => {
  const { port } = await start({ ioThreads: 1 });
  const pongs = new Int32Array(new SharedArrayBuffer(4));
  const source = `const { workerData } = require('node:worker_threads');
    const socket = require('node:net').connect(${port}, '127.0.0.1');
    socket.on('data', () => Atomics.add(workerData, 0, 1) + socket.write('PING\\r\\n'));
    socket.write('PING\\r\\n');`;
  const checker = new Worker(source, { eval: true, workerData: pongs, execArgv: [] });
  cleanups.push(() => checker.terminate());
  await until(() => pongs[0] > 0, 'a reply');
  const before = pongs[0];
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
  expect(pongs[0]).toBeLessThanOrEqual(before + 1);
  await until(() => pongs[0] > before + 1, 'replies after the hang');
});

it('stops reading from a client whose commands wait, and serves others', async () => {
  const leader = await start({ ioThreads: 1, limits: { pendingCommandsMax: 1 } });
  const { socket } = leader.connect();
  const chunk = Buffer.from('GET ab\r\n'.repeat(MIB / 8));
  let sentCount = 0;
  const send = () => socket.write(chunk, (error) => error || ++sentCount === 100 || send());
  send();
  await leader.next();
  expect(await untilSteady(() => sentCount)).toBeLessThan(100);
  expect(await ping(leader.connect())).toBe('+PONG');
});

describe('with TLS', () => {
  const ca = new TestCa();

  it('the threads share one limit on handshakes', async () => {
    const material = { current: { options: ca.node('n0') }, onChange: () => () => undefined };
    const portLimits = { handshakesInFlightMax: 1, handshakeTimeoutMs: 600_000 };
    const leader = await start({ tls: { material, clientAuth: 'none' }, portLimits });
    for (const _ of threads) expect(await ping(leader.connect({ ca: ca.cert }))).toBe('+PONG');
    const stalled = leader.connectMany(2);
    for (const client of stalled) client.write('\x16');
    await until(() => leader.log.lines.join().includes('too many TLS handshakes'), 'a rejection');
    for (const client of stalled) client.close();
    await until(() => leader.server.connectionCount === 2, 'the stalled handshake to end');
    expect(await ping(leader.connect({ ca: ca.cert }))).toBe('+PONG');
  });

  it('every thread identifies clients, and follows renewals and revocations', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'cashe-threads-'));
    cleanups.push(() => rmSync(directory, { recursive: true }));
    const files = new TestPairFiles(directory, 'n0', ca.cert, ca.node('n0'));
    const crl = join(directory, 'ca.crl');
    replaceFile(crl, ca.revocationList([]));
    const cluster = await startRedisNodes(1, {
      ioThreads: 2,
      tls: { cert: files.certFile, key: files.keyFile, ca: files.caFile, crl },
      tuning: { certificatePollMs: 20 },
    });
    cleanups.push(cluster.stop);
    const [app, other] = [ca.client('app'), ca.client('other')];
    const connect = (pair) => cluster.connect(undefined, { ca: ca.cert, ...pair });
    const [revoked, kept] = [[app, app].map(connect), connect(other)];
    for (const client of revoked) expect(await client.call('ACL', 'WHOAMI')).toBe('client/app');
    expect(await kept.call('INFO', 'server')).toContain('io_threads_active:1');
    expect(await kept.call('CLIENT', 'INFO')).toContain(` addr=127.0.0.1:${kept.socket.localPort}`);

    files.replace(ca.node('n0', { dns: ['renewed.test'] }));
    replaceFile(crl, ca.revocationList([app]));
    await Promise.all(revoked.map(({ closed }) => closed));
    expect(await connect(app).read()).toBe('-NOAUTH the certificate was revoked');
    expect(await ping(kept)).toBe('+PONG');
    const isRenewed = async ({ socket }) => {
      await once(socket, 'secureConnect');
      return socket.getPeerCertificate().subjectaltname.includes('renewed.test');
    };
    const probe = () => Promise.all([other, other, other].map(connect).map(isRenewed));
    await until(async () => !(await probe()).includes(false), 'the new certificate');
  });
});

it("collects the threads' garbage for the memory ledger", async () => {
  const pool = new IoPool({ count: 1, log: fakeLogger() });
  cleanups.push(() => pool.close());
  const source = `export function serve({ channel }) {
    const garbage = new WeakRef({});
    return { onRecord: () => channel.send(1, 0, garbage.deref() === undefined) };
  }`;
  const reports: unknown[] = [];
  const { channels } = await pool.open({
    module: new URL(`data:text/javascript,${encodeURIComponent(source)}`),
    options: () => undefined,
    limits: defaultConnectionLimits,
    attach: () => ({ onRecord: (_kind, _id, isFreed) => reports.push(isFreed), onExit: () => 0 }),
  });
  for (let round = 1; round <= 3; round++) {
    ownMemory(() => pool.collectGarbage()).collect();
    channels[0].send(1, 0);
    await until(() => reports.length === round, 'a report');
  }
  expect(reports).toContain(true);
});
