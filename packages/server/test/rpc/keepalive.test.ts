import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { afterEach, expect, it } from '@jest/globals';
import { TestNodes, until } from './support/nodes.js';

const nodes = new TestNodes();
const sockets: Socket[] = [];

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await nodes.stopAll();
});

it('drops the link to a silent peer, but not while that peer has announced a pause', async () => {
  const peer = await nodes.start(2);
  const proxy = createServer((socket) => {
    const onward = connect(peer.port, '127.0.0.1');
    sockets.push(socket, onward);
    for (const end of [socket, onward]) end.on('error', () => undefined);
    socket.pipe(onward).pipe(socket);
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve).unref());
  let isPaused = true;
  let checks = 0;
  const node = await nodes.start(1, {
    limits: { keepaliveMs: 8, keepaliveTimeoutMs: 20 },
    peerRoutes: new Map([['n2', `127.0.0.1:${(proxy.address() as AddressInfo).port}`]]),
    isPaused: () => {
      checks += 1;
      return isPaused;
    },
  });
  const losses = () => node.logger.lines.filter((line) => line.includes('peer lost'));
  node.transport.setPeers([peer.identity]);
  await until(() => node.handler.connected.length === 1, 'the connection');
  for (const socket of sockets) socket.unpipe();
  checks = 0;
  await until(() => checks > 50, 'many keepalive checks');
  expect(losses()).toEqual([]);
  isPaused = false;
  await until(() => losses().length > 0, 'the loss of the link');
  expect(losses()[0]).toContain('no response to a ping');
  proxy.close();
});
