// Two instances each of NestJS and cache-manager, with a connection of their own to the cluster in
// CASHE_ENDPOINTS. Runs under `node --test`.
import 'reflect-metadata';
import { EventEmitter, once } from 'node:events';
import { it } from 'node:test';
import { createKeyv } from '@cashe/keyv';
import { CACHE_MANAGER, CacheInterceptor, CacheModule } from '@nestjs/cache-manager';
import { Controller, Get, Module, UseInterceptors } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { createCache } from 'cache-manager';
import { expect } from 'expect';

const connection = { endpoints: process.env.CASHE_ENDPOINTS.split(','), timeoutMs: 100_000 };
const KEY = '/price';
const ttl = 3_600_000;

async function nest(keyv, query) {
  class Prices {
    price() {
      return query();
    }
  }
  class App {}
  Get(KEY)(Prices.prototype, 'price', Object.getOwnPropertyDescriptor(Prices.prototype, 'price'));
  Reflect.decorate([Controller(), UseInterceptors(CacheInterceptor)], Prices);
  Module({ imports: [CacheModule.register({ stores: [keyv], ttl })], controllers: [Prices] })(App);
  const app = await NestFactory.create(App, { logger: false, forceCloseConnections: true });
  await app.listen(0, '127.0.0.1');
  const url = (await app.getUrl()) + KEY;
  const read = async () => (await fetch(url)).text();
  return { cache: app.get(CACHE_MANAGER), read, close: () => app.close() };
}

function wrap(keyv, query) {
  const cache = createCache({ stores: [keyv], ttl });
  return { cache, read: () => cache.wrap(KEY, query), close: () => {} };
}

/** Starts two instances on one row. `load` begins a request that misses, and holds its query. */
async function deploy(t, start, loadMsMax = ttl) {
  const database = Object.assign(new EventEmitter(), { row: 'old' });
  const query = () =>
    new Promise((resolve) => {
      const { row } = database;
      if (!database.emit('query', () => resolve(row))) resolve(`${row}, uncached`);
    });
  async function instance() {
    const keyv = createKeyv(connection, { namespace: t.name, loadMsMax });
    const { cache, read, close } = await start(keyv, query);
    t.after(() => Promise.all([close(), keyv.disconnect()]));
    async function load() {
      const response = read();
      const hit = response.then((text) => Promise.reject(new Error(`a hit with ${text}`)));
      const [answer] = await Promise.race([once(database, 'query'), hit]);
      // NestJS responds without waiting for its `set`.
      return () => Promise.all([new Promise((done) => cache.on('set', done)), answer(), response]);
    }
    return { cache, read, load };
  }
  return { database, a: await instance(), b: await instance() };
}

const invalidations = {
  del: (cache) => cache.del(KEY),
  clear: (cache) => cache.clear(),
};

for (const start of [nest, wrap]) {
  it(`${start.name} keeps the old row with a loadMsMax of 0`, async (t) => {
    const { a, b } = await deploy(t, start, 0);
    const finish = await a.load();
    await b.cache.del(KEY);
    await finish();
    expect(await b.read()).toBe('old');
  });

  for (const [name, invalidate] of Object.entries(invalidations)) {
    it(`${start.name} caches the new row after the other instance's ${name}`, async (t) => {
      const { database, a, b } = await deploy(t, start);
      const finish = await a.load();
      database.row = 'new';
      await invalidate(b.cache);
      await finish();
      await (await b.load())();
      expect([await a.read(), await b.read()]).toEqual(['new', 'new']);
    });
  }
}

it("nest does not store an old load under a later request's token", async (t) => {
  const { database, a, b } = await deploy(t, nest);
  const finishOld = await a.load();
  database.row = 'new';
  await b.cache.del(KEY);
  const finishNew = await a.load();
  await finishOld();
  const finishOther = await b.load();
  await finishOther();
  await finishNew();
  expect([await a.read(), await b.read()]).toEqual(['new', 'new']);
});
