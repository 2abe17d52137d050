// Regression tests for bugs that fuzzing found on a node's HTTP ports.
import { connect } from 'node:net';
import { afterEach, describe, expect, it } from '@jest/globals';
import { HttpPort } from '../../src/frontends/rest/http-port.js';
import { defaultHttpLimits } from '../../src/frontends/rest/limits.js';
import { recordingLog } from '../support/api-fixture.js';

let port: HttpPort | undefined;
afterEach(() => port?.close());

async function start(): Promise<number> {
  const log = recordingLog([]);
  const register = (): void => undefined;
  port = await HttpPort.create({ log, limits: defaultHttpLimits, tls: undefined, register });
  return port.bind([{ host: '127.0.0.1', port: 0 }]);
}

/** Sends `text` and disconnects without reading; resolves when the connection is closed. */
function sendAndLeave(portNumber: number, text: string): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port: portNumber }, () => {
      socket.write(text, () => socket.resetAndDestroy());
    });
    socket.on('error', () => undefined); // Ignore errors, because a 'close' event always follows.
    socket.once('close', () => resolve());
  });
}

describe('an HTTP port', () => {
  it('survives clients that send CONNECT and disconnect before the response', async () => {
    const portNumber = await start();
    const tunnel = 'CONNECT localhost:1 HTTP/1.1\r\nHost: localhost\r\n\r\n';
    await Promise.all(Array.from({ length: 50 }, () => sendAndLeave(portNumber, tunnel)));
    const { status } = await fetch(`http://127.0.0.1:${portNumber}/nothing`);
    expect(status).toBe(404);
  });
});
