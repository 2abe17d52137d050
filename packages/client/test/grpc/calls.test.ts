import { getEventListeners } from 'node:events';
import { CasheError, CasheGrpcError, connectGrpc } from '@cashe/client/grpc';
import { descriptorSetBase64, InterceptingCall, Metadata } from '@cashe/proto';
import { loadFileDescriptorSetFromBuffer } from '@grpc/proto-loader';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { until } from '../../../server/test/support/until.js';
import { FakeCluster, failure } from './support/fake-nodes.js';

let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await FakeCluster.start(1);
});
afterEach(() => cluster.stop());

const rejection = { code: 'INVALID_ARGUMENT', outcome: 'notCommitted' };

it('has every RPC of cashe.v1 except Session', async () => {
  const definitions = loadFileDescriptorSetFromBuffer(Buffer.from(descriptorSetBase64, 'base64'));
  const declared = Object.values(definitions)
    .flatMap((definition) => Object.values(definition).map((method) => method?.path))
    .filter((path) => path?.startsWith('/cashe.v1.') && !path.endsWith('/Session'))
    .map((path) => path.slice('/cashe.v1.'.length).toLowerCase());
  const present = Object.entries(await cluster.connect()).flatMap(([service, methods]) =>
    Object.keys(methods).map((method) => `${service}/${method}`.toLowerCase()),
  );
  expect(declared).toContain('sortedsets/range');
  expect(present.sort()).toEqual(declared.sort());
});

it.each([
  ['set', { key: 'k', ttl: 5 }, 'SetRequest has no field "ttl"'],
  ['set', { key: 'k', ttl_ms: 5 }, 'did you mean ttlMs?'],
  ['set', { key: 'k', value: 'text' }, 'SetRequest.value must be a Uint8Array'],
  ['set', { key: 1 }, 'SetRequest.key must be a string'],
  ['set', { key: '\ud800' }, 'unpaired surrogates'],
  ['set', { key: 'k', ttlMs: 1.5 }, 'ttlMs must be an integer from 0'],
  ['set', { key: 'k', ttlMs: -1 }, 'ttlMs must be an integer from 0'],
  ['set', { key: 'k', ifAbsent: 'false' }, 'must be true or false'],
  ['get', 'k', 'GetRequest must be an object: { key,'],
  ['get', { key: 'k', consistency: 'STALE' }, 'STALE (2)'],
  ['getMany', { keys: 'k' }, 'keys must be an array'],
  ['getMany', { keys: ['k', undefined] }, 'keys[1] must be a string'],
  ['setMany', { entries: [{ key: 'k', tags: ['t'] }] }, 'entries[0].tags must be an object'],
  ['transaction', { ops: [{ kind: { set: {} } }] }, 'must be { $case, value }'],
  ['transaction', { ops: [{ kind: { $case: 'set' } }] }, 'kind.value must be an object'],
])('rejects %s of %j before it sends anything', async (method, request, message) => {
  const { kv } = await cluster.connect();
  const error = await kv[method](request).catch((error) => error);
  expect(error).toMatchObject({ ...rejection, message: expect.stringContaining(message) });
  expect(cluster.received).toEqual([]);
});

it.each([
  [{ deadline: 5 }, 'has no option "deadline"'],
  [{ timeoutMs: 0 }, 'timeoutMs of a gRPC call must be'],
  [{ signal: new AbortController() }, 'must be an AbortSignal'],
  [{ metadata: { 'a b': 'c' } }, 'the metadata "a b"'],
  [{ metadata: { a: 'secret\n' } }, 'the metadata "a"'],
  [{ metadata: { a: 1 } }, 'the metadata "a"'],
  [{ metadata: { Connection: 'close' } }, 'the metadata Connection is reserved'],
  [new Metadata(), 'it takes timeoutMs, signal, metadata'],
])('rejects the call options %j', async (options, message) => {
  const { kv } = await cluster.connect();
  const error = await kv.get({ key: 'k' }, options).catch((error) => error);
  expect(error).toMatchObject({ ...rejection, message: expect.stringContaining(message) });
  expect([error.message.includes('secret'), cluster.received]).toEqual([false, []]);
});

it.each([
  [{ failOpen: true }, 'connectGrpc has no option "failOpen"'],
  [{ interceptors: [1] }, 'an array of functions'],
  [{ tls: { cert: 'a.crt' } }, 'must be given together'],
  [{ token: 'a b' }, 'the token'],
])('rejects the options %j', async (options, message) => {
  await expect(connectGrpc(cluster.nodes[0].address, options)).rejects.toMatchObject({
    ...rejection,
    message: expect.stringContaining(message),
  });
  expect(cluster.nodes[0].watches.size).toBe(0);
});

it('names the cause if no node responds', async () => {
  const { address, server } = cluster.nodes[0];
  server.forceShutdown();
  const { kv, close } = await connectGrpc(address, { lazy: true });
  await until(async () => {
    const error = await kv.set({ key: 'k' }, { timeoutMs: 50 }).catch((error) => error);
    expect(error).toMatchObject({ code: 'UNAVAILABLE', outcome: 'notCommitted' });
    return error.message.includes('ECONNREFUSED');
  });
  await close();
  await expect(connectGrpc(address, { connectTimeoutMs: 20 })).rejects.toBeInstanceOf(CasheError);
});

