// Libraries pass an empty string for a key that a script will not need. Its slot is 0, which also
// routes commands without keys, so the SDK must not conclude that the script's shard owns it.
import { connect } from '@cashe/client';
import { slotOfKey } from '@cashe/codec';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type RedisNodes, startRedisNodes } from '../../support/redis-nodes.js';

let cluster: RedisNodes;
beforeAll(async () => {
  cluster = await startRedisNodes(1, {}, { cluster: { groups: 2 } });
});
afterAll(() => cluster.stop());

const keys = Array.from({ length: 5000 }, (_, at) => `k${at}`);
const inSlot = (slot) => keys.find((key) => slotOfKey(key) === slot);
const [near, far] = [inSlot(0), inSlot(1000)];
const script = ['EVAL', 'return redis.call("INCR", KEYS[1])', '2', far, ''];

it('slot 0 stays usable after a script with an empty key has run in another shard', async () => {
  const patient = { timeoutMs: 60_000, connectTimeoutMs: 60_000 };
  const cashe = await connect(cluster.nodes[0].clientAddress, patient);
  try {
    expect(await cashe.commands.execute(script)).toBe(1);
    expect(await cashe.publish('news', 'x')).toBe(0);
    await cashe.set(near, 'x');
    expect(await cashe.commands.get(near)).toBe('x');
  } finally {
    await cashe.close();
  }
});
