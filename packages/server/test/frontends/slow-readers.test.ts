// Clients of every protocol request much more than the output budget and do not read it. The node
// must hold little more than the budget, and they must get every response once they read.
import { connect as connectHttp2 } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { Consistency, encodeSessionRequest, OpsEncoder, opFor } from '@cashe/codec';
import { afterAll, afterEach, beforeAll, expect, it, jest } from '@jest/globals';
import { OutputBudget } from '../../src/frontends/shared/output-budget.js';
import { grpcMessage } from '../abuse/support/attacker.js';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';
import { until } from '../support/until.js';

const MIB = 1024 * 1024;
const BUDGET = 8 * MIB;
const VALUE_BYTES = 500_000;
/** More than the kernel buffers for a socket. */
const COUNT = 24;
const CLIENTS = 4;
const open = jest.spyOn(OutputBudget.prototype, 'open');
let cluster: RedisNodes;
let budget: OutputBudget;
let peakBytes = 0;
let sockets: { destroy(): void }[] = [];

beforeAll(async () => {
  const api = { untakenBytesMax: BUDGET, callDeadlineMs: 60_000 };
  cluster = await startRedisNodes(1, { rest: '127.0.0.1:0', tuning: { api } });
  await cluster.connect().call('SET', 'k', 'v'.repeat(VALUE_BYTES));
  budget = open.mock.contexts[0];
  open.mockRestore();
  const { quotas } = budget;
  const add = quotas.add.bind(quotas);
  quotas.add = (origin, bytes) => {
    add(origin, bytes);
    peakBytes = Math.max(peakBytes, quotas.total);
  };
  // No reader counts as stalled, however slow the machine is.
  budget.options.deadlineClockMs = () => 0;
});
afterEach(() => {
  for (const socket of sockets) socket.destroy();
  sockets = [];
});
afterAll(() => cluster.stop());

function overTcp(address: string, request: string, count = COUNT) {
  const socket = connectTcp(Number(address.split(':')[1]), '127.0.0.1').pause();
  sockets.push(socket);
  socket.write(request.repeat(count));
  return [socket];
}

function overGrpc(method: string, bodies: Uint8Array[][]) {
  const session = connectHttp2(`http://${cluster.nodes[0].clientAddress}`);
  sockets.push(session);
  const headers = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' };
  return bodies.map((messages) =>
    session
      .request({ ...headers, ':path': `/cashe.v1.KV/${method}` })
      .end(Buffer.concat(messages.map((message) => grpcMessage(Buffer.from(message))))),
  );
}

function sessionRequests() {
  const hello = {
    kind: 'hello',
    protocolVersions: [1],
    clusterId: '',
    clientName: '',
  };
  const reads = Array.from({ length: COUNT }, (_, at) => {
    const encoder = new OpsEncoder();
    encoder.add(opFor.get('k'));
    const order = { group: 0, consistency: Consistency.LINEARIZABLE };
    return {
      kind: 'read',
      transmission: at + 1,
      remainingMs: 60_000,
      ops: encoder.finish(),
      ...order,
    };
  });
  return [hello, ...reads].map((request) => encodeSessionRequest(request));
}

const keyField = [Buffer.from('\x0a\x01k')];
const protocols = {
  Redis: () => overTcp(cluster.nodes[0].redisAddress, 'GET k\r\n'),
  REST: () =>
    overTcp(cluster.nodes[0].restAddress, 'GET /v1/keys/k HTTP/1.1\r\nHost: localhost\r\n\r\n'),
  'gRPC Get': () => overGrpc('Get', Array(COUNT).fill(keyField)),
  'gRPC GetMany': () => overGrpc('GetMany', Array(COUNT).fill(keyField)),
  'gRPC Session': () => overGrpc('Session', [sessionRequests()]),
};

it('a large message counts once, however many subscribers have yet to read it', async () => {
  const message = 'm'.repeat(6 * MIB);
  const [gone, ...readers] = Array.from({ length: 6 }, () =>
    overTcp(cluster.nodes[0].redisAddress, 'SUBSCRIBE c\r\n', 1),
  ).flat();
  const publisher = cluster.connect();
  let subscribers = 0;
  while (subscribers < 6) subscribers = await publisher.call('PUBLISH', 'c', 'ready?');
  peakBytes = 0;
  expect(await publisher.call('PUBLISH', 'c', message)).toBe(6);
  expect(peakBytes).toBeLessThan(BUDGET);
  gone.destroy();
  for (const reader of readers) {
    let text = '';
    reader.setEncoding('latin1').on('data', (chunk) => {
      text += chunk;
    });
    reader.resume();
    await until(() => text.includes(`c\r\n$${message.length}\r\n${message}\r\n`), 'the message');
  }
  await until(() => budget.quotas.total === 0, 'an empty budget');
});

it.each(Object.keys(protocols))('slow readers of %s stay within the budget', async (protocol) => {
  peakBytes = 0;
  const streams = Array.from({ length: CLIENTS }, protocols[protocol]).flat();
  await until(() => budget.quotas.total > BUDGET / 2, 'a backlog');
  expect(await cluster.connect().call('STRLEN', 'k')).toBe(VALUE_BYTES);
  let received = 0;
  for (const stream of streams) {
    stream.on('data', ({ length }) => {
      received += length;
    });
    stream.resume();
  }
  await until(() => received >= CLIENTS * COUNT * VALUE_BYTES, 'all responses');
  expect(peakBytes).toBeLessThan(BUDGET + 2 * VALUE_BYTES);
  await until(() => budget.quotas.total === 0, 'the release of the budget');
});
