// node-redis's client-side cache, which relies on CLIENT TRACKING.
import assert from 'node:assert/strict';
import { createClient } from 'redis';
import { acrossFailover, otherUrl, slowConnect, strict, until, url } from './failover.js';

const options = { url, RESP: 3, socket: slowConnect, clientSideCache: { maxEntries: 100 } };
const cached = await strict(createClient(options)).connect();
const writer = await strict(createClient({ url: otherUrl, socket: slowConnect })).connect();

await acrossFailover(async (n) => {
  await cached.set('cached:own', n);
  assert.equal(await cached.get('cached:own'), `${n}`);
  assert.equal(await cached.get('cached:own'), `${n}`);
  await writer.hSet('cached:shared', 'n', n);
  await until(async () => (await cached.hGet('cached:shared', 'n')) === `${n}`);
});

assert.ok(cached.clientSideCache.stats().hitCount > 0);
await Promise.all([cached.close(), writer.close()]);
