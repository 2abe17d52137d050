// Reads through every frontend of real nodes, each served by the node that received it.
import { connect } from '@cashe/client';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type RedisNodes, type RespClient, startRedisNodes } from '../support/redis-nodes.js';

describe('every node of three', () => {
  let cluster: RedisNodes;
  let clients: RespClient[];

  beforeAll(async () => {
    cluster = await startRedisNodes(3, { rest: '127.0.0.1:0' });
    clients = cluster.nodes.map((node) => cluster.connect(node));
  });
  afterAll(() => cluster.stop());

  const hits = () =>
    Promise.all(
      clients.map(async (client) => {
        return Number(/keyspace_hits:(\d+)/.exec(await client.call('INFO', 'stats'))[1]);
      }),
    );

  /**
   * Writes and reads until each node has served a read. On a busy machine a follower may be behind
   * for a while, and forward.
   */
  async function expectServedByAll(readAll) {
    const before = await hits();
    const isServedByAll = async () => (await hits()).every((count, at) => count > before[at]);
    for (let round = 0; round < 6 || !(await isServedByAll()); round++) {
      expect(round).toBeLessThan(2_000);
      await clients[round % 3].call('SET', 'k', `${round}`);
      expect(await readAll()).toEqual([`${round}`, `${round}`, `${round}`]);
    }
  }

  it('serves the latest value to Redis clients', async () => {
    await expectServedByAll(() => Promise.all(clients.map((client) => client.call('GET', 'k'))));
  });

  it('serves the latest value over REST', async () => {
    const get = async ({ restAddress }) => (await fetch(`http://${restAddress}/v1/keys/k`)).text();
    await expectServedByAll(() => Promise.all(cluster.nodes.map(get)));
  });

  it('serves the latest value to an SDK client that reads from any replica', async () => {
    const cashe = await connect({ endpoints: [cluster.nodes[0].clientAddress], readFrom: 'any' });
    try {
      await expectServedByAll(async () => [
        await cashe.get('k'),
        await cashe.get('k'),
        await cashe.get('k'),
      ]);
    } finally {
      await cashe.close();
    }
  });
});
