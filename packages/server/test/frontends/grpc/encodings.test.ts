// Protobuf libraries differ in the bytes that they write for a request, and a node must not care.
// Each of two clusters gets the same requests, one as ts-proto writes them and one rewritten.
import { promisify } from 'node:util';
import { equals, fromBinary, ScalarType } from '@bufbuild/protobuf';
import { decodeSessionRequest, decodeWatchQuery } from '@cashe/codec';
import * as main from '@cashe/proto';
import * as data from '@cashe/proto/data';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { methods } from '../../../../client/test/grpc/support/schema.js';
import { clusterDefinition } from '../../../src/frontends/grpc/cluster-definition.js';
import { decodeQuery } from '../../../src/frontends/grpc/subscribe-service.js';
import { startRedisNodes } from '../../support/redis-nodes.js';
import { comparable } from './support/comparable.js';
import {
  bytesOf,
  messageNamed,
  REWRITES,
  Rewriter,
  varint,
} from './support/equivalent-encodings.js';
import { requestsOf, unaryMethods } from './support/random-requests.js';

const stubs = { ...main, ...data };
const stops = [];
const channels: main.KVClient[] = [];
beforeAll(async () => {
  while (channels.length < 2) {
    const cluster = await startRedisNodes(1);
    const channel = new main.KVClient(
      cluster.nodes[0].clientAddress,
      main.credentials.createInsecure(),
    );
    channels.push(channel);
    stops.push(
      () => cluster.stop(),
      () => channel.close(),
    );
  }
});
afterAll(async () => {
  for (const stop of stops.reverse()) await stop();
});

const choices = fc.sample(fc.noBias(fc.nat()), 10_007);
let drawn = 0;
const rewriter = new Rewriter((count) => choices[drawn++ % choices.length] % count);

/** Returns two encodings of a message. A protobuf library confirms that they are equivalent. */
function encodingsOf(name: string, message: object): [Buffer, Buffer] {
  const type = messageNamed(name);
  const plain = Buffer.from(stubs[name].encode(stubs[name].fromPartial(message)).finish());
  const rewritten = rewriter.rewrite(type, plain);
  const read = (bytes) => fromBinary(type, Uint8Array.from(bytes), { readUnknownFields: false });
  expect(equals(type, read(plain), read(rewritten))).toBe(true);
  return [plain, rewritten];
}

function send(channel, { path, response }, bytes: Buffer, metadata = {}) {
  const call = promisify(channel.makeUnaryRequest).bind(channel);
  const headers = main.Metadata.fromHttp2Headers(metadata);
  const limits = { deadline: Date.now() + 60_000 };
  return call(
    path,
    Buffer.from,
    (reply) => stubs[response].decode(reply),
    bytes,
    headers,
    limits,
  ).then(comparable, ({ code, details }) => ({ failed: code, details }));
}

function attempt(decode: (bytes: Buffer) => unknown, bytes: Buffer) {
  try {
    return comparable(decode(bytes));
  } catch (error) {
    return { failed: error.message };
  }
}

const rpcsOf = (service: string) =>
  Object.entries(methods[service]).map(([name, rpc]) => ({ ...rpc, service, name }));
const unaryLocks = rpcsOf('locks').filter(({ isStream }) => !isStream);
const samples = (rpc, numRuns: number) =>
  fc.sample(fc.noBias(requestsOf([rpc])), numRuns).map(([, request]) => request);

it('responds alike to the encodings of a request for data or locks', async () => {
  // Half of the nested messages are in these, and most random transactions are invalid.
  const runsOf = ({ name }) => ({ transaction: 400, set: 40, increment: 40 })[name] ?? 8;
  const calls = [...unaryMethods, ...unaryLocks]
    .flatMap((rpc) => samples(rpc, runsOf(rpc)).map((request, turn) => ({ rpc, request, turn })))
    .sort((a, b) => a.turn - b.turn);
  const served = [];
  for (const { rpc, request } of calls) {
    const encodings = encodingsOf(rpc.request, request);
    const [expected, result] = await Promise.all(
      channels.map((channel, at) => send(channel, rpc, encodings[at])),
    );
    const call = { path: rpc.path, bytes: encodings[1].toString('hex') };
    expect({ ...call, result }).toEqual({ ...call, result: expected });
    if (!('failed' in result)) served.push(rpc.name);
  }
  expect(served.length).toBeGreaterThan(300);
  expect(served.filter((name) => name === 'transaction').length).toBeGreaterThan(10);
}, 240_000);

