// Calls the Redis handler as the package's CacheHandler does, for two servers on different nodes.
import assert from 'node:assert/strict';
import createHandler from '@fortedigital/nextjs-cache-handler/redis-strings';
import { createClient } from 'redis';
import { acrossFailover, otherUrl, range, slowConnect, strict, url } from './failover.js';

const clients = await Promise.all(
  [url, otherUrl].map((node) => strict(createClient({ url: node, socket: slowConnect })).connect()),
);
const [first, second] = clients.map((client) =>
  createHandler({ client, keyPrefix: 'next:', timeoutMs: 120_000 }),
);
const lifespan = { expireAt: Math.floor(Date.now() / 1000) + 3600 };
const pageOf = (n, tags) => ({
  lastModified: 1,
  lifespan,
  tags,
  value: { kind: 'APP_PAGE', html: `<p>${n}</p>`, rscData: Buffer.from([0, 255, n % 256]) },
});
const get = (handler, path) => handler.get(path, { implicitTags: [`_N_T_${path}`] });

await first.prepare();
const count = await acrossFailover(async (n) => {
  const [post, list] = [pageOf(n, ['posts']), pageOf(n, ['list'])];
  await Promise.all([first.set(`/posts/${n}`, post), first.set('/list', list)]);
  assert.deepEqual(await get(second, '/list'), list);
  await second.revalidateTag('list');
  assert.equal(await get(first, '/list'), null);
});

const posts = () => Promise.all(range(count).map((n) => get(second, `/posts/${n}`)));
const stored = range(count).map((n) => pageOf(n, ['posts']));
assert.deepEqual(await posts(), stored);
assert.ok((await clients[0].ttl('next:/posts/0')) > 0);
// This is what revalidatePath does.
await first.revalidateTag('_N_T_/posts/0');
assert.deepEqual(await posts(), stored.with(0, null));
await first.revalidateTag('posts');
assert.deepEqual(await posts(), Array(count).fill(null));
assert.equal(await clients[0].exists(['next:__sharedTags__', 'next:__sharedTagsTtl__']), 0);
await Promise.all(clients.map((client) => client.close()));
