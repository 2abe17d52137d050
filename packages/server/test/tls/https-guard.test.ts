// An HTTPS port limits its handshakes and returns a readable error to plaintext clients. Uses
// Node's https server behind the guard, with real sockets.
import { once } from 'node:events';
import { createServer, request, type Server, type ServerOptions } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { connect, createServer as createTcpServer, type Server as TcpServer } from 'node:net';
import { afterEach, describe, expect, it } from '@jest/globals';
import { HttpsGuard } from '../../src/net/https-guard.js';
import { type ConnectionLimits, defaultConnectionLimits } from '../../src/net/limits.js';
import { until } from '../rpc/support/nodes.js';
import { TestCa, type TestPair } from '../support/certificates.js';

const ca = new TestCa();
const reasons: string[] = [];
let lastDetail = '';
const sockets: Socket[] = [];
let server: Server;
let door: HttpsGuard;
let tcp: TcpServer;

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  reasons.length = 0;
  door.close();
  server.closeAllConnections();
  tcp.close();
  await once(tcp, 'close');
});

async function open(limits: Partial<ConnectionLimits> = {}, tls?: ServerOptions): Promise<void> {
  const handshakeTimeout = limits.handshakeTimeoutMs ?? 5_000;
  server = createServer({ ...ca.node('n1'), ...tls, handshakeTimeout }, (_request, response) => {
    response.end('served');
  });
  door = new HttpsGuard({
    server,
    limits: { ...defaultConnectionLimits, ...limits },
    onRejected: ({ reason, detail }) => {
      reasons.push(reason);
      lastDetail = detail;
    },
  });
  tcp = createTcpServer((socket) => door.accept(socket));
  tcp.listen(0, '127.0.0.1');
  await once(tcp, 'listening');
}

const port = (): number => (tcp.address() as AddressInfo).port;

function dial(): Socket {
  const socket = connect(port(), '127.0.0.1');
  socket.on('error', () => undefined);
  socket.resume();
  sockets.push(socket);
  return socket;
}

async function get(pair?: TestPair): Promise<string> {
  const requested = request({ port: port(), ca: ca.cert, ...pair, agent: false });
  requested.end();
  const [response] = await once(requested, 'response');
  const [body] = await once(response, 'data');
  return String(body);
}

describe('the guard of an HTTPS port', () => {
  it('lets TLS through', async () => {
    await open({ handshakesInFlightMax: 1 });
    for (let time = 1; time <= 3; time++) expect(await get()).toBe('served');
    expect(reasons).toEqual([]);
  });

  it('reports why a client certificate does not verify', async () => {
    await open({ handshakeTimeoutMs: 60_000 }, { ca: ca.cert, requestCert: true });
    await expect(get(ca.expired('n2'))).rejects.toThrow();
    await until(() => reasons.length > 0, 'the rejection');
    expect(reasons).toEqual(['certificate']);
    expect(lastDetail).toBe('the certificate of the client does not verify: CERT_HAS_EXPIRED');
  });

  it('responds to plain HTTP in plain HTTP', async () => {
    await open();
    const socket = dial();
    const responded = once(socket, 'data');
    socket.write('GET / HTTP/1.1\r\nhost: x\r\n\r\n');
    expect(String((await responded)[0])).toMatch(/^HTTP\/1\.1 400 [\s\S]*this port speaks TLS/);
    await once(socket, 'close');
    expect(reasons).toEqual(['plainOnTls']);
  });

  it('closes connections over the handshake limit', async () => {
    await open({ handshakesInFlightMax: 1 });
    const [first, second] = [dial(), dial()];
    for (const socket of [first, second]) socket.write(Buffer.of(0x16));
    await Promise.race([once(first, 'close'), once(second, 'close')]);
    expect(reasons).toEqual(['handshakeLimit']);
    for (const socket of [first, second]) socket.destroy();
    await until(() => reasons.includes('handshakeFailed'), 'the other to be seen gone');
    expect(await get()).toBe('served');
  });

  it('closes connections that send nothing or stall in the handshake', async () => {
    await open({ handshakeTimeoutMs: 50 });
    const [silent, slow] = [dial(), dial()];
    slow.write(Buffer.of(0x16));
    await Promise.all([once(silent, 'close'), once(slow, 'close')]);
    expect(reasons.sort()).toEqual(['handshakeFailed', 'noRequest']);
  });
});
