import { AsyncResource } from 'node:async_hooks';
import { Client } from 'pg';
import { Application } from '../support/application.js';
import { type Server, startPGlite } from '../support/servers.js';
import { install } from './database.js';
import { play, seeds } from './play.js';
import { prune } from './prune.js';

let server: Server;
beforeAll(async () => {
  server = await startPGlite();
}, 300_000);
afterAll(() => server?.stop());

it.each(seeds(0))(
  'generated queries return from the cache what PGlite returns (seed %i)',
  (seed) => play(server.url, seed, { canCopy: false }),
  600_000,
);

it.each(seeds(0))(
  'generated queries need only the rows that they depend on, in PGlite (seed %i)',
  (seed) => prune(server.url, seed),
  600_000,
);

it('notices a write to a joined row, although the join then moves to another row', async () => {
  const app = new Application(server.url);
  const text = 'SELECT name FROM posts JOIN users ON users.id = author WHERE posts.id = 1';
  let afterQuery: (() => Promise<void>) | undefined;
  class PausingClient extends Client {
    override query(config, values, callback) {
      if (config.text !== text) return super.query(config, values, callback);
      return super.query(config, values, (...outcome) => {
        void Promise.resolve(afterQuery?.()).finally(() => callback(...outcome));
      });
    }
  }
  try {
    await install(await app.outsider(), [
      'CREATE TABLE users (id int PRIMARY KEY, name text)',
      'CREATE TABLE posts (id int PRIMARY KEY, author int)',
      "INSERT INTO users VALUES (1, 'Ann'), (2, 'Bob'); INSERT INTO posts VALUES (1, 1)",
    ]);
    const { pool, rows, cached } = await app.instance({}, { Client: PausingClient });
    // After this hit, the instance does not look at the outbox again by itself.
    await cached('users', async () => (await pool.query('TABLE users')).rows).warm();
    afterQuery = AsyncResource.bind(async () => {
      afterQuery = undefined;
      await pool.query("UPDATE users SET name = 'Anne' WHERE id = 1");
      await app.sql('UPDATE posts SET author = 2');
    });
    expect(await rows(text)).toEqual([{ name: 'Ann' }]);
    expect(await rows(text)).toEqual([{ name: 'Bob' }]);
  } finally {
    await app.close();
  }
}, 600_000);
