import assert from 'node:assert/strict';
import { acrossFailover, otherUrl, range, slowConnect, strict, until, url } from './failover.js';

// The name under which the wanted version is installed.
const name = process.argv[5];
const { createClient, WatchError } = await import(name);
const key = (suffix) => `${name}:${suffix}`;
// In database 1, which the client selects when it connects.
const clients = await Promise.all(
  [url, otherUrl, otherUrl].map((node) =>
    strict(createClient({ url: `${node}/1`, socket: slowConnect })).connect(),
  ),
);
const [redis, other, subscriber] = clients;
const digest = await redis.scriptLoad('return redis.call("INCRBY", KEYS[1], ARGV[1])');

const messages = [];
await subscriber.pSubscribe(key('news:*'), (message) => messages.push(Number(message)));

/** Retries, because a leader change aborts a watched transaction just as a conflict does. */
async function incrementOptimistically(client) {
  for (;;) {
    await client.watch(key('watched'));
    const next = Number(await client.get(key('watched'))) + 1;
    try {
      return await client.multi().set(key('watched'), next).exec();
    } catch (error) {
      if (!(error instanceof WatchError)) throw error;
    }
  }
}

const count = await acrossFailover(async (n) => {
  const [counted, scripted, transacted] = await Promise.all([
    Promise.all(range(10).map(() => redis.incr(key('count')))),
    redis.evalSha(digest, { keys: [key('even')], arguments: ['2'] }),
    redis.multi().hIncrBy(key('hash'), 'n', 1).zIncrBy(key('scores'), 0.5, 'ada').exec(),
  ]);
  assert.deepEqual(counted, range(10, 10 * n + 1));
  assert.equal(scripted, 2 * (n + 1));
  assert.deepEqual(transacted, [n + 1, (n + 1) / 2]);
  assert.deepEqual({ ...(await other.hGetAll(key('hash'))) }, { n: `${n + 1}` });
  assert.deepEqual(await other.zRangeWithScores(key('scores'), 0, -1), [
    { value: 'ada', score: (n + 1) / 2 },
  ]);
  await Promise.all([redis, other].map(incrementOptimistically));
  assert.equal(await other.get(key('watched')), `${2 * (n + 1)}`);
  await redis.publish(key(`news:${n}`), `${n}`);
});

await until(() => messages.length >= count);
assert.deepEqual(messages, range(count));
const keys = await Array.fromAsync(other.scanIterator({ MATCH: key('*') }));
assert.deepEqual(keys.flat().sort(), ['count', 'even', 'hash', 'scores', 'watched'].map(key));
await Promise.all(clients.map((client) => client.close()));
