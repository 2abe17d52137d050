// A node is judged by what arrives from it. These tests take seconds, so they run together.

import { framed } from '@cashe/engine';
import { expect, it } from '@jest/globals';
import { until } from '../../../../server/test/support/until.js';
import { FakeCluster, IDEMPOTENT, KEYED, noBytes, READ, WRITE } from './support/fake-cluster.js';

function scenario(name: string, run: (cluster: FakeCluster) => Promise<void>): void {
  it.concurrent(name, async () => {
    const cluster = await FakeCluster.start(1);
    await run(cluster).finally(() => cluster.stop());
  });
}

/** Resolves when the pool has checked its connections more often than a silent node may take. */
async function outlastSilence(): Promise<void> {
  const cluster = await FakeCluster.start(1);
  cluster.handle = () => undefined;
  cluster
    .pool()
    .unary(READ, noBytes, {})
    .catch(() => undefined);
  await until(() => cluster.nodes[0].probes > 6).finally(() => cluster.stop());
}

scenario('leaves a node that hangs behind a proxy which responds to pings', async (cluster) => {
  const [pool, [node]] = [cluster.pool(), cluster.nodes];
  cluster.handle = ({ method, send, respond }) => (method === 'read' ? send() : respond());
  const stream = pool.stream(READ, noBytes, {});
  await stream.next();
  node.hung.add(node.sessions[0]);
  await pool.unary(KEYED, noBytes, {});
  await expect(stream.next()).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  expect(node.sessions).toHaveLength(2);
});

scenario('sends a write that it cannot repeat only to a node that responds', async (cluster) => {
  const [pool, [node]] = [cluster.pool(), cluster.nodes];
  await pool.unary(READ, noBytes, {});
  node.hung.add(node.sessions[0]);
  await pool.unary(WRITE, noBytes, {});
});

for (const method of [READ, KEYED, WRITE]) {
  scenario(`replaces a forgotten connection early for ${method.path}`, async (cluster) => {
    const [pool, [node]] = [cluster.pool(), cluster.nodes];
    cluster.handle = ({ method, send, respond }) => (method === 'idempotent' ? send() : respond());
    const stream = pool.stream(IDEMPOTENT, noBytes, {});
    await stream.next();
    node.hung.add(node.sessions[0]);
    const lost = stream.next().catch(() => 'the silence limit');
    const served = pool.unary(method, noBytes, {}).then(() => 'a new connection');
    expect(await Promise.race([lost, served])).toBe('a new connection');
  });
}

scenario('dials until a proxy chooses a node that responds', async (cluster) => {
  const [pool, [node]] = [cluster.pool({ core: undefined }), cluster.nodes];
  const open = () => node.sessions.filter(({ destroyed }) => !destroyed).length;
  let racing = 0;
  node.server.on('session', (session) => {
    if (node.sessions.length <= 6) node.hung.add(session);
    else racing ||= open();
  });
  await pool.unary(WRITE, noBytes, {});
  // The pool has not waited until it gave up the first connections.
  expect(racing).toBe(7);
  await until(() => node.sessions.slice(0, 6).every(({ destroyed }) => destroyed));
});

scenario('without a core, moves a read before it gives up a silent node', async (cluster) => {
  const [pool, [node]] = [cluster.pool({ core: undefined }), cluster.nodes];
  cluster.handle = ({ method, send, respond }) => (method === 'write' ? send() : respond());
  const stream = pool.stream(WRITE, noBytes, {});
  await stream.next();
  node.hung.add(node.sessions[0]);
  const lost = stream.next().catch(() => 'stream');
  const read = pool.unary(READ, noBytes, {}).then(() => 'read');
  expect(await Promise.race([lost, read])).toBe('read');
});

scenario('waits for a slow call on a node that responds to probes', async (cluster) => {
  cluster.handle = () => undefined;
  const read = cluster.pool().unary(READ, noBytes, {});
  await outlastSilence();
  expect(cluster.received).toHaveLength(1);
  cluster.received[0].respond();
  await read;
});

for (const excuse of ['a pause that it has announced', 'a slow download', 'a slow upload']) {
  scenario(`bears the silence of a node during ${excuse}`, async (cluster) => {
    cluster.handle = () => undefined;
    const request = new Uint8Array(excuse === 'a slow upload' ? 2_000_000 : 0);
    const read = cluster.pool().unary(READ, request, {});
    await until(() => cluster.received.length === 1);
    const [{ stream, end }] = cluster.received;
    cluster.nodes[0].hung.add(stream.session);
    if (excuse.includes('pause')) cluster.pausedUntilMs = Infinity;
    stream.respond({}, { waitForTrailers: true });
    const frame = framed(new Uint8Array(100_000));
    let sent = 0;
    const drip = () => excuse === 'a slow download' && stream.write(frame.subarray(sent, ++sent));
    const timer = setInterval(drip, 100);
    await outlastSilence().finally(() => clearInterval(timer));
    expect(cluster.received).toHaveLength(1);
    stream.write(frame.subarray(sent));
    end(0);
    expect(await read).toHaveLength(100_000);
  });
}

scenario('keeps a stream open after a GOAWAY, and sends new calls elsewhere', async (cluster) => {
  const pool = cluster.pool();
  cluster.handle = ({ method, send, respond }) => (method === 'read' ? send() : respond());
  const stream = pool.stream(READ, noBytes, {});
  await stream.next();
  cluster.nodes[0].sessions[0].goaway();
  await outlastSilence();
  await pool.unary(WRITE, noBytes, {});
  cluster.received[0].send(Buffer.from('later'));
  expect(String((await stream.next()).value)).toBe('later');
});
