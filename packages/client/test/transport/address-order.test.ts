import dns from 'node:dns';
import { once } from 'node:events';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, createServer } from 'node:net';
import { realTimers } from '@cashe/engine/api';
import { afterEach, expect, it, jest } from '@jest/globals';
import { AddressOrder } from '../../src/transport/address-order.js';
import { Connection } from '../../src/transport/connection.js';

afterEach(() => void jest.restoreAllMocks());

it("dials a name's addresses in their order, except those that were silent recently", async () => {
  const [hung, working] = ['127.0.0.2', '127.0.0.1'];
  const node = createHttp2Server().listen(0, working);
  await once(node, 'listening');
  const { port } = node.address() as AddressInfo;
  const silent = createServer((socket) => socket.on('error', () => {}).resume());
  await once(silent.listen(port, hung), 'listening');
  const records = [hung, working].map((address) => ({ address, family: 4 }));
  jest.spyOn(dns, 'lookup').mockImplementation((_, __, done) => setImmediate(done, null, records));
  const clock = jest.spyOn(realTimers, 'nowMs');

  const order = new AddressOrder();
  const reached = [];
  for (const nowMs of [0, 10, 1000, 2000, 100_000, 101_000]) {
    clock.mockReturnValue(nowMs);
    const connection = new Connection({ host: 'cashe.test', port }, undefined, order);
    const greeted = new Promise((resolve) => connection.session.once('remoteSettings', resolve));
    const [, { remoteAddress }] = await once(connection.session, 'connect');
    if (remoteAddress === working) await greeted;
    reached.push(remoteAddress);
    connection.close();
  }
  node.close();
  silent.close();
  expect(reached).toEqual([hung, hung, working, working, hung, working]);
});
