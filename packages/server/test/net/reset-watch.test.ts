// Every port closes the connections that their clients have reset, without waiting for a timeout.

import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls, Server as TlsServer } from 'node:tls';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { HttpPort } from '../../src/frontends/rest/http-port.js';
import { defaultHttpLimits } from '../../src/frontends/rest/limits.js';
import { scriptedLeader } from '../frontends/redis/scripted-leader.js';
import { TestCa } from '../support/certificates.js';
import { fakeLogger } from '../support/fake-logger.js';
import { testThreads } from '../support/test-threads.js';
import { until, untilSteady } from '../support/until.js';
import { TestPort } from '../tls/port.js';

const NEVER_MS = 600_000;
const ca = new TestCa();
const material = { current: { options: ca.node('n0') }, onChange: () => () => undefined };
const tls = { material, clientAuth: 'none' };
const limits = { handshakeTimeoutMs: NEVER_MS, firstRequestTimeoutMs: NEVER_MS };
const cleanups: (() => unknown)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

async function redisPort(options = {}) {
  const portLimits = { ...limits, outputStallMs: NEVER_MS, callDeadlineMs: NEVER_MS };
  const leader = await scriptedLeader({ portLimits, ...options });
  cleanups.push(leader.close);
  return leader;
}

async function httpPort(register, options = {}) {
  const timeouts = { headTimeoutMs: NEVER_MS, requestTimeoutMs: NEVER_MS, stallMs: NEVER_MS };
  const own = { log: fakeLogger(), limits: { ...defaultHttpLimits, ...timeouts }, register };
  const server = await HttpPort.create({ ...own, ...options });
  cleanups.push(() => server.close());
  return { server, port: await server.bind([{ host: '127.0.0.1', port: 0 }]) };
}

function dial(port: number) {
  const socket = connect(port, '127.0.0.1').on('error', () => undefined);
  cleanups.unshift(() => socket.destroy());
  return socket;
}

/** Writes more than the kernel's buffers hold, and resolves when the server has stopped reading. */
async function fill(socket, text: string): Promise<void> {
  const chunk = Buffer.alloc(text.length * 2 ** 16, text);
  let sentCount = 0;
  const send = () => socket.write(chunk, (error) => error || ++sentCount === 200 || send());
  send();
  await untilSteady(() => sentCount);
}

const closesAll = (server) => until(() => server.connectionCount === 0, 'the connection to close');

describe('a client that resets its connection at the end of the TLS handshake', () => {
  /** Without I/O threads, the reset always arrives before the server sends session tickets. */
  async function reset(port: number, request: string, ALPNProtocols?: string[]): Promise<void> {
    const socket = dial(port);
    const secure = connectTls({ socket, ca: ca.cert, servername: 'localhost', ALPNProtocols });
    await once(secure, 'secureConnect');
    secure.on('error', () => undefined).write(request, () => socket.resetAndDestroy());
    await once(socket, 'close');
  }

  /**
   * An HTTP/2 server that keeps reading sees the end of the input by itself. This stops its reads,
   * as backpressure does, so that only the watch can notice the reset.
   */
  function stopReadsAfterHandshake(): Promise<void> {
    const { emit } = TlsServer.prototype;
    const spy = jest.spyOn(TlsServer.prototype, 'emit');
    cleanups.push(() => spy.mockRestore());
    return new Promise((resolve) => {
      spy.mockImplementation(function (event, ...args) {
        const isHandled = emit.call(this, event, ...args);
        if (event !== 'secureConnection') return isHandled;
        const { _handle: handle } = args[0];
        handle.readStop();
        handle.readStart = () => 0;
        resolve();
        return isHandled;
      });
    });
  }

  it('leaves no socket on the Redis port', async () => {
    const { server, port } = await redisPort({ tls });
    await reset(port, 'PING\r\n');
    await closesAll(server);
  });

  it('leaves no socket on the gRPC port', async () => {
    const server = await TestPort.open({ material, limits });
    cleanups.push(() => server.close());
    const stopped = stopReadsAfterHandshake();
    await reset(server.port, 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', ['h2']);
    if (testThreads === undefined) await stopped;
    await closesAll(server);
  });
});

describe('a client that is killed while the node is not reading from it', () => {
  it('leaves no socket on the Redis port, unlike one that has only closed its side', async () => {
    const leader = await redisPort({ limits: { pendingCommandsMax: 1 } });
    const halfClosed = leader.connect();
    halfClosed.socket.end('GET a\r\n');
    const pending = await leader.next();
    const killed = dial(leader.port);
    killed.write('PING\r\nGET b\r\n');
    await leader.next();
    await fill(killed, 'GET c\r\n');
    killed.resetAndDestroy();
    await until(() => leader.server.connectionCount <= 1, 'a connection to close');
    pending.response(['$1\r\nv\r\n']);
    expect(await halfClosed.read()).toBe('v');
    await closesAll(leader.server);
  });

  it.each(['HTTP', 'HTTPS'])('leaves no socket on the REST port with %s', async (protocol) => {
    const isTls = protocol === 'HTTPS';
    let isWaiting = false;
    const onRequest = () => {
      isWaiting = true;
      return new Promise(() => undefined);
    };
    const { server, port } = await httpPort(
      (app) => app.put('/', { onRequest }, async () => ''),
      isTls ? { tls } : {},
    );
    const killed = dial(port);
    const sender = isTls
      ? connectTls({ socket: killed, ca: ca.cert, servername: 'localhost' }).on(
          'error',
          () => undefined,
        )
      : killed;
    sender.write(`PUT / HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${2 ** 30}\r\n\r\n`);
    await until(() => isWaiting, 'the request');
    await fill(sender, 'body');
    killed.resetAndDestroy();
    await closesAll(server);
  });
});
