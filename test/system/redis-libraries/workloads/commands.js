// Single commands, transactions and scripts that handle a large part of a database.
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { range, slowConnect, strict, url } from '../scenarios/failover.js';

const SIZE = 200_000;
const redis = strict(new Redis(url, slowConnect));
const names = (count, from = 0) => range(count, from).map((n) => `item:${n}`);
const items = names(SIZE);

/** Unlike `deepEqual`, this does not try to print the difference of two huge arrays. */
function assertSame(actual, expected) {
  assert.equal(actual.length, expected.length);
  const at = actual.findIndex((item, index) => item !== expected[index]);
  assert.equal(actual[at], expected[at]);
}

const workloads = {
  async collections() {
    const pairs = items.flatMap((item, n) => [n, item]);
    assert.equal(await redis.rpush('list', items), SIZE);
    assertSame(await redis.lrange('list', 0, -1), items);
    assert.equal(await redis.lrem('list', 0, 'item:7'), 1);

    assert.equal(await redis.hset('hash', pairs), SIZE);
    assertSame(Object.values(await redis.hgetall('hash')), items);

    assert.equal(await redis.sadd('set', items), SIZE);
    assert.equal(await redis.sadd('other', names(SIZE, SIZE / 2)), SIZE);
    assert.equal(await redis.sunionstore('union', 'set', 'other'), 1.5 * SIZE);
    assertSame((await redis.sinter('set', 'other')).sort(), names(SIZE / 2, SIZE / 2));
    assert.equal(new Set(await redis.spop('set', SIZE - 1)).size, SIZE - 1);

    assert.equal(await redis.zadd('zset', pairs), SIZE);
    assert.equal(await redis.zunionstore('doubled', 2, 'zset', 'zset'), SIZE);
    assertSame(await redis.zrange('doubled', 0, -1), items);
    assert.equal(await redis.zremrangebyscore('doubled', 2, '+inf'), SIZE - 1);
    assert.deepEqual(await redis.zrange('doubled', 0, -1, 'WITHSCORES'), ['item:0', '0']);
    assert.equal(await redis.del('list', 'hash', 'set', 'other', 'union', 'zset', 'doubled'), 7);
  },

  async transaction() {
    const replies = await redis.multi(names(50_000).map((key, n) => ['incrby', key, n])).exec();
    const counts = replies.map(([error, count]) => error ?? count);
    assertSame(counts, range(50_000));
    assert.equal(await redis.dbsize(), 50_000);
  },

  async scripts() {
    const write = "for n = 1, 100000 do redis.call('SET', 'key:' .. n, n) end";
    await redis.eval(write, 0);
    assert.deepEqual([await redis.dbsize(), await redis.get('key:100000')], [100_000, '100000']);

    const json = JSON.stringify(range(50_000).map((n) => ({ n, text: 'x'.repeat(85) })));
    assert.ok(json.length > 5_000_000);
    const decode = 'local rows = cjson.decode(ARGV[1]) return {#rows, rows[#rows].n}';
    assert.deepEqual(await redis.eval(decode, 0, json), [50_000, 49_999]);
  },

  async keys() {
    for (let from = 0; from < 1_000_000; from += 50_000) {
      await redis.mset(names(50_000, from).flatMap((key) => [key, '']));
    }
    assertSame((await redis.keys('item:99999?')).sort(), names(10, 999_990));
    assert.equal(new Set(await redis.keys('*')).size, 1_000_000);
    await redis.select(1);
    await redis.mset('a', 1, 'b', 2);
    const [cursor, keys] = await redis.scan(0);
    assert.deepEqual([cursor, keys.sort()], ['0', ['a', 'b']]);
  },
};

await workloads[process.argv[3]]();
await redis.quit();
