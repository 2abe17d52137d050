// The container image's health check detects readiness with and without TLS. Runs the script as the
// image does, against servers that imitate a node.
import { spawn } from 'node:child_process';
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { afterEach, describe, expect, it } from '@jest/globals';
import { TestCa } from '../support/certificates.js';

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

async function portOf(server: Server): Promise<number> {
  servers.push(server);
  await new Promise<void>((resolve) => {
    server.listen(0, '127.0.0.1', resolve);
  });
  return (server.address() as AddressInfo).port;
}

async function check(port: number): Promise<{ code: number | null; text: string }> {
  const env = { ...process.env, CASHE_HTTP_METRICS: `:${port}` };
  const child = spawn(process.execPath, ['deploy/healthcheck.mjs'], { env });
  let text = '';
  child.stdout.setEncoding('utf8').on('data', (part) => {
    text += part;
  });
  const code = await new Promise<number | null>((resolve) => {
    child.on('close', resolve);
  });
  return { code, text };
}

const node =
  (status: number, text: string): RequestListener =>
  (request, response) => {
    response.writeHead(request.url === '/readyz?verbose' ? status : 404).end(text);
  };

describe('the health check of the image', () => {
  const { cert, key } = new TestCa().node('cashe0');

  it.each([
    ['plain', (listener: RequestListener) => createServer(listener)],
    ['TLS', (listener: RequestListener) => createTlsServer({ cert, key }, listener)],
  ])('probes a port that speaks %s', async (_what, create) => {
    const ready = await portOf(create(node(200, 'readyz check passed\n')));
    expect(await check(ready)).toEqual({ code: 0, text: 'readyz check passed\n' });
    const waiting = await portOf(create(node(503, '[-]leader failed\n')));
    expect(await check(waiting)).toEqual({ code: 1, text: '[-]leader failed\n' });
  });

  it('reports that nothing is listening', async () => {
    const port = await portOf(createServer());
    await new Promise((resolve) => servers.pop()?.close(resolve));
    expect(await check(port)).toMatchObject({ code: 1, text: expect.stringContaining('REFUSED') });
  });
});
