// Run by libraries.test.ts, with node:test.
import assert from 'node:assert/strict';
import { pipeline } from 'node:stream/promises';
import { afterEach, beforeEach, test } from 'node:test';
import { trackClients, trackKnex, trackPool, trackPrisma } from '@cashe/postgres';
import { TestCluster } from '@cashe/testing';
import { MikroORM, EntitySchema as MikroSchema } from '@mikro-orm/postgresql';
import { PrismaPg } from '@prisma/adapter-pg';
import { defineContract, postgres18, postgresDriver } from '@prisma/orm-postgres/contract-builder';
import postgres from '@prisma/orm-postgres/runtime';
import DataLoader from 'dataloader';
import { eq, sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable } from 'drizzle-orm/pg-core';
import knex from 'knex';
import { Kysely, PostgresDialect } from 'kysely';
import pg from 'pg';
import { from as copyFrom } from 'pg-copy-streams';
import Cursor from 'pg-cursor';
import { DataSource, EntitySchema, In } from 'typeorm';
import { PrismaClient } from './generated/index.js';

const NEVER_MS = 3_600_000;
const connectionString = process.env.DATABASE_URL;
const trackOptions = { maxLagMs: NEVER_MS, waitMs: NEVER_MS };
const ids = [1, 2, 3, 4, 5, 6];
let [cluster, cashe, pool, loads] = [];

beforeEach(async () => {
  cluster = new TestCluster();
  cashe = cluster.connect({ timeoutMs: 120_000 });
  pool = await trackPool(cashe, new pg.Pool({ connectionString }), trackOptions);
  await pool.query('UPDATE products SET price = 0');
});
afterEach(async () => {
  await pool.end();
  await cluster.close();
});

function cached(read, options) {
  const load = async (id) => {
    loads++;
    return (await read(id))?.price;
  };
  return cashe.cached('price', load, { ttlMs: NEVER_MS, storeInBackground: false, ...options });
}

/** Makes the first `count` reads start in one tick, where libraries merge them. */
function together(count, read) {
  const waiting = [];
  return async (id) => {
    await new Promise((resolve) => {
      if (waiting.push(resolve) >= count) for (const release of waiting) release();
    });
    return read(id);
  };
}

/** Changes one product after the other. Returns how many loads that has caused. */
async function exercise(read, write) {
  const price = cached(together(ids.length, read));
  const all = () => Promise.all(ids.map((id) => price(id)));
  const expected = await all();
  loads = 0;
  await all();
  assert.equal(loads, 0);
  for (const id of ids.toReversed()) {
    await write(id);
    expected[id - 1] = 7;
    assert.deepEqual(await all(), expected);
  }
  return loads;
}

/** Runs `read` in two functions that catch its error, while `hold` has taken the whole pool. */
async function assertNoFallbackIsStored(read, hold) {
  const price = cached(together(2, (id) => read(id).catch(() => ({ price: 'fallback' }))));
  const both = () => Promise.all([price(1), price(2)]);
  assert.deepEqual(await hold(both), ['fallback', 'fallback']);
  assert.deepEqual(await both(), [0, 0]);
}

const holdPool = (connectionTimeoutMillis) => async (run) => {
  const clients = await Promise.all(Array.from({ length: pool.options.max }, () => pool.connect()));
  Object.assign(pool.options, { connectionTimeoutMillis });
  return run().finally(() => {
    pool.options.connectionTimeoutMillis = 0;
    for (const client of clients) client.release();
  });
};

test('Drizzle', async () => {
  const products = pgTable('products', { id: integer(), price: integer() });
  const db = drizzle(pool, { schema: { products } });
  const where = eq(products.id, sql.placeholder('id'));
  const prepared = db.query.products.findFirst({ where }).prepare('');
  const select = (on, id) => on.select().from(products).where(eq(products.id, id));
  const reads = [
    (id) => prepared.execute({ id }),
    async (id) => (await select(db, id))[0],
    async (id) => (await db.transaction((tx) => select(tx, id)))[0],
  ];
  const set = (on, id) => on.update(products).set({ price: 7 }).where(eq(products.id, id));
  const write = (id) => (id % 2 ? set(db, id) : db.transaction((tx) => set(tx, id)));
  assert.equal(await exercise((id) => reads[id % 3](id), write), ids.length);
});

