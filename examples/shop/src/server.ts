/** One instance of the shop. */
import { fastify } from 'fastify';
import { cashe, homePage, productPage } from './catalog.js';
import { updatePrice } from './database.js';
import { deliver, relayForever } from './outbox.js';

interface ProductRoute {
  Params: { id: string };
}

interface PriceRoute extends ProductRoute {
  Body: { cents: number };
}

const html = 'text/html; charset=utf-8';
const params = { type: 'object', properties: { id: { type: 'string', pattern: '^[a-z0-9-]+$' } } };
const body = {
  type: 'object',
  required: ['cents'],
  properties: { cents: { type: 'integer', minimum: 1, maximum: 100_000_000 } },
};

const app = fastify({ logger: { level: 'warn' } });
app.addHook('preHandler', (_request, _reply, done) => cashe.scope(done));

app.get('/', async (_request, reply) => {
  const page = await homePage();
  return reply.type(html).send(page);
});

app.get<ProductRoute>('/products/:id', { schema: { params } }, async (request, reply) => {
  const page = await productPage(request.params.id);
  return page === undefined ? reply.code(404).send() : reply.type(html).send(page);
});

app.put<PriceRoute>('/products/:id/price', { schema: { params, body } }, async (request, reply) => {
  const change = await updatePrice(request.params.id, request.body.cents);
  if (change === undefined) return reply.code(404).send();
  try {
    await deliver([change]);
    return { visible: true };
  } catch (error) {
    request.log.warn(error, 'the price is saved, and the relay will invalidate it');
    return reply.code(202).send({ visible: false });
  }
});

app.get('/stats', async () => cashe.stats());

// An instance that demo.ts has started ends with it.
process.once('disconnect', () => process.exit());
if (process.connected === false) process.exit();

const address = await app.listen({ host: '127.0.0.1', port: Number(process.env.PORT ?? 8800) });
console.log(`process ${process.pid} serves ${address}`);
await relayForever((error) => app.log.warn(error, 'the outbox could not be delivered'));
