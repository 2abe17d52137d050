import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { RateLimiterRedis, RateLimiterRes } from 'rate-limiter-flexible';
import {
  acrossFailover,
  ascending,
  otherUrl,
  range,
  slowConnect,
  strict,
  url,
} from './failover.js';

const POINTS = 5;
const CALLS = 6;
const clients = [url, otherUrl].map((node) => strict(new Redis(node, slowConnect)));
const limiters = clients.map(
  (storeClient) => new RateLimiterRedis({ storeClient, points: POINTS, duration: 3600 }),
);

const count = await acrossFailover(async (n) => {
  const calls = await Promise.allSettled(range(CALLS).map((at) => limiters[at % 2].consume('ada')));
  for (const { status, value, reason } of calls) {
    const result = value ?? reason;
    if (!(result instanceof RateLimiterRes)) throw result;
    assert.equal(status, result.consumedPoints <= POINTS ? 'fulfilled' : 'rejected');
    assert.ok(result.msBeforeNext > 0);
  }
  const consumed = calls.map(({ value, reason }) => (value ?? reason).consumedPoints);
  assert.deepEqual(ascending(consumed), range(CALLS, CALLS * n + 1));
});

assert.equal((await limiters[0].get('ada')).consumedPoints, CALLS * count);
assert.equal(await limiters[0].delete('ada'), true);
assert.equal((await limiters[1].consume('ada')).remainingPoints, POINTS - 1);
await Promise.all(clients.map((client) => client.quit()));