test('Kysely', async () => {
  const db = new Kysely({ dialect: new PostgresDialect({ pool }) });
  const either = (run) => (id) =>
    id % 2 ? run(db, id) : db.transaction().execute((tx) => run(tx, id));
  const read = (on, id) =>
    on.selectFrom('products').selectAll().where('id', '=', id).executeTakeFirst();
  const write = (on, id) =>
    on.updateTable('products').set({ price: 7 }).where('id', '=', id).execute();
  assert.equal(await exercise(either(read), either(write)), ids.length);
});

// Half of the reads of the next two tests have an empty list, which becomes a false condition.
test('Knex', async () => {
  const db = knex({ client: 'pg', connectionPool: pool });
  const either = (run) => (id) => (id % 2 ? run(db, id) : db.transaction((tx) => run(tx, id)));
  const read = (on, id) => {
    const query = on('products').where({ id });
    return (id > 3 ? query.orWhereIn('code', []) : query).first();
  };
  const write = (on, id) => on('products').where({ id }).update({ price: 7 });
  assert.equal(await exercise(either(read), either(write)), ids.length);
  await db.destroy();
});

test('Knex with its own pool', async () => {
  const track = trackClients(cashe, { maxLagMs: NEVER_MS, waitMs: NEVER_MS });
  const db = knex({ client: 'pg', connection: connectionString, pool: { afterCreate: track } });
  trackKnex(track, db);
  try {
    const read = (id) => db('products').where({ id }).first();
    const write = (id) => db.transaction((tx) => tx('products').where({ id }).update({ price: 7 }));
    await read(1);
    assert.equal(await exercise(read, write), ids.length);
    await db.destroy();
    const tolerant = cashe.cached('tolerant', () => read(1).catch(() => 'fallback'));
    assert.equal(await tolerant(), 'fallback');
    assert.match((await tolerant.explain()).reason, /no connection/);
  } finally {
    await db.destroy();
    await track.end();
  }
});

test('MikroORM 7', async () => {
  const properties = { id: { type: 'integer', primary: true }, price: { type: 'integer' } };
  const Product = new MikroSchema({ name: 'Product', tableName: 'products', properties });
  const { pathname, searchParams } = new URL(connectionString);
  let tracked;
  const onPoolCreated = (own) => {
    tracked = trackPool(cashe, own, { ...trackOptions, requireDatabase: false });
  };
  const orm = await MikroORM.init({
    ...Object.fromEntries(searchParams),
    dbName: pathname.slice(1),
    entities: [Product],
    driverOptions: { onPoolCreated },
  });
  try {
    const either = (run) => (id) =>
      id % 2 ? run(orm.em.fork(), id) : orm.em.fork().transactional((em) => run(em, id));
    const read = either((em, id) => em.findOneOrFail(Product, id));
    const write = either(async (em, id) => {
      em.assign(await em.findOneOrFail(Product, id), { price: 7 });
      await em.flush();
    });
    await read(1);
    await tracked;
    assert.equal(await exercise(read, write), ids.length);
  } finally {
    await orm.close();
  }
});

async function prisma8() {
  const requiredCapabilities = [...postgres18, ...postgresDriver];
  const contract = defineContract({ requiredCapabilities }, ({ field, model, type }) => {
    const fields = { id: field.column(type.Int()).id(), price: field.column(type.Int()) };
    return { models: { Product: model('Product', { fields }).sql({ table: 'products' }) } };
  });
  const db = postgres({ contract, pg: pool });
  // The first query also looks for the contract's signature, in the catalog.
  await db.orm.public.Product.first();
  return db;
}

test('Prisma 8', async () => {
  const db = await prisma8();
  const either = (run) => (id) => (id % 2 ? run(db, id) : db.transaction((tx) => run(tx, id)));
  const read = (on, id) => on.orm.public.Product.where({ id }).first();
  const write = (on, id) => on.orm.public.Product.where({ id }).updateAll({ price: 7 });
  assert.equal(await exercise(either(read), either(write)), ids.length);
});

test('Prisma 8 with a full pool', async () => {
  const db = await prisma8();
  await assertNoFallbackIsStored((id) => db.orm.public.Product.where({ id }).first(), holdPool(1));
});

test('TypeORM', async () => {
  const columns = { id: { type: 'int', primary: true }, price: { type: 'int' } };
  const products = new EntitySchema({ name: 'products', columns });
  const db = new DataSource({ type: 'postgres', url: connectionString, entities: [products] });
  await db.initialize();
  try {
    await trackPool(cashe, db.driver.master, trackOptions);
    const either = (run) => (id) =>
      id % 2 ? run(db.manager, id) : db.transaction((tx) => run(tx, id));
    const read = (on, id) => on.findOneBy(products, id > 3 ? [{ id }, { id: In([]) }] : { id });
    const write = (on, id) => on.update(products, { id }, { price: 7 });
    assert.equal(await exercise(either(read), either(write)), ids.length);
  } finally {
    await db.destroy();
  }
});

