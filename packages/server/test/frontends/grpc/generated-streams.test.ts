// The generated client runs locks and streams on the SDK's engine. It must get what the plain stubs
// get from a node, and go on where their streams end.
import { promisify } from 'node:util';
import type { Cashe } from '@cashe/client';
import * as proto from '@cashe/proto';
import { credentials, KVClient, KVService, LocksService } from '@cashe/proto';
import { afterAll, afterEach, beforeAll, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { GrpcSessionSink } from '../../../src/frontends/grpc/session-sink.js';
import type { RunningNode } from '../../../src/index.js';
import { everything, grants, Place } from '../../support/access-node.js';

const place = new Place();
const roles = {
  root: everything,
  app: grants('', 'read', 'write'),
  reader: grants('', 'read'),
  writer: grants('', 'write'),
};
const LONG_MS = 600_000;
const patient = { timeoutMs: 60_000, connectTimeoutMs: 60_000 };
const clients: Record<string, Cashe> = {};
let node: RunningNode;
let channel: KVClient;

beforeAll(async () => {
  node = await place.node({ access: place.policies.of(roles), groups: 2 });
  for (const name of Object.keys(roles)) clients[name] = await place.client(node, name, patient);
  channel = new KVClient(node.clientAddress, credentials.createInsecure());
});
afterEach(() => void jest.restoreAllMocks());
afterAll(async () => {
  channel.close();
  await place.end();
});

const methods = { ...LocksService, watch: KVService.watch, subscribe: KVService.subscribe };

function stubArguments(name: string, request: object, principal: string) {
  const { path, requestSerialize, responseDeserialize } = methods[name];
  const message = Reflect.get(proto, `${path.split('/')[2]}Request`).fromPartial(request);
  return [path, requestSerialize, responseDeserialize, message, place.metadata(principal)];
}

const viaStubs = (name: string, request: object, principal = 'app') =>
  promisify(channel.makeUnaryRequest).apply(channel, stubArguments(name, request, principal));

/** A call that travels on its own also names its node. */
const ownError = ({ code, reason, outcome, message }) => {
  const text = message.replace(`${code}: `, '').replace(` (${node.clientAddress})`, '');
  return { error: [code, reason, outcome, text] };
};
const stockError = ({ details, metadata }) => {
  const [code, reason, outcome] = ['code', 'reason', 'outcome'].map(
    (name) => metadata.get(`cashe-${name}`)[0],
  );
  return { error: [code, reason, outcome.replace('_c', 'C'), details.replace(`${code}: `, '')] };
};

const mostly = <T>(usual: readonly T[], odd: readonly T[]): fc.Arbitrary<T> =>
  fc.oneof(
    { weight: 12, arbitrary: fc.constantFrom(...usual) },
    { weight: 1, arbitrary: fc.constantFrom(...odd) },
  );
const principals = mostly(['app', 'app', 'root'], ['reader', 'writer']);
const TOO_LONG = 'k'.repeat(17_000);

it('gets the responses and errors of the stubs for random lock calls', async () => {
  const claim = fc.record({
    key: mostly(['1', '2'], ['', TOO_LONG, 'value', 'hash']),
    owner: mostly(['a', 'b'], ['', 'o'.repeat(257)]),
    name: mostly([''], ['ünï', 'n'.repeat(257)]),
    ttlMs: mostly([LONG_MS], [2 * LONG_MS, 2 ** 31]),
  });
  const call = fc.record({
    name: fc.constantFrom('acquire', 'acquire', 'renew', 'release', 'release', 'getHolder'),
    principal: principals,
    claim,
    token: fc.constantFrom('last', 'last', 0, 1),
    waitMs: mostly([0], [1]),
  });
  const sideOf = (prefix: string, send) => {
    const tokens = new Map<string, number>();
    return async ({ name, principal, claim: given, token, waitMs }) => {
      const key = given.key ? `${prefix}${given.key}` : '';
      const claim = { ...given, key };
      const held = { claim, token: token === 'last' ? (tokens.get(key) ?? 1) : token };
      const request = { acquire: { claim, waitMs }, getHolder: { key } }[name] ?? held;
      const { token: next, validMs, ...rest } = await send(name, request, principal);
      const isNew = next !== undefined && next !== tokens.get(key);
      if (isNew) tokens.set(key, next);
      const result = { ...rest, isNew, validity: validMs && Math.round(validMs / LONG_MS) };
      return JSON.parse(JSON.stringify(result).replaceAll(prefix, ''));
    };
  };
  const own = sideOf('X/', (name, request, principal) =>
    clients[principal].grpc.locks[name](request).catch(ownError),
  );
  const stock = sideOf('Y/', (...args) => viaStubs(...args).catch(stockError));
  for (const prefix of ['X/', 'Y/']) {
    await clients.root.set(`${prefix}value`, 'v'.repeat(1_000));
    await clients.root.commands.hset(`${prefix}hash`, { a: '1' });
  }
  const seen = new Set<string>();
  for (const step of fc.sample(call, 800)) {
    const [result, expected] = await Promise.all([own(step), stock(step)]);
    expect({ step, result }).toEqual({ step, result: expected });
    seen.add(result.error?.[1] ?? step.name);
  }
  const kinds = ['acquire', 'renew', 'release', 'getHolder', 'LOCK_HELD', 'LOCK_LOST'];
  expect([...seen]).toEqual(expect.arrayContaining([...kinds, 'PERMISSION_DENIED']));
});

let openedCount = 0;

/** The same stream through both clients. `read` resolves to a response or an error. */
function openBoth(name: string, request: object, principal: string) {
  const { kv, locks } = clients[principal].grpc;
  const options = openedCount++ % 2 === 0 ? {} : { metadata: { 'x-request': '1' } };
  const own = { ...kv, ...locks }[name](request, options);
  const call = channel.makeServerStreamRequest(...stubArguments(name, request, principal));
  const stock = call.on('error', () => undefined)[Symbol.asyncIterator]();
  const reader = (stream, errorOf) => () => stream.next().then(({ value }) => value, errorOf);
  const end = (): unknown => Promise.all([own.return(), call.cancel()]);
  return { readers: [reader(own, ownError), reader(stock, stockError)], end };
}

/** Reads until `isLast`, however responses group the items. Returns their bytes as hex. */
async function readUntil(read, itemsOf, isLast): Promise<unknown[]> {
  const items = [];
  while (!items.some(isLast)) items.push(...itemsOf(await read()));
  const hex = function (name: string, value: unknown): unknown {
    return ArrayBuffer.isView(this[name]) ? [Buffer.from(this[name]).toString('hex')] : value;
  };
  return JSON.parse(JSON.stringify(items, hex));
}

const clusterIds = (): fc.Arbitrary<string> =>
  mostly(['', '', clients.root.status().clusterId], ['0'.repeat(32)]);

it('gets the responses and errors of the stubs for random watches', async () => {
  const { root } = clients;
  const earlier = root.grpc.kv.watch({});
  const { positions } = (await earlier.next()).value;
  await earlier.return();
  const request = fc.record({
    key: mostly([undefined, undefined, undefined, '{w}z'], [TOO_LONG]),
    prefix: mostly(['', '{w}'], [TOO_LONG]),
    start: mostly(['', '', '{w}b'], [TOO_LONG]),
    previousValues: fc.boolean(),
    keysOnly: fc.boolean(),
    clusterId: clusterIds(),
    positions: mostly([[]], [[{ ...positions.at(-1), revision: 1 }]]),
  });
  const seen = new Set<string>();
  for (const [given, principal] of fc.sample(fc.tuple(request, principals), 80)) {
    const { readers, end } = openBoth('watch', given, principal);
    const sorted = ({ positions = [], ...rest }) => ({
      ...rest,
      positions: positions.toSorted((one, other) => one.group - other.group),
    });
    const [first, expected] = (await Promise.all(readers.map((read) => read()))).map(sorted);
    expect({ given, first }).toEqual({ given, first: expected });
    seen.add(first.error?.[0] ?? 'OK');
    if (first.error === undefined) {
      await Promise.all([
        root.set('{w}a', 'first', { ttlMs: LONG_MS }),
        root.set('{w}c', Uint8Array.of(0xff)),
        root.delete('{w}c'),
        root.commands.hset('{w}h', { field: String(Math.random()) }),
      ]);
      await root.set('{w}z', 'last');
      const itemsOf = ({ changes, positions }) =>
        changes.map((change) => ({ ...change, positions: positions.map(({ group }) => group) }));
      const [own, stock] = await Promise.all(
        readers.map((read) => readUntil(read, itemsOf, ({ key }) => key === '{w}z')),
      );
      expect(own).toEqual(stock);
    }
    await end();
  }
  expect([...seen]).toEqual(expect.arrayContaining(['OK', 'INVALID_ARGUMENT']));
});

it('gets the responses and errors of the stubs for random subscriptions', async () => {
  const binary = Buffer.of(0x6e, 0xff);
  const names = (...usual: unknown[]) => fc.subarray(usual);
  const request = fc.record({
    channels: mostly([['last'], ['news', 'last']], [['last', TOO_LONG]]),
    patterns: names('n*', 'other*'),
    shardChannels: names('news'),
    binaryChannels: names(binary, Buffer.from('news')),
    binaryPatterns: names(Buffer.of(0x2a, 0xff)),
    clusterId: clusterIds(),
  });
  const calls = [[{ channels: [] }, 'app'], ...fc.sample(fc.tuple(request, principals), 50)];
  for (const [given, principal] of calls) {
    const { readers, end } = openBoth('subscribe', given, principal);
    const [first, expected] = await Promise.all(readers.map((read) => read()));
    expect({ given, first }).toEqual({ given, first: expected });
    if (first.error === undefined) {
      const { commands } = clients.root;
      await commands.publish('news', 'tëxt');
      await commands.publish(binary, binary);
      await commands.spublish('news', '');
      await commands.publish('last', '');
      const isLast = ({ channelName }) => channelName.value === 'last';
      const [own, stock] = await Promise.all(
        readers.map((read) => readUntil(read, ({ messages }) => messages, isLast)),
      );
      expect(own).toEqual(stock);
    }
    await end();
  }
});

it.each([
  ['free', 'app'],
  ['X/value', 'reader'],
  ['X/hash', 'app'],
  ['free', 'writer'],
  ['', 'app'],
])('observes %j as %s like the stubs', async (key, principal) => {
  const { readers, end } = openBoth('observe', { key }, principal);
  const [own, stock] = await Promise.all(readers.map((read) => read()));
  expect(own).toEqual(stock);
  await end();
});

it('shares a claim with the stubs, also through a node that reports no principal', async () => {
  const local = clients.app.grpc.locks;
  const claim = { key: 'mixed', owner: 'me', name: 'host', ttlMs: LONG_MS };
  const { token } = await local.acquire({ claim });
  expect((await viaStubs('acquire', { claim })).token).toBe(token);
  await viaStubs('renew', { claim, token });
  await local.renew({ claim, token }, { metadata: { 'x-request': '1' } });
  await expect(clients.root.grpc.locks.renew({ claim, token })).rejects.toMatchObject({
    reason: 'LOCK_LOST',
  });
  const { send } = GrpcSessionSink.prototype;
  jest.spyOn(GrpcSessionSink.prototype, 'send').mockImplementation(function (response, ...rest) {
    const sent = response.kind === 'hello' ? { ...response, principal: undefined } : response;
    return send.call(this, sent, ...rest);
  });
  const { locks } = (await place.client(node, 'app', patient)).grpc;
  expect((await locks.acquire({ claim })).token).toBe(token);
  await locks.release({ claim, token });
  expect(await local.getHolder({ key: 'mixed' })).toEqual({});
});

it('resumes its streams after a restart of the node, also those with metadata', async () => {
  const { kv, locks } = clients.app.grpc;
  const take = async (stream) => (await stream.next()).value;
  const all = [{}, { metadata: { 'x-request': '1' } }].map((options) => ({
    watch: kv.watch({ prefix: 'r:' }, options),
    news: kv.subscribe({ channels: ['news'] }, options),
    holders: locks.observe({ key: 'leader' }, options),
  }));
  await Promise.all(all.flatMap((streams) => Object.values(streams).map(take)));
  await clients.app.set('r:1', '');
  const changesUntil = (watch, last: string) =>
    readUntil(
      () => take(watch),
      ({ changes, gap }) => [...(gap ? ['gap'] : []), ...changes.map(({ key }) => key)],
      (key) => key === last,
    );
  for (const { watch } of all) expect(await changesUntil(watch, 'r:1')).toEqual(['r:1']);
  await node.stop();
  const [listen, raftListen] = [node.clientAddress, node.raftAddress];
  node = await place.node({ access: place.policies.of(roles), groups: 2, listen, raftListen });
  await locks.acquire({ claim: { key: 'leader', owner: 'me', name: 'host', ttlMs: LONG_MS } });
  for (const { watch, news, holders } of all) {
    expect(await take(news)).toEqual({ subscribed: false, gap: 2, messages: [] });
    while ((await take(holders)).holder?.name !== 'host');
    // The node has lost its history of changes, so the next one must follow the watch's return.
    await take(watch);
  }
  await clients.app.set('r:2', '');
  for (const { watch, news, holders } of all) {
    expect((await changesUntil(watch, 'r:2')).filter((key) => key !== 'gap')).toEqual(['r:2']);
    await Promise.all([watch.return(), news.return(), holders.return()]);
  }
});

it('ends its streams when no node accepts its token any more', async () => {
  const { kv, locks } = clients.reader.grpc;
  const openWith = (options: object) => [
    kv.watch({}, options),
    kv.subscribe({ channels: ['a'] }, options),
    locks.observe({ key: 'a' }, options),
  ];
  const streams = [{}, { metadata: { 'x-request': '1' } }].flatMap(openWith);
  const codes = streams.map(async (stream) => {
    await stream.next();
    return async () => {
      for await (const _ of stream);
    };
  });
  const drains = await Promise.all(codes);
  const { reader: _, ...others } = roles;
  await place.setPolicy(node, place.policies.of(others));
  for (const drain of drains)
    await expect(drain()).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
});
