// What a real node knows and does while it starts.
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { freePorts } from '@cashe/bench';
import { afterEach, expect, it } from '@jest/globals';
import { RestNodes } from '../frontends/rest/support/rest-nodes.js';
import { RespClient } from '../support/resp-client.js';

const nodes = new RestNodes();

afterEach(() => nodes.stopAll());

it('disconnects a subscriber that comes too early, so that it subscribes again', async () => {
  const [absent] = await freePorts(1);
  const node = await nodes.start({ join: `127.0.0.1:${absent}`, redis: '127.0.0.1:0' });
  const socket = connect(Number(node.redisAddress.split(':')[1]), '127.0.0.1');
  socket.write('SUBSCRIBE news\r\n');
  expect(await text(socket)).toMatch(/^-LOADING /);
});

it.each(['PING', 'GET a', 'SET a 1', 'BLPOP a 0', 'AUTH token'])(
  'replies LOADING to %s',
  async (line) => {
    const [absent] = await freePorts(1);
    const node = await nodes.start({ join: `127.0.0.1:${absent}`, redis: '127.0.0.1:0' });
    const client = new RespClient(node.redisAddress);
    expect(await client.call(...line.split(' '))).toMatch(/^-LOADING /);
    client.close();
  },
);

it.each([1, 3])('knows whether %i shards are several when it becomes ready', async (shards) => {
  const [first, second] = await nodes.threeWith(shards);
  const { id, clientAddress, raftAddress } = second;
  await second.stop();
  const restarted = await nodes.one({ id, listen: clientAddress, raftListen: raftAddress });
  expect(restarted.isSharded).toBe(shards > 1);
  const joined = await nodes.one({ id: 'r3', join: first.clientAddress });
  expect(joined.isSharded).toBe(shards > 1);
});
