// A grpc-js client that compresses with gzip, against a real node with an access policy.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { gzipSync } from 'node:zlib';
import { Code, decodeSessionResponse, encodeSessionRequest } from '@cashe/codec';
import { HealthClient, KVClient, KVService, WatchRequest } from '@cashe/proto';
import { compressionAlgorithms, credentials, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { RunningNode } from '../../../src/index.js';
import { everything, Place } from '../../support/access-node.js';
import { failure, Messages, responseOf } from '../../support/api-fixture.js';
import { clientHello, getOps } from '../../support/session-client.js';

const MIB = 1024 * 1024;
const options = { 'grpc.default_compression_algorithm': compressionAlgorithms.gzip };
const place = new Place();
const root = place.metadata('root');
let node: RunningNode;
let kv: KVClient;
let health: HealthClient;

beforeAll(async () => {
  node = await place.node({
    maxValueBytes: MIB,
    maxRequestBytes: MIB,
    access: place.policies.of({ root: everything }),
  });
  kv = new KVClient(node.clientAddress, credentials.createInsecure(), options);
  health = new HealthClient(node.clientAddress, credentials.createInsecure(), options);
});
afterAll(() => {
  for (const client of [kv, health]) client.close();
  return place.end();
});

const set = (key, value, metadata = root) => {
  const request = KVService.set.requestDeserialize(Buffer.alloc(0));
  return (done) => kv.set({ ...request, key, value }, metadata, done);
};

it('stores values of all sizes, also at the same time', async () => {
  const values = [0, 1, 100_000, MIB].flatMap((size) => [
    randomBytes(size),
    Buffer.alloc(size, 'ab'),
  ]);
  await Promise.all(values.map((value, at) => responseOf(set(`k${at}`, value))));
  const sdk = await place.client(node, 'root', { timeoutMs: 100_000 });
  const stored = await sdk.getMany(
    values.map((_, at) => `k${at}`),
    { as: 'bytes' },
  );
  expect(values.filter((value, at) => !value.equals(stored[at]))).toEqual([]);
});

it.each([KVService.get.path, KVService.session.path, KVService.watch.path])(
  'lists gzip in the response to a compressed call of %s',
  async (path) => {
    const session = connect(`http://${node.clientAddress}`);
    const message = gzipSync(Buffer.from('\n\x01k'));
    const call = session.request({
      ...root.getMap(),
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      'grpc-encoding': 'gzip',
    });
    call.end(Buffer.of(1, 0, 0, 0, message.length, ...message));
    const [headers] = await once(call, 'response').finally(() => session.destroy());
    expect(headers['grpc-accept-encoding']).toBe('identity,gzip');
  },
);

it('serves a watch, and health checks without a token', async () => {
  const call = kv.watch(WatchRequest.fromPartial({ key: 'watched' }), root);
  const responses = new Messages(call);
  await responses.next();
  await responseOf(set('watched', Buffer.from('v')));
  let changes = [];
  while (changes.length === 0) ({ changes } = await responses.next());
  call.cancel();
  expect(changes).toMatchObject([{ key: 'watched' }]);
  expect(await responseOf((done) => health.check({ service: '' }, done))).toEqual({ status: 1 });
});

it('serves the large and small messages of a Session stream', async () => {
  const encode = (request) => Buffer.from(encodeSessionRequest(request));
  const call = kv.makeBidiStreamRequest(
    KVService.session.path,
    encode,
    decodeSessionResponse,
    root,
  );
  const responses = new Messages(call);
  const read = { kind: 'read', group: 0, consistency: 1 };
  const counts = [1, 1000, 2];
  call.write(clientHello);
  for (const count of counts) {
    const keys = Array.from({ length: count }, (_, at) => String(at).padEnd(500));
    call.write({ ...read, transmission: count, remainingMs: 60_000, ops: getOps(...keys) });
  }
  const served = new Map();
  while (served.size < counts.length) {
    const { kind, transmission, code, results } = await responses.next();
    if (kind === 'read') served.set(transmission, [code, results.length]);
  }
  call.cancel();
  expect(served).toEqual(new Map(counts.map((count) => [count, [Code.OK, count]])));
});

it('applies the size limit to the inflated message', async () => {
  const { code, details, metadata } = await failure(set('huge', Buffer.alloc(20 * MIB)));
  expect([code, metadata.get('cashe-code'), metadata.get('cashe-outcome')]).toEqual([
    status.INVALID_ARGUMENT,
    ['TOO_LARGE'],
    ['not_committed'],
  ]);
  expect(details).toMatch(/^the message exceeds \d+ bytes/);
});

it.each([
  ['an unknown token', 'stranger'],
  ['an anonymous caller without permissions', undefined],
])('inflates no large message for %s', async (_, name) => {
  // Health checks need no permission, so only the check before inflating can reject this one.
  const request = { service: 'x'.repeat(100_000) };
  const error = await failure((done) => health.check(request, place.metadata(name), done));
  expect(error.code).toBe(status.UNAUTHENTICATED);
});
