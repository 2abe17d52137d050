import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { afterEach, expect, it } from '@jest/globals';
import { shareInputBuffer } from '../../src/node-internals/shared-input.js';
import { until } from '../support/until.js';

const sockets = [];
afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});

async function pair() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect(server.address().port, '127.0.0.1');
  const [accepted] = await once(server, 'connection');
  server.close();
  sockets.push(client, accepted);
  const chunks = [];
  shareInputBuffer(accepted);
  accepted.on('data', (chunk) => chunks.push(chunk));
  const received = () => Buffer.concat(chunks.map((one) => Buffer.from(one, 'latin1')));
  return { accepted, chunks, client, received };
}

it('a paused socket keeps its own input, and little of it, while another reads', async () => {
  const [paused, other] = [await pair(), await pair()];
  const [first, second] = [randomBytes(2 << 20), randomBytes(2 << 20)];
  paused.accepted.once('data', () => paused.accepted.pause());
  paused.client.end(first);
  await until(() => paused.accepted.readableLength > 0);
  other.client.end(second);
  await once(other.accepted, 'end');
  expect(paused.accepted.readableLength).toBeLessThan(256 * 1024);
  await once(paused.accepted.resume(), 'end');
  expect([paused.received().equals(first), other.received().equals(second)]).toEqual([true, true]);
  const isShared = Number.parseInt(process.versions.node, 10) <= 26;
  expect(typeof other.chunks.at(-1)).toBe(isShared ? 'string' : 'object');
});
