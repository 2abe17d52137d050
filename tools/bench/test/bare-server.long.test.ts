import { expect, it } from '@jest/globals';
import { withRedis } from '../src/clients/redis-client.js';
import { RivalServer } from '../src/compare/rival-server.js';
import { Delays } from '../src/delays/delays.js';

it('the bare server commits SETs that span several reads, over delayed links', async () => {
  const server = await RivalServer.start('bare', undefined, new Delays(2));
  try {
    await withRedis(server.endpoint, async (redis) => {
      const values = Array.from({ length: 50 }, (_, at) => `${at}\r\n`.repeat(100 * at));
      const replies = await Promise.all(values.map((value) => redis.call('SET', 'key', value)));
      expect(replies).toEqual(values.map(() => 'OK'));
      expect(await redis.get('key')).toBe(values.at(-1));
    });
    expect((await server.cpuMicros())?.followers).toHaveLength(2);
  } finally {
    await server.stop();
  }
});
