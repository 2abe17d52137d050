import assert from 'node:assert/strict';
import { acrossFailover, otherUrl, range, slowConnect, strict, until, url } from './failover.js';

// The name under which the wanted version is installed.
const name = process.argv[5];
const { Redis } = await import(name);
const key = (suffix) => `${name}:${suffix}`;
const redis = strict(new Redis(url, slowConnect));
const [reader, subscriber, consumer] = range(3).map(() => strict(new Redis(otherUrl, slowConnect)));
redis.defineCommand('addTwo', { numberOfKeys: 1, lua: 'return redis.call("INCRBY", KEYS[1], 2)' });

const messages = [];
subscriber.on('message', (_channel, message) => messages.push(Number(message)));
await subscriber.subscribe(key('news'));

const count = await acrossFailover(async (n) => {
  const popped = consumer.blpop(key('queue'), 0);
  const bytes = Buffer.from([0, 255, 13, 10, n % 256]);
  const [counted, scripted, pipelined, transacted] = await Promise.all([
    Promise.all(range(10).map(() => redis.incr(key('count')))),
    redis.addTwo(key('even')),
    redis.pipeline().set(key('bytes'), bytes, 'EX', 3600).getBuffer(key('bytes')).exec(),
    redis.multi().hincrby(key('hash'), 'n', 1).zincrby(key('scores'), 0.5, 'ada').exec(),
    redis.rpush(key('queue'), n),
  ]);
  assert.deepEqual(counted, range(10, 10 * n + 1));
  assert.equal(scripted, 2 * (n + 1));
  assert.deepEqual(pipelined.flat(), [null, 'OK', null, bytes]);
  assert.deepEqual(transacted.flat(), [null, n + 1, null, `${(n + 1) / 2}`]);
  assert.deepEqual(await popped, [key('queue'), `${n}`]);
  assert.deepEqual(await reader.hgetall(key('hash')), { n: `${n + 1}` });
  await redis.publish(key('news'), n);
});

await until(() => messages.length >= count);
assert.deepEqual(messages, range(count));
const keys = await reader.scanStream({ match: key('*') }).toArray();
assert.deepEqual(keys.flat().sort(), ['bytes', 'count', 'even', 'hash', 'scores'].map(key));
await Promise.all([redis, reader, subscriber, consumer].map((client) => client.quit()));
