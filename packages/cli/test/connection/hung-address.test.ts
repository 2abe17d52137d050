import dns from 'node:dns';
import { once } from 'node:events';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, jest } from '@jest/globals';
import { openCluster } from '../../src/connection/cluster-client.js';

it("reaches a name's second address if the node at the first one hangs", async () => {
  const node = createHttp2Server((_, response) => response.writeHead(404).end());
  node.listen(0, '127.0.0.1');
  await once(node, 'listening');
  const { port } = node.address() as AddressInfo;
  const hung = createServer((socket) => socket.on('error', () => {}).resume());
  await once(hung.listen(port, '127.0.0.2'), 'listening');
  const records = ['127.0.0.2', '127.0.0.1'].map((address) => ({ address, family: 4 }));
  jest.spyOn(dns, 'lookup').mockImplementation((_, __, done) => setImmediate(done, null, records));
  // After 11 s, the hung connection would be closed anyway.
  const api = openCluster([`cashe.test:${port}`], { timeoutMs: 10_000 });
  try {
    await expect(api.ready()).resolves.toBeUndefined();
  } finally {
    jest.restoreAllMocks();
    for (const one of [api, node, hung]) one.close();
  }
}, 60_000);
