// Two Express servers on different nodes share their sessions.
import assert from 'node:assert/strict';
import { RedisStore } from 'connect-redis';
import express from 'express';
import session from 'express-session';
import { createClient } from 'redis';
import { acrossFailover, otherUrl, slowConnect, strict, url } from './failover.js';
import { serve } from './serve.js';

async function startApp(node) {
  const client = await strict(createClient({ url: node, socket: slowConnect })).connect();
  const store = new RedisStore({ client });
  const app = express()
    .use(session({ store, secret: 'test', resave: false, saveUninitialized: false }))
    .get('/visit', (request, response) => {
      request.session.visits = (request.session.visits ?? 0) + 1;
      response.json(request.session.visits);
    })
    .get('/visits', (request, response) => response.json(request.session.visits ?? 0))
    .get('/logout', (request, response) =>
      request.session.destroy((error) => response.json(error?.message ?? 'bye')),
    );
  return { client, store, ...(await serve(app)) };
}

const apps = await Promise.all([url, otherUrl].map(startApp));
let cookie = '';

async function get({ origin }, path) {
  const response = await fetch(origin + path, { headers: { cookie } });
  cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie;
  return response.json();
}

const count = await acrossFailover(async (n) => {
  assert.equal(await get(apps[n % 2], '/visit'), n + 1);
  assert.equal(await get(apps[(n + 1) % 2], '/visits'), n + 1);
});

const [{ store, client }] = apps;
const [stored, ...others] = await store.all();
assert.deepEqual([stored.visits, others], [count, []]);
assert.ok((await client.ttl(stored.id.replace(/^(sess:)?/, 'sess:'))) > 0);
assert.equal(await get(apps[1], '/logout'), 'bye');
assert.equal(await get(apps[0], '/visits'), 0);
for (const app of apps) {
  app.server.close();
  await app.client.close();
}