const patiently = { maxWait: NEVER_MS, timeout: NEVER_MS };
const prismaReads = {
  'merged calls': (db, id) => db.products.findUnique({ where: { id } }),
  'calls that only share a tick': (db, id) =>
    db.products.findUnique({ where: id < 6 ? { id } : { code: `secret${id}` } }),
  'calls that it puts in a transaction': (db, id) =>
    db.products.findUnique({ where: { id, price: { gte: 0 } } }),
  'an extended client': (db, id) => db.$extends({}).products.findUniqueOrThrow({ where: { id } }),
  'batch transactions': async (db, id) =>
    (await db.$transaction([1, 2].map(() => db.products.findFirst({ where: { id } }))))[0],
  'interactive transactions': (db, id) =>
    db.$transaction((tx) => tx.products.findUnique({ where: { id } })),
};
for (const [name, read] of Object.entries(prismaReads)) {
  for (const isTracked of [false, true]) {
    test(`Prisma, ${isTracked ? 'with' : 'without'} trackPrisma: ${name}`, async () => {
      const db = new PrismaClient({ adapter: new PrismaPg(pool), transactionOptions: patiently });
      if (isTracked) trackPrisma(pool, db);
      const set = (on, id) => on.products.update({ where: { id }, data: { price: 7 } });
      const write = (id) => (id % 2 ? set(db, id) : db.$transaction((tx) => set(tx, id)));
      const count = await exercise((id) => read(db, id), write);
      if (isTracked) assert.equal(count, ids.length);
    });
  }
}

for (const isTracked of [false, true]) {
  const open = () => {
    const db = new PrismaClient({ adapter: new PrismaPg(pool), transactionOptions: patiently });
    return isTracked ? trackPrisma(pool, db) : db;
  };
  test(`Prisma, ${isTracked ? 'with' : 'without'} trackPrisma: a pool timeout`, async () => {
    const db = open();
    await assertNoFallbackIsStored((id) => prismaReads['merged calls'](db, id), holdPool(1));
  });
  test(`Prisma, ${isTracked ? 'with' : 'without'} trackPrisma: maxWait`, async () => {
    const db = open();
    await db.products.findFirst();
    let maxWait = 1_000;
    const read = (id) =>
      db.$transaction((tx) => tx.products.findUnique({ where: { id } }), { maxWait });
    const hold = (run) => holdPool(0)(run).finally(() => (maxWait = NEVER_MS));
    await assertNoFallbackIsStored(read, hold);
  });
}

const select = async (on, id) =>
  (await on.query('SELECT * FROM products WHERE id = $1', [id])).rows[0];

test('COPY ends after its invalidation', async () => {
  await pool.query('DELETE FROM products WHERE id = 50');
  const price = cached((id) => select(pool, id));
  assert.equal(await price(50), undefined);
  const client = await pool.connect();
  await pipeline(['50\t5\n'], client.query(copyFrom('COPY products (id, price) FROM STDIN')));
  client.release();
  assert.equal(await price(50), 5);
});

test('a load with a cursor is not cached', async () => {
  const price = cached(async () => {
    const client = await pool.connect();
    const cursor = client.query(new Cursor('SELECT price FROM products'));
    const [row] = await cursor.read(1);
    await cursor.close();
    await select(client, 1);
    client.release();
    return row;
  });
  assert.equal(await price(1), 0);
  assert.match((await price.explain(1)).reason, /cursor/);
});

async function assertVerifyFinds(read) {
  let price;
  const report = new Promise((onMismatch) => {
    price = cached(together(2, read), { verify: 1, onMismatch });
  });
  await Promise.all([price(1), price(2)]);
  await pool.query('UPDATE products SET price = 7');
  await Promise.all([price(1), price(2)]);
  assert.match(JSON.stringify(await report), /price/);
}

test('verify finds a second pool', async () => {
  const second = new pg.Pool({ connectionString });
  await assertVerifyFinds((id) => select(second, id)).finally(() => second.end());
});

test('verify finds a shared DataLoader', async () => {
  const batch = (keys) => Promise.all(keys.map((id) => select(pool, id)));
  const loader = new DataLoader(batch, { cache: false });
  await assertVerifyFinds((id) => loader.load(id));
});