it('passes on metadata, interceptors and channel options', async () => {
  const start = (metadata, listener, next) => {
    metadata.set('intercepted', 'yes');
    next(metadata, listener);
  };
  const { kv } = await cluster.connect({
    token: 'secret',
    interceptors: [(options, next) => new InterceptingCall(next(options), { start })],
    channelOptions: { 'grpc.primary_user_agent': 'shop' },
  });
  await kv.set({ key: 'k' }, { metadata: { 'idempotency-key': ' order-7 ' } });
  await kv.get({ key: 'k' }, { metadata: Metadata.fromHttp2Headers({ tenant: 'a' }) });
  const [written, read] = cluster.received.map(({ metadata }) => metadata);
  expect(written).toMatchObject({ 'idempotency-key': 'order-7', authorization: 'Bearer secret' });
  expect(written).not.toHaveProperty('cashe-unique-key');
  expect(read).toMatchObject({ tenant: 'a', intercepted: 'yes' });
  expect(read['user-agent']).toMatch(/^shop /);
});

it('repeats a rejected call once the token has changed', async () => {
  let token = 'old';
  const { kv } = await cluster.connect({ token: () => token });
  cluster.handle = ({ metadata, fail, respond }) =>
    metadata.authorization === 'Bearer new' ? respond() : fail(failure(16, 'not_committed'));
  await expect(kv.set({ key: 'k' })).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  token = 'new';
  await kv.set({ key: 'k' });
  expect(cluster.received).toHaveLength(3);
});

it("reports a rejection's reason, with the original error as its cause", async () => {
  const { locks } = await cluster.connect();
  cluster.handle = ({ fail }) => fail(failure(9, 'not_committed', { 'cashe-reason': 'LOCK_HELD' }));
  await expect(locks.acquire({ claim: { key: 'k' } })).rejects.toMatchObject({
    code: 'CONDITION_FAILED',
    outcome: 'notCommitted',
    reason: 'LOCK_HELD',
    key: 'k',
    cause: { code: 9, details: 'scripted' },
  });
});

it('has the reason on a subclass, so that programs may give CasheError their own', async () => {
  const { kv } = await cluster.connect();
  cluster.handle = ({ fail }) => fail(failure(9, 'not_committed', { 'cashe-reason': 'WRONGTYPE' }));
  const error = await kv.get({ key: 'k' }).catch((thrown) => thrown);
  const plain = new CasheError('CLOSED', 'closed', error);
  expect(plain).not.toHaveProperty('reason');
  expect(plain).not.toBeInstanceOf(CasheGrpcError);
  expect(error).toBeInstanceOf(CasheGrpcError);
  expect(error).toBeInstanceOf(CasheError);
});

it.each([
  [({ lists }) => lists.pop({ keys: ['k'], waitMs: 50_000 })],
  [({ kv }) => kv.execute({ args: ['BLPOP', 'k', '50'] })],
])("adds a request's wait to the default timeout: %s", async (send) => {
  const client = await cluster.connect();
  const withoutWaitMs = Date.now() + 60_000;
  await send(client);
  expect(cluster.received[0].call.getDeadline()).toBeGreaterThan(withoutWaitMs + 49_000);
});

it('goes on with a new token after the node has ended its streams for the old one', async () => {
  let token = 'old';
  const { kv } = await cluster.connect({ token: () => token });
  const stream = kv.watch({ key: 'k' });
  await stream.next();
  token = 'new';
  const retired = failure(16, 'not_committed');
  for (const watch of cluster.nodes[0].watches) watch.emit('error', retired);
  cluster.received[0].fail(retired);
  await expect(stream.next()).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  await kv.get({ key: 'k' });
  expect(cluster.received.at(-1).metadata.authorization).toBe('Bearer new');
});

it('ends calls and streams when their signal aborts, and leaves no listener', async () => {
  const { kv } = await cluster.connect();
  const controller = new AbortController();
  const { signal } = controller;
  await kv.get({ key: 'k' }, { signal });
  expect(getEventListeners(signal, 'abort')).toEqual([]);
  const stream = kv.watch({ key: 'k' }, { signal });
  await stream.next();
  cluster.handle = () => undefined;
  const calls = [kv.get({ key: 'k' }, { signal }), kv.set({ key: 'k' }, { signal }), stream.next()];
  await until(() => cluster.received.length === 4);
  controller.abort();
  calls.push(kv.set({ key: 'k' }, { signal }));
  const codes = (await Promise.allSettled(calls)).map(({ reason }) => reason.code);
  expect(codes).toEqual(['ABORTED', 'UNKNOWN_OUTCOME', 'ABORTED', 'ABORTED']);
  await until(() => cluster.received.slice(1).every(({ call }) => call.cancelled));
});

it('cancels a stream that its loop leaves, or that sends nothing in time', async () => {
  const { kv } = await cluster.connect();
  for await (const _ of kv.watch({ key: 'k' })) break;
  cluster.handle = () => undefined;
  const late = kv.watch({ key: 'k' }, { timeoutMs: 50 }).next();
  await expect(late).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' });
  await until(() => cluster.received.every(({ call }) => call.cancelled));
});

it('ends streams on close, and lets other calls finish', async () => {
  const { kv, close } = await cluster.connect({ closeTimeoutMs: 60_000 });
  const stream = kv.watch({ key: 'k' });
  await stream.next();
  cluster.handle = () => undefined;
  const written = kv.set({ key: 'k' });
  await until(() => cluster.received.length === 2);
  const closed = close();
  await expect(stream.next()).rejects.toMatchObject({ code: 'CLOSED' });
  await expect(kv.get({ key: 'k' })).rejects.toMatchObject({ code: 'CLOSED' });
  cluster.received[1].respond({ revision: 3 });
  expect((await written).revision).toBe(3);
  await closed;
  await until(() => cluster.nodes[0].watches.size === 0);
});