// Random admin calls would wreck the clusters, and a stream's response hardly shows its request.
it('decodes the encodings of any other request alike', () => {
  const namesOf = (bytes) => {
    const { names, clusterId } = decodeQuery(bytes);
    return { clusterId, names: Object.values(names).map((list) => list.sort()) };
  };
  const decoders = [
    ...rpcsOf('cluster').map((rpc) => [rpc, clusterDefinition[rpc.name].requestDeserialize]),
    [{ ...methods.kv.watch, service: 'kv' }, decodeWatchQuery],
    [{ ...methods.kv.subscribe, service: 'kv' }, namesOf],
  ];
  for (const [rpc, decode] of decoders) {
    for (const request of samples(rpc, 30)) {
      const [plain, rewritten] = encodingsOf(rpc.request, request);
      const call = { path: rpc.path, bytes: rewritten.toString('hex') };
      expect({ ...call, decoded: attempt(decode, rewritten) }).toEqual({
        ...call,
        decoded: attempt(decode, plain),
      });
    }
  }
  // Only the Session stream has lists of numbers.
  const lists = [
    [1, 'ClientHello', { protocolVersions: [1, 300] }],
    [6, 'TermsRequest', { groups: [0, 1, 300] }],
  ] as const;
  for (const [number, name, body] of Array(20).fill(lists).flat()) {
    const [plain, rewritten] = encodingsOf(name, body).map((bytes) =>
      decodeSessionRequest(Buffer.from(bytesOf([{ number, wireType: 2, payload: [...bytes] }]))),
    );
    expect(rewritten).toEqual(plain);
  }
  expect([...rewriter.used].sort()).toEqual([...REWRITES].sort());
});

it('takes another encoding of a transaction for a repeat of it', async () => {
  const increment = { key: 'repeated', step: { by: 5, renewTtl: false } };
  const request = { ops: [{ kind: { $case: 'increment', value: increment } }] };
  for (let repeat = 0; repeat < 5; repeat++) {
    const [, bytes] = encodingsOf('TransactionRequest', request);
    const response = await send(channels[0], methods.kv.transaction, bytes, {
      'idempotency-key': 'once',
    });
    expect(response).toMatchObject({ results: [{ count: 5 }] });
  }
});

/** Each uint64 of a message, at any depth, with a message in which only that field is set. */
function largeNumbersIn(type): { name: string; bytes: number[] }[] {
  return type.fields.flatMap(({ name, number, scalar, message }) => {
    if (scalar === ScalarType.UINT64) {
      return { name, bytes: bytesOf([{ number, wireType: 0, payload: varint(2n ** 53n) }]) };
    }
    const isPublic = type.name !== 'Op' || /^(set|delete|get|touch|increment)$/.test(name);
    return (message && isPublic ? largeNumbersIn(message) : []).map((inner) => ({
      ...inner,
      bytes: bytesOf([{ number, wireType: 2, payload: inner.bytes }]),
    }));
  });
}

it('names the field of a number above 2^53 - 1', async () => {
  const named = [];
  const admin = rpcsOf('cluster').filter(({ isStream }) => !isStream);
  for (const rpc of [...unaryMethods, ...unaryLocks, ...admin]) {
    for (const { name, bytes } of largeNumbersIn(messageNamed(rpc.request))) {
      const { failed, details } = await send(channels[0], rpc, Buffer.from(bytes));
      expect([rpc.path, failed, details]).toEqual([rpc.path, 3, expect.stringContaining(name)]);
      expect(details).toContain('above 2^53 - 1');
      named.push(name);
    }
  }
  expect(named).toEqual(expect.arrayContaining(['ttl_ms', 'token', 'bytes_max', 'offset']));
  const [{ bytes }] = largeNumbersIn(messageNamed('WatchRequest'));
  expect(() => decodeWatchQuery(Buffer.from(bytes))).toThrow('revision is truncated or above');
});
