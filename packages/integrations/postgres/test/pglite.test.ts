import { expect, it } from '@jest/globals';
import { Application } from './support/application.js';
import { startPGlite } from './support/servers.js';

it('invalidates tracked and outside writes on PGlite', async () => {
  const server = await startPGlite();
  const app = await Application.create(server.url);
  try {
    const [lazy, strict] = [await app.instance(), await app.instance({ maxLagMs: 0 })];
    expect(await lazy.price.warm(1)).toBe(10);
    await strict.pool.query('UPDATE products SET price = 11 WHERE id = 1');
    expect(await lazy.price.warm(1)).toBe(11);
    await app.sql('UPDATE products SET price = 12 WHERE id = 1');
    expect(await strict.price(1)).toBe(12);
    const raise = async (id) => {
      for (let price = 0; price < 5; price++) {
        await lazy.pool.query('UPDATE products SET price = $2 WHERE id = $1', [id, price]);
        expect(await strict.price(id)).toBe(price);
      }
    };
    await Promise.all([2, 3, 4].map(raise));
  } finally {
    await app.close();
    await server.stop();
  }
});
