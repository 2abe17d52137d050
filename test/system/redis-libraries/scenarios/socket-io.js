// Two Socket.IO servers on different nodes, each with one client. The argument selects the adapter.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createAdapter, createShardedAdapter } from '@socket.io/redis-adapter';
import { createClient } from 'redis';
import { Server } from 'socket.io';
import { io as connect } from 'socket.io-client';
import {
  acrossFailover,
  failOn,
  otherUrl,
  range,
  slowConnect,
  strict,
  until,
  url,
} from './failover.js';
import { serve } from './serve.js';

const name = process.argv[5];
const adapterOf = { createAdapter, createShardedAdapter }[name];
const TIMEOUT_MS = 120_000;

async function startSide(node) {
  const clients = await Promise.all(
    range(2).map(() => strict(createClient({ url: node, socket: slowConnect })).connect()),
  );
  const options = { key: name, channelPrefix: name, requestsTimeout: TIMEOUT_MS };
  const { server, origin } = await serve();
  const io = new Server(server, { adapter: adapterOf(...clients, options) });
  io.on('connection', (socket) => socket.join('room'));
  const socket = connect(origin, { transports: ['websocket'], timeout: TIMEOUT_MS });
  failOn(socket, 'connect_error');
  const received = [];
  socket.on('step', (n, bytes) => received.push([n, [...bytes]]));
  socket.on('who', (reply) => reply(socket.id));
  await once(socket, 'connect');
  // The adapter does not wait for its subscriptions. They are confirmed before this reply.
  await clients[1].ping();
  return { clients, io, socket, received };
}

const sides = await Promise.all([url, otherUrl].map(startSide));
const ids = sides.map(({ socket }) => socket.id).sort();
const bytesOf = (n) => [0, 255, n % 256];

const count = await acrossFailover(async (n) => {
  const { io } = sides[n % 2];
  io.to('room').emit('step', n, Buffer.from(bytesOf(n)));
  await until(() => sides.every(({ received }) => received.length > n));
  assert.deepEqual((await io.timeout(TIMEOUT_MS).emitWithAck('who')).sort(), ids);
  const sockets = await io.timeout(TIMEOUT_MS).fetchSockets();
  assert.deepEqual(sockets.map(({ id }) => id).sort(), ids);
});

const sent = range(count).map((n) => [n, bytesOf(n)]);
for (const { clients, io, socket, received } of sides) {
  assert.deepEqual(received, sent);
  socket.close();
  await io.close();
  await Promise.all(clients.map((client) => client.close()));
}
// The adapters keep a timer for every acknowledged broadcast until its timeout.
process.exit(0);
