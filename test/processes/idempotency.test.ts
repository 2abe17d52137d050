// A generated gRPC client with the shipped service config loses a node that has run its writes.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createConnection, createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterProcess, waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { IncrementRequest, KVClient, SetRequest } from '@cashe/proto';
import { credentials, Metadata } from '@grpc/grpc-js';

const CALLS = 48;
const config = readFileSync(join(__dirname, '../../proto/grpc-service-config.json'), 'utf8');
let cluster: ClusterProcess;
let cashe: Cashe;
const closers: (() => void)[] = [];

beforeAll(async () => {
  cluster = await ClusterProcess.start();
  cashe = await connect({
    endpoints: cluster.endpoints,
    timeoutMs: 60_000,
    connectTimeoutMs: 60_000,
  });
});
afterAll(async () => {
  for (const close of closers) close();
  await cashe?.close();
  await cluster?.stop('kill');
});

/** Passes connections on to a node, and can drop its responses. */
async function relayTo(address: string) {
  const relay = { address: '', isDropping: false, hasCalls: false };
  const server = createServer((client) => {
    const node = createConnection(Number(address.split(':')[1]), '127.0.0.1');
    client.on('data', (bytes) => (relay.hasCalls ||= bytes.includes('warm-up'))).pipe(node);
    node.on('data', (bytes) => relay.isDropping || client.write(bytes));
    node.on('error', () => undefined).on('close', () => client.destroy());
    client.on('error', () => undefined).on('close', () => node.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  closers.push(() => server.close());
  relay.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return relay;
}

it('counts exactly only with idempotency keys when the leader is killed', async () => {
  const leader = await cluster.leader();
  const relay = await relayTo(leader.clientAddress);
  const addresses = cluster.nodes.map((one) =>
    one === leader ? relay.address : one.clientAddress,
  );
  const options = { 'grpc.service_config': config, 'grpc.enable_http_proxy': 0 };
  const kv = new KVClient(`ipv4:${addresses}`, credentials.createInsecure(), options);
  closers.push(() => kv.close());
  const keyed = () => Metadata.fromHttp2Headers({ 'idempotency-key': randomUUID() });
  const add = (key: string, metadata = new Metadata()) =>
    promisify(kv.increment).call(kv, IncrementRequest.fromPartial({ key }), metadata);
  const create = (key: string) =>
    promisify(kv.set).call(kv, SetRequest.fromPartial({ key, ifAbsent: true }), keyed());
  const all = (call) => Promise.all(Array.from({ length: CALLS }, (_, at) => call(at)));
  while (!relay.hasCalls) await add('warm-up');

  relay.isDropping = true;
  const calls = Promise.all([
    all(() => add('keyed', keyed())),
    all((at) => create(`new:${at}`)),
    all(() => add('plain')),
  ]);
  await waitUntil(
    'the writes',
    60_000,
    async () => Number(await cashe.get('plain')) >= CALLS || undefined,
  );
  await leader.kill();
  const [counts, created] = await calls;

  expect(await cashe.get('keyed')).toBe(`${CALLS}`);
  expect(new Set(counts.map(({ count }) => count)).size).toBe(CALLS);
  expect(created.filter((one) => one.conditionFailed)).toEqual([]);
  expect(Number(await cashe.get('plain'))).toBeGreaterThan(CALLS);
}, 120_000);
