// The generated client runs most calls itself. Whatever the request, it must get what the plain
// stubs get from a node. Each side has a cluster of its own, and both receive the same requests.
import { promisify } from 'node:util';
import { connectGrpc, type GrpcClient } from '@cashe/client/grpc';
import * as main from '@cashe/proto';
import * as data from '@cashe/proto/data';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { fields } from '../../../../client/test/grpc/support/schema.js';
import { startRedisNodes } from '../../support/redis-nodes.js';
import { comparable } from './support/comparable.js';
import { requestsOf, unaryMethods } from './support/random-requests.js';

const stubs = { ...main, ...data };
const stops = [];
afterAll(async () => {
  for (const stop of stops.reverse()) await stop();
});

async function start() {
  const cluster = await startRedisNodes(1, {}, { cluster: { groups: 2 } });
  stops.push(() => cluster.stop());
  return cluster.nodes[0].clientAddress;
}

let generated: GrpcClient;
let channel: main.KVClient;
beforeAll(async () => {
  const [one, other] = [await start(), await start()];
  generated = await connectGrpc(one, { timeoutMs: 60_000, connectTimeoutMs: 60_000 });
  channel = new main.KVClient(other, main.credentials.createInsecure());
  stops.push(generated.close, () => channel.close());
});

function withBuffers(value) {
  if (ArrayBuffer.isView(value)) expect(Buffer.isBuffer(value)).toBe(true);
  else if (typeof value === 'object') Object.values(value).forEach(withBuffers);
  return value;
}

/** The client fails a call whose entries were rejected, where the stubs only report them. */
function withRejections(stock, { entryStatuses }) {
  const entries = stock[entryStatuses] ?? [];
  const rejections = entries.map(({ code, message }) => (code === main.Code.OK ? '' : message));
  return rejections.some(Boolean) ? { rejections } : stock;
}

/** The client sends bare keys as entries, so that each gets a status. */
function expanded(type, request) {
  const { name, shortFor } = fields[type].find((field) => field.shortFor) ?? {};
  if (request[name] === undefined) return request;
  const items = [...request[name].map((key) => ({ key })), ...(request[shortFor] ?? [])];
  return { ...request, [name]: [], [shortFor]: items };
}

const textOf = (error) =>
  error.message.replace(`${error.code}: `, '').replace(/ \(127\.0\.0\.1:\d+\)$/, '');

function failureOf(error) {
  const { reason, code, outcome, errors } = error;
  if (/ entries failed; /.test(error.message))
    return { rejections: errors.map((one) => (one ? textOf(one) : '')) };
  return { failed: reason, code, outcome, message: textOf(error) };
}

const viaClient = ({ service, name }, request, options) =>
  generated[service][name](request, options).then((one) => comparable(withBuffers(one)), failureOf);

function viaStubs({ path, name, request: type }, request, { metadata = {} } = {}) {
  const { requestSerialize, responseDeserialize } = stubs[`${path.split(/[./]/)[3]}Service`][name];
  const send = promisify(channel.makeUnaryRequest).bind(channel);
  const limits = { deadline: Date.now() + 60_000 };
  const message = stubs[type].fromPartial(expanded(type, request));
  return send(
    path,
    requestSerialize,
    responseDeserialize,
    message,
    main.Metadata.fromHttp2Headers(metadata),
    limits,
  ).then(comparable, ({ details, metadata }) => ({
    failed: metadata.get('cashe-reason')[0],
    code: metadata.get('cashe-code')[0],
    outcome: metadata.get('cashe-outcome')[0].replace('_c', 'C'),
    message: details,
  }));
}

it('gets the responses and errors of the stubs, for every RPC', async () => {
  const seen = new Map(unaryMethods.map(({ path }) => [path, new Set()]));
  const unanswered = () => [...seen].filter(([, kinds]) => !kinds.has('response'));
  const calls = fc.sample(requestsOf(unaryMethods), 12_000);
  for (const [at, [method, request]] of calls.entries()) {
    if (at > 2_500 && unanswered().length === 0) break;
    // A call with metadata is sent on its own.
    const options = at % 10 === 0 ? { metadata: { 'idempotency-key': `${at}` } } : undefined;
    const [own, stock] = await Promise.all([
      viaClient(method, request, options),
      viaStubs(method, request, options),
    ]);
    const call = { rpc: method.path, request: comparable(request) };
    expect({ ...call, result: own }).toEqual({ ...call, result: withRejections(stock, method) });
    seen.get(method.path).add('failed' in own ? 'error' : 'response');
  }
  expect(unanswered()).toEqual([]);
  expect([...seen.values()].filter((kinds) => kinds.has('error')).length).toBeGreaterThan(60);
}, 240_000);
