// Two Express servers on different nodes share a limit.
import assert from 'node:assert/strict';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import { RedisStore } from 'rate-limit-redis';
import { createClient } from 'redis';
import {
  acrossFailover,
  ascending,
  otherUrl,
  range,
  slowConnect,
  strict,
  url,
} from './failover.js';
import { serve } from './serve.js';

const LIMIT = 3;

async function startApp(node) {
  const client = await strict(createClient({ url: node, socket: slowConnect })).connect();
  const limiter = rateLimit({
    store: new RedisStore({ sendCommand: (...args) => client.sendCommand(args) }),
    windowMs: 3_600_000,
    limit: LIMIT,
    keyGenerator: (request) => request.query.user,
  });
  const app = express().get('/', limiter, (_request, response) => response.send('served'));
  return { client, limiter, ...(await serve(app)) };
}

const apps = await Promise.all([url, otherUrl].map(startApp));

async function statusOf({ origin }, user) {
  const response = await fetch(`${origin}/?user=${user}`);
  await response.text();
  return response.status;
}

const count = await acrossFailover(async (n) => {
  const statuses = await Promise.all(range(LIMIT + 1).map((at) => statusOf(apps[at % 2], n)));
  assert.deepEqual(ascending(statuses), [200, 200, 200, 429]);
});

const users = await Promise.all(range(count).map((n) => apps[0].limiter.getKey(`${n}`)));
for (const { totalHits } of users) assert.equal(totalHits, LIMIT + 1);
await apps[0].limiter.resetKey('0');
assert.equal(await statusOf(apps[1], 0), 200);
for (const app of apps) {
  app.server.close();
  await app.client.close();
}
