import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { afterEach, expect, it } from '@jest/globals';
import { TestNodes, until } from './support/nodes.js';

const CONNECT_MS = 300;
const ATTEMPTS_MAX = 30;
const nodes = new TestNodes();
const sockets: Socket[] = [];

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await nodes.stopAll();
});

it('connects to a peer that always responds after the connect timeout', async () => {
  const peer = await nodes.start(2);
  const proxy = createServer((socket) => {
    const onward = connect(peer.port, '127.0.0.1');
    sockets.push(socket, onward);
    for (const end of [socket, onward]) end.on('error', () => undefined);
    setTimeout(() => socket.pipe(onward).pipe(socket), CONNECT_MS + 10);
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve).unref());
  const node = await nodes.start(1, {
    limits: { connectTimeoutMs: CONNECT_MS, reconnectDelayMsMin: 1, reconnectDelayMsMax: 1 },
    peerRoutes: new Map([['n2', `127.0.0.1:${(proxy.address() as AddressInfo).port}`]]),
  });
  node.transport.setPeers([peer.identity]);
  const isOver = () => node.handler.connected.length > 0 || sockets.length > 2 * ATTEMPTS_MAX;
  await until(isOver, 'the connection');
  expect(node.handler.connected).toEqual(['n2']);
  expect(node.logger.lines.join()).toContain('connection timed out');
  proxy.close();
});
