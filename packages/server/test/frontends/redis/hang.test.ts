// Input that waited in a socket while the node hung runs only if its client still waits.
import { realClock } from '@cashe/frontend/system';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { encodeCommand, type RedisNodes, startRedisNodes } from '../../support/redis-nodes.js';

const KIB = 1024;
let cluster: RedisNodes;
let hungMs = 0;

beforeAll(async () => {
  const nowMs = realClock.nowMs.bind(realClock);
  realClock.nowMs = () => nowMs() + hungMs;
  cluster = await startRedisNodes(1);
});
afterAll(() => cluster.stop());

/** Returns a client at the moment when the node resumes. */
async function clientOfHang(opened: string) {
  const client = opened === 'before' ? cluster.connect() : undefined;
  await client?.call('PING');
  hungMs += 3_000;
  return client ?? cluster.connect();
}

const appends = (key: string, count: number, bytes: number) =>
  Array.from({ length: count }, () => ['APPEND', key, 'x'.repeat(bytes)]);

describe.each(['before', 'during'])('a connection that was opened %s the hang', (opened) => {
  describe.each([
    [1, 3],
    [1, 150 * KIB],
    [1000, 200],
    [3, 1000 * KIB],
  ])('with %i writes of %i bytes', (count, bytes) => {
    const key = `${opened}:${count}:${bytes}`;
    const input = (name: string) => appends(name, count, bytes).map(encodeCommand).join('');

    it('runs none if its client has closed it', async () => {
      const client = await clientOfHang(opened);
      client.socket.end(input(`left:${key}`));
      expect(await client.read()).toMatch(/^-TRYAGAIN this node hung/);
      await client.closed;
      expect(await cluster.connect().call('EXISTS', `left:${key}`)).toBe(0);
    });

    it('runs each once if its client waits', async () => {
      const client = await clientOfHang(opened);
      const lengths = Array.from({ length: count }, (_, index) => (index + 1) * bytes);
      expect(await client.pipeline(...appends(key, count, bytes))).toEqual(lengths);
    });
  });
});

it('serves a client that sends more than sockets hold, also if it then closes', async () => {
  const client = await clientOfHang('before');
  const set = encodeCommand(['SET', 'bulk', 'x'.repeat(500 * KIB)]);
  client.socket.end(set.repeat(60));
  for (let n = 0; n < 60; n++) expect(await client.read()).toBe('+OK');
});
