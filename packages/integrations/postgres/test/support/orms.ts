/** The libraries that keep `pg` clients in a pool of their own, set up as in the guide. */
import { createRequire } from 'node:module';
import type { ClientBase, ClientConfig } from 'pg';
import { type ClientTracker, trackKnex, trackSequelize } from '../../src/index.js';
import type { GeneratedQuery } from '../differential/queries.js';

export interface Products {
  price(id: number): Promise<number>;
  setPrice(id: number, price: number): Promise<unknown>;
}

export interface Orm extends Products {
  transaction<T>(run: (inside: Products) => Promise<T>): Promise<T>;
  rows(query: GeneratedQuery): Promise<unknown[]>;
  withClient(use: (client: ClientBase) => Promise<void>): Promise<void>;
  waitingCount(): number;
  end(): Promise<unknown>;
}

export interface OrmOptions {
  readonly track?: ClientTracker;
  readonly max?: number;
  readonly timeoutMs?: number;
}

export const ormNames = ['Knex 2', 'Knex 3', 'Sequelize', 'MikroORM'] as const;
export type OrmName = (typeof ormNames)[number];
/** A deadlock on a full pool must fail before the SDK's last resort ends it, after 55 s. */
const TIMEOUT_MS = 50_000;

export async function openOrm(
  folder: string,
  name: OrmName,
  connection: ClientConfig,
  { track, max = 5, timeoutMs = TIMEOUT_MS }: OrmOptions,
): Promise<Orm> {
  const load = createRequire(`${folder}/package.json`);
  const options = { track, max, timeoutMs };
  if (name === 'Sequelize') return openSequelize(load('sequelize'), connection, options);
  const pool = { min: 0, max, ...(track && { afterCreate: track }) };
  if (name === 'MikroORM') {
    return openMikroOrm(load('@mikro-orm/postgresql'), connection, pool, options);
  }
  const db = load(name === 'Knex 2' ? 'knex2' : 'knex3')({
    client: 'pg',
    connection: { ...connection },
    searchPath: ['shop', 'public'],
    acquireConnectionTimeout: timeoutMs,
    log: { warn() {} },
    pool,
  });
  if (track) trackKnex(track, db);
  const productsOf = (on): Products => ({
    price: async (id) => (await on('products').where({ id }).first()).price,
    setPrice: (id, price) => on('products').where({ id }).update({ price }),
  });
  return {
    ...productsOf(db),
    ...poolOfKnex(db),
    transaction: (run) => db.transaction((inside) => run(productsOf(inside))),
    end: () => db.destroy(),
  };
}

function poolOfKnex(db): Pick<Orm, 'rows' | 'withClient' | 'waitingCount'> {
  return {
    rows: async ({ text, values }) =>
      (await db.raw(text.replaceAll('?', '\\?')).options({ rowMode: 'array', values })).rows,
    async withClient(use) {
      const client = await db.client.acquireConnection();
      await use(client).finally(() => db.client.releaseConnection(client));
    },
    waitingCount: () => db.client.pool.numPendingAcquires(),
  };
}

function openSequelize({ Sequelize, DataTypes }, { user, ...connection }, options): Orm {
  const { track, max, timeoutMs } = options;
  const db = new Sequelize({
    ...connection,
    dialect: 'postgres',
    username: user,
    timezone: '+02:00',
    logging: false,
    pool: { max, acquire: timeoutMs },
    hooks: track ? { afterConnect: track } : {},
  });
  if (track) trackSequelize(track, db);
  const model = db.define('products', { price: DataTypes.INTEGER }, { timestamps: false });
  const productsOf = (transaction?: unknown): Products => ({
    price: async (id) => (await model.findByPk(id, { transaction })).price,
    setPrice: (id, price) => model.update({ price }, { where: { id }, transaction }),
  });
  const manager = db.connectionManager;
  return {
    ...productsOf(),
    transaction: (run) => db.transaction((inside) => run(productsOf(inside))),
    rows: ({ text, values }) => db.query(text, { bind: values, type: 'SELECT' }),
    async withClient(use) {
      const client = await manager.getConnection();
      await use(client).finally(() => manager.releaseConnection(client));
    },
    waitingCount: () => manager.pool.waiting,
    end: () => db.close(),
  };
}

function openMikroOrm({ MikroORM, EntitySchema }, { database, ...connection }, pool, options): Orm {
  const { track, timeoutMs } = options;
  const properties = { id: { type: 'integer', primary: true }, price: { type: 'integer' } };
  const Product = new EntitySchema({ name: 'Product', tableName: 'products', properties });
  const orm = MikroORM.initSync({
    ...connection,
    dbName: database,
    entities: [Product],
    driverOptions: { acquireConnectionTimeout: timeoutMs, log: { warn() {} } },
    pool,
  });
  if (track) trackKnex(track, orm.em.getKnex());
  const productsOf = (em): Products => ({
    async price(id) {
      return (await em.fork({ keepTransactionContext: true }).findOneOrFail(Product, id)).price;
    },
    async setPrice(id, price) {
      // This leaves the entity in the identity map, where `price` must not find it.
      em.assign(await em.findOneOrFail(Product, id), { price });
      await em.flush();
    },
  });
  return {
    ...productsOf(orm.em.fork()),
    ...poolOfKnex(orm.em.getKnex()),
    transaction: (run) => orm.em.fork().transactional((inside) => run(productsOf(inside))),
    end: () => orm.close(),
  };
}
