import { getEventListeners } from 'node:events';
import { AnnouncedPauses } from '@cashe/engine';
import { CasheError } from '@cashe/engine/api';
import { Metadata } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { until, untilSteady } from '../../../../server/test/support/until.js';
import { CasheGrpcError, RpcError } from '../../../src/calls/rpc/error.js';
import { FakeCluster, KEYED, noBytes, READ, WRITE } from './support/fake-cluster.js';

let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await FakeCluster.start(1);
});
afterEach(() => cluster.stop());

const areAllClosed = () => cluster.received.every(({ stream }) => stream.closed);

it.each([
  ['a name with a space', { 'a b': 'c' }, 'the metadata "a b"'],
  ['a pseudo-header', { ':path': '/' }, 'the metadata ":path"'],
  ['a line break', { a: 'secret\n' }, 'the metadata "a"'],
  ['a number', { a: 1 }, 'the metadata "a"'],
  ['text for bytes', { 'a-bin': 'secret' }, 'the metadata "a-bin"'],
  ['a header of HTTP/1.1', { Connection: 'close' }, 'the metadata Connection is reserved'],
  ['a deadline', { 'grpc-timeout': '1S' }, 'is reserved'],
  ['two tokens', { authorization: ['secret', 'secret'] }, 'exactly one value'],
  ['two spellings of a key', { 'idempotency-key': 'a', 'Idempotency-Key': 'b' }, 'exactly one'],
  ['a blank key', { 'idempotency-key': ' ' }, 'not empty'],
  ['too many bytes', { a: 'secret'.repeat(20_000) }, 'at most'],
])('rejects metadata with %s before it connects', async (_, metadata, message) => {
  const error = await cluster
    .pool()
    .unary(KEYED, noBytes, { metadata })
    .catch((error) => error);
  expect(error).toMatchObject({ code: 'INVALID_ARGUMENT', outcome: 'notCommitted' });
  expect(error.message).toContain(message);
  expect([error.message.includes('secret'), cluster.nodes[0].sessions]).toEqual([false, []]);
});

it('sends metadata in a form that arrives', async () => {
  const pool = cluster.pool({ token: 'secret' });
  const metadata = {
    'Idempotency-Key': ' k7 ',
    'if-match': ['a', 'b'],
    'a-bin': Uint8Array.of(255),
  };
  await pool.unary(KEYED, noBytes, { metadata });
  await pool.unary(KEYED, noBytes, {
    metadata: Metadata.fromHttp2Headers({ authorization: 'own' }),
  });
  const [first, second] = cluster.received.map(({ headers }) => headers);
  expect(first).toMatchObject({ 'idempotency-key': 'k7', 'if-match': 'a,b', 'a-bin': '/w==' });
  expect([first.authorization, first['cashe-unique-key']]).toEqual(['Bearer secret', undefined]);
  expect([second.authorization, second['cashe-unique-key']]).toEqual(['own', 'true']);
});

it('repeats a rejected call once the token has changed', async () => {
  let token = 'old';
  const pool = cluster.pool({ token: () => token });
  cluster.handle = ({ headers, end, respond }) =>
    headers.authorization === 'Bearer new' ? respond() : end(16, 'not_committed');
  await expect(pool.unary(KEYED, noBytes, {})).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  token = 'new';
  await pool.unary(KEYED, noBytes, {});
  expect(cluster.received).toHaveLength(3);
});

it('repeats a rejected call on as many connections as have the old token', async () => {
  await cluster.stop();
  cluster = await FakeCluster.start(1, { maxConcurrentStreams: 2 });
  let token = 'old';
  const pool = cluster.pool({ token: () => token });
  cluster.handle = () => undefined;
  const burst = Promise.all([1, 2, 3].map(() => pool.unary(READ, noBytes, {})));
  await until(() => cluster.received.length === 3);
  for (const { respond } of cluster.received) respond();
  await burst;
  token = 'new';
  cluster.handle = ({ headers, end, respond }) =>
    headers.authorization === 'Bearer new' ? respond() : end(16, 'not_committed');
  await pool.unary(KEYED, noBytes, {});
  expect(cluster.received.length).toBeGreaterThanOrEqual(3 + 3 + 1);
});

it('extends only a default timeout through an announced pause', async () => {
  const pauses = new AnnouncedPauses();
  const pool = cluster.pool({ timeoutMs: 20, pauses });
  pauses.set(performance.now() + 60_000);
  cluster.handle = () => undefined;
  const read = pool.unary(READ, noBytes, {});
  await expect(pool.unary(KEYED, noBytes, { timeoutMs: 40 })).rejects.toThrow('timed out');
  await until(() => cluster.received.some(({ method }) => method === 'read'));
  cluster.received.find(({ method }) => method === 'read').respond();
  await read;
});

it.each([
  [9, { 'cashe-reason': 'LOCK_HELD' }, { code: 'CONDITION_FAILED', reason: 'LOCK_HELD' }],
  [8, { 'cashe-code': 'TOO_LARGE' }, { code: 'TOO_LARGE' }],
  [8, {}, { code: 'RESOURCE_EXHAUSTED' }],
])('reports the status %d with %j', async (status, trailers, expected) => {
  cluster.handle = ({ end }) => end(status, 'not_committed', trailers);
  const error = await cluster
    .pool()
    .unary(KEYED, noBytes, { key: '0' })
    .catch((error) => error);
  expect(error).toMatchObject({ ...expected, outcome: 'notCommitted', key: '0' });
  expect([error, error.cause]).toEqual([expect.any(CasheGrpcError), expect.any(RpcError)]);
  // Programs may give CasheError a `reason` of their own.
  expect(new CasheError('CLOSED', 'closed', { outcome: 'unknown' })).not.toHaveProperty('reason');
});

