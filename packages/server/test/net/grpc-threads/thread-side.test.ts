// What only a real I/O thread shows. The port's other tests run on threads with TEST_IO_THREADS.
import { once } from 'node:events';
import { connect } from 'node:http2';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { Server, status } from '@grpc/grpc-js';
import { afterAll, afterEach, expect, it, jest } from '@jest/globals';
import { http2ServersOf } from '../../../src/net/grpc-js/http2-servers.js';
import { listenOnThreads } from '../../../src/net/grpc-threads/listen.js';
import { UNREAD_BYTES_MAX } from '../../../src/net/grpc-threads/thread-stream.js';
import { defaultConnectionLimits as limits } from '../../../src/net/limits.js';
import { IoPool } from '../../../src/net/threads/pool.js';
import { Attacker } from '../../abuse/support/attacker.js';
import {
  ApiFixture,
  Messages,
  recordingLog,
  responseOf,
  until,
} from '../../support/api-fixture.js';

jest.setTimeout(60_000);
const io = new IoPool({ count: 1, log: recordingLog([]) });
const ignore = (): void => undefined;
const cleanups: (() => unknown)[] = [];
afterEach(() => Promise.all(cleanups.splice(0).map((cleanup) => cleanup())));
afterAll(() => io.close());

async function started(changedLimits = {}): Promise<ApiFixture> {
  const api = await ApiFixture.start(changedLimits, io);
  cleanups.push(() => api.close());
  return api;
}

/** A call with `request` to a port without services. The server's stream is paused. */
async function pausedCall(request: Buffer) {
  const connectionOptions = { 'grpc.enable_channelz': 0 };
  const server = new Server(connectionOptions);
  const port = await listenOnThreads(io, {
    server,
    connectionOptions,
    limits,
    tls: undefined,
    addresses: [{ host: '127.0.0.1', port: 0 }],
    windowBytes: 65_535,
    onRefused: ignore,
    onRejected: ignore,
  });
  const http2Server = http2ServersOf(server)[0].removeAllListeners('stream');
  http2Server.on('stream', (stream) => stream.pause());
  const session = connect(`http://127.0.0.1:${port.port}`).on('error', ignore);
  cleanups.push(() => session.destroy(), port.close, port.destroy);
  session.request({ ':method': 'POST' }).on('error', ignore).end(request);
  const [stream] = await once(http2Server, 'stream');
  return { session, stream };
}

it('reports small writes even if nothing follows them', async () => {
  const { stream } = await pausedCall(Buffer.of(1));
  stream.respond({ ':status': 200 });
  for (let writes = 0; writes < 3; writes++) {
    stream.write(Buffer.alloc(10));
    await until(() => stream.writableLength === 0);
  }
  expect(stream.sentBytes).toBe(30);
});

it('stops the sender of a paused stream until it is resumed', async () => {
  const request = Buffer.alloc(4 * 1024 * 1024, 'abcdefg');
  const { session, stream } = await pausedCall(request);
  await until(() => stream.readableLength >= UNREAD_BYTES_MAX);
  // Without backpressure, the client could send another window in each round trip.
  for (let trips = 0; trips < 100; trips++) await promisify(session.ping).call(session);
  expect(stream.readableLength).toBeLessThan(request.length / 4);
  const chunks: Buffer[] = [];
  stream.on('data', (chunk) => chunks.push(chunk)).resume();
  await once(stream, 'end');
  expect(Buffer.concat(chunks).equals(request)).toBe(true);
});

it.each([{ keepaliveMs: 20, keepaliveTimeoutMs: 20 }, { connectionIdleMs: 20 }])(
  'closes a silent connection with %j',
  async (changed) => {
    const api = await started({ ...changed, firstRequestTimeoutMs: 600_000 });
    const client = await Attacker.connect(api.port);
    cleanups.push(() => client.close());
    await until(() => client.isClosed && api.server.load().connections === 0);
  },
);

/** Posts a message for each response to a ping, and notifies `flag` while one is overdue. */
const pinger = `
  const { parentPort, workerData: { address, flag } } = require('node:worker_threads');
  const session = require('node:http2').connect('http://' + address, function ping() {
    const timer = setInterval(() => Atomics.notify(flag, 0), 1000);
    session.ping((error) => {
      if (error) return;
      clearInterval(timer);
      parentPort.postMessage('pong');
      setTimeout(ping, 20);
    });
  }).on('error', () => {});`;

it('stops responding to pings while the main thread hangs', async () => {
  const { address } = await started({ firstRequestTimeoutMs: 600_000 });
  const flag = new Int32Array(new SharedArrayBuffer(4));
  const client = new Worker(pinger, { eval: true, execArgv: [], workerData: { address, flag } });
  cleanups.push(() => client.terminate());
  await once(client, 'message');
  expect(Atomics.wait(flag, 0, 0, 20_000)).toBe('ok');
});

it('frees the quotas of a thread that dies, and serves on its replacement', async () => {
  const api = await started({ watchStreamsMax: 1 });
  const watch = new Messages(api.health().watch({ service: '' }));
  await watch.next();
  const crashing = await io.open({
    module: new URL('data:text/javascript,export const serve = () => ({ onRecord() { throw 1 } })'),
    options: ignore,
    limits,
    tls: undefined,
    onRejected: ignore,
    attach: () => ({ onRecord: ignore, onExit: ignore }),
  });
  crashing.channels[0].send(1, 0);
  expect((await watch.failure()).code).toBe(status.UNAVAILABLE);
  await until(() => api.server.load().streams.every(({ count }) => count === 0));
  await responseOf((done) => api.health().waitForReady(Infinity, (error) => done(error ?? null)));
  await new Messages(api.health().watch({ service: '' })).next();
});
