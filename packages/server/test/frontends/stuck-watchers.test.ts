// Watchers that have stopped reading use up the quota of their address.
import { connect as connectHttp2 } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { OutputBudget } from '../../src/frontends/shared/output-budget.js';
import { grpcMessage } from '../abuse/support/attacker.js';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';
import { until } from '../support/until.js';

const MIB = 1024 * 1024;
const WRITES = 16;
const starve = jest.spyOn(OutputBudget.prototype, 'starve');
let cluster: RedisNodes;

beforeAll(async () => {
  const api = { untakenBytesMax: 4 * MIB };
  cluster = await startRedisNodes(1, { rest: '127.0.0.1:0', tuning: { api } });
});
afterAll(() => cluster.stop());

/** Each starts a watch of all keys, and stops reading once it has begun. */
const protocols = {
  REST: () => {
    const socket = connectTcp(Number(cluster.nodes[0].restAddress.split(':')[1]), '127.0.0.1');
    socket.write('GET /v1/watch HTTP/1.1\r\nHost: localhost\r\n\r\n');
    return { connection: socket, stream: socket };
  },
  gRPC: () => {
    const connection = connectHttp2(`http://${cluster.nodes[0].clientAddress}`);
    const headers = { ':method': 'POST', 'content-type': 'application/grpc' };
    const stream = connection.request({ ...headers, ':path': '/cashe.v1.KV/Watch' });
    return { connection, stream: stream.end(grpcMessage(Buffer.from('\x12\x00'))) };
  },
};

it.each(Object.keys(protocols))('those of %s do not stall another watch', async (protocol) => {
  starve.mockClear();
  const stuck = Array.from({ length: 8 }, protocols[protocol]);
  await Promise.all(
    stuck.map(
      ({ stream }) =>
        new Promise((resolve) => stream.on('error', () => {}).once('readable', resolve)),
    ),
  );
  const cashe = await connect({ endpoints: [cluster.nodes[0].clientAddress], timeoutMs: 60_000 });
  const changes = cashe.watch({ prefix: '', as: 'bytes' });
  await changes.ready;
  const kinds: string[] = [];
  const reading = (async () => {
    for await (const { kind } of changes) if (kinds.push(kind) === WRITES) break;
  })();
  try {
    for (let at = 0; at < WRITES; at++) await cashe.set(`k${at}`, Buffer.alloc(MIB, at));
    await until(() => kinds.length === WRITES, 'all changes');
    await reading;
    expect(kinds).toEqual(Array(WRITES).fill('set'));
  } finally {
    for (const { connection } of stuck) connection.destroy();
    await cashe.close();
  }
  const budget = starve.mock.contexts[0];
  await until(() => budget.quotas.total === 0 && budget.holders.size === 0, 'an empty budget');
});