it('waits out a quota that is only exceeded for now', async () => {
  cluster.handle = ({ end, respond }) =>
    cluster.received.length < 3
      ? end(8, 'not_committed', { 'cashe-temporary': 'true' })
      : respond();
  await cluster.pool().unary(KEYED, noBytes, {});
});

it("adds a request's wait to the default timeout", async () => {
  await cluster.pool().unary(READ, noBytes, { waitMs: 1_000_000 });
  expect(Number.parseInt(cluster.received[0].headers['grpc-timeout'], 10)).toBeGreaterThan(900_000);
});

it('ends calls and streams when their signal aborts, and leaves no listener', async () => {
  const pool = cluster.pool();
  const controller = new AbortController();
  const { signal } = controller;
  await pool.unary(READ, noBytes, { signal });
  expect(getEventListeners(signal, 'abort')).toEqual([]);
  cluster.handle = ({ send }) => send();
  const stream = pool.stream(READ, noBytes, { signal });
  await stream.next();
  const calls = [READ, KEYED].map((method) => pool.unary(method, noBytes, { signal }));
  await until(() => cluster.received.length === 4);
  controller.abort();
  const settled = Promise.allSettled([...calls, pool.unary(KEYED, noBytes, { signal })]);
  await until(areAllClosed);
  const codes = (await settled).map(({ reason }) => reason.code);
  expect(codes).toEqual(['ABORTED', 'UNKNOWN_OUTCOME', 'ABORTED']);
  await expect(stream.next()).rejects.toMatchObject({ code: 'ABORTED' });
});

it('releases a stream that returns while it waits, or that sends nothing in time', async () => {
  const pool = cluster.pool();
  cluster.handle = () => undefined;
  const stream = pool.stream(READ, noBytes, {});
  const pending = stream.next();
  await until(() => cluster.received.length === 1);
  expect([(await stream.return()).done, (await pending).done]).toEqual([true, true]);
  const late = pool.stream(READ, noBytes, { timeoutMs: 50 }).next();
  await expect(late).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' });
  await until(areAllClosed);
});

it('slows a stream down to its consumer, and delivers all of it', async () => {
  const pool = cluster.pool();
  const message = new Uint8Array(100_000);
  let sent = 0;
  cluster.handle = ({ stream, send, end }) => {
    const pump = () => {
      if (sent++ < 200) send(message);
      else end(0);
    };
    stream.on('drain', pump);
    pump();
  };
  const stream = pool.stream(READ, noBytes, {});
  await stream.next();
  expect(await untilSteady(() => sent, 30)).toBeLessThan(100);
  let count = 1;
  for await (const _ of stream) count += 1;
  expect(count).toBe(200);
});

it.each([14, 16])(
  'retries a stream until its first message, then reports %d as a loss',
  async (status) => {
    cluster.handle = ({ end, send }) => (cluster.received.length < 3 ? end(14) : send());
    const stream = cluster.pool().stream(READ, noBytes, {});
    await stream.next();
    cluster.received[2].send();
    cluster.received[2].end(status);
    expect((await stream.next()).done).toBe(false);
    await expect(stream.next()).rejects.toMatchObject({ code: 'UNAVAILABLE' });
    expect(cluster.received).toHaveLength(3);
  },
);

it("takes a proxy's UNIMPLEMENTED for a missing route, but not a node's", async () => {
  const pool = cluster.pool();
  cluster.handle = ({ end, respond }) => (cluster.received.length < 3 ? end(12) : respond());
  await pool.unary(WRITE, noBytes, {});
  const unknownMethod = { 'grpc-message': 'The server does not implement the method /test/write' };
  for (const trailers of [unknownMethod, { 'cashe-reason': 'UNIMPLEMENTED' }]) {
    cluster.handle = ({ end }) => end(12, undefined, trailers);
    const rejected = pool.unary(WRITE, noBytes, {});
    await expect(rejected).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  }
  expect(cluster.received).toHaveLength(5);
});

it('ends streams on close, and lets other calls finish', async () => {
  const pool = cluster.pool({ closeTimeoutMs: 600_000 });
  cluster.handle = ({ method, send }) => method === 'read' && send();
  const stream = pool.stream(READ, noBytes, {});
  await stream.next();
  const written = pool.unary(KEYED, noBytes, {});
  await until(() => cluster.received.length === 2);
  const closed = pool.close();
  await expect(stream.next()).rejects.toMatchObject({ code: 'CLOSED' });
  await expect(pool.unary(READ, noBytes, {})).rejects.toMatchObject({ code: 'CLOSED' });
  cluster.received[1].respond();
  await Promise.all([written, closed]);
  await until(() => cluster.nodes[0].sessions.every(({ destroyed }) => destroyed));
});

it('reports why a node rejects the whole connection, which it says only once', async () => {
  const { server } = cluster.nodes[0];
  server.removeAllListeners('stream').on('stream', (stream) => {
    stream.on('error', () => undefined);
    stream.respond({ 'grpc-status': 16, 'grpc-message': 'no certificate' }, { endStream: true });
    stream.session.close();
  });
  await expect(cluster.pool().unary(KEYED, noBytes, {})).rejects.toMatchObject({
    code: 'UNAUTHENTICATED',
    outcome: 'notCommitted',
    message: expect.stringContaining('no certificate'),
  });
});
