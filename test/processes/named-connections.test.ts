// Short-lived connections must not leak memory. Compares a real node's heap after GC, before and
// after thousands of connections of several kinds. To run at full size:
//   SHORT_CONNECTIONS=10000 npx jest test/processes/named-connections
import { connect as connectHttp2 } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { ClusterProcess, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { grpcFrame, sendCall } from './support/raw-call.js';
import { report } from './support/report.js';

const connections = Number(process.env['SHORT_CONNECTIONS'] ?? 4_000);
const inFlight = 32;
/** A leak of 2 KB per connection would show. */
const growthBytesMax: number = connections * 2_000;

let cluster: ClusterProcess;
beforeAll(async () => {
  cluster = await ClusterProcess.start({ size: 1, execArgs: () => ['--expose-gc'] });
});
afterAll(() => cluster?.stop('kill'));

const get = grpcFrame(Buffer.concat([Buffer.from([0x0a, 1]), Buffer.from('k')]));

/** Opens a TCP connection and closes it immediately. */
function touch(address: string): Promise<void> {
  const { hostname, port } = new URL(`http://${address}`);
  return new Promise((resolve) => {
    const socket = connectTcp(Number(port), hostname, () => socket.end());
    socket.on('error', () => resolve());
    socket.on('close', () => resolve());
    socket.resume();
  });
}

/** Starts an HTTP/2 connection and aborts it. */
function cutShort(address: string): Promise<void> {
  return new Promise((resolve) => {
    const session = connectHttp2(`http://${address}`, () => session.destroy());
    session.on('error', () => undefined);
    session.on('close', () => resolve());
  });
}

async function sdk(address: string): Promise<void> {
  await using cashe = await connect({ endpoints: [address], timeoutMs: 100_000 });
  await cashe.set('k', 'v');
}

/** One connection in a hundred is an SDK client with a session; most make one unary call. */
function visit(address: string, number: number): Promise<void> {
  const kind = number % 100;
  if (kind === 0) return sdk(address);
  if (kind < 20) return touch(address);
  if (kind < 40) return cutShort(address);
  return sendCall(address, '/cashe.v1.KV/Get', get);
}

async function visits(address: string, count: number): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) {
      next += 1;
      await visit(address, next);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, lane));
}

it('thousands of short connections leave a node no larger', async () => {
  const node = cluster.node(0);
  const held = async (): Promise<number> => {
    const { heapUsedBytes, externalBytes } = await node.usage();
    return heapUsedBytes + externalBytes;
  };
  await visits(node.clientAddress, 500);
  const before = await held();
  await visits(node.clientAddress, connections);
  const after = await waitUntil('the node is as large as before', 100_000, async () => {
    const bytes = await held();
    if (bytes - before < growthBytesMax) return bytes;
    throw new Error(`it grew by ${bytes - before} bytes`);
  });
  expect(after - before).toBeLessThan(growthBytesMax);
  report(`${connections} short connections`, `heap and buffers grew by ${after - before} bytes`);
  await cluster.waitUntilServing();
});
