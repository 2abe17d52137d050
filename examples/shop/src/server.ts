/** One instance of the shop. */
import { type FastifyReply, fastify } from 'fastify';
import { getHomePage, getProduct, updatePrice } from './catalog.js';
import { cashe, counters } from './database.js';
import { render } from './html.js';

interface ProductRoute {
  Params: { id: string };
}

interface PriceRoute extends ProductRoute {
  Body: { cents: number };
}

const params = { type: 'object', properties: { id: { type: 'string', pattern: '^[a-z0-9-]+$' } } };
const body = {
  type: 'object',
  required: ['cents'],
  properties: { cents: { type: 'integer', minimum: 1, maximum: 100_000_000 } },
};

async function sendPage(
  reply: FastifyReply,
  build: () => Promise<string | undefined>,
): Promise<FastifyReply> {
  const counter = { queries: 0 };
  const page = await counters.run(counter, build);
  if (page === undefined) return reply.code(404).send();
  reply.header('x-cache', counter.queries === 0 ? 'hit' : 'miss');
  return reply.type('text/html; charset=utf-8').send(page);
}

const app = fastify({ logger: { level: 'warn' } });
app.addHook('preHandler', (_request, _reply, done) => cashe.scope(done));

app.get('/', (_request, reply) => sendPage(reply, getHomePage));

app.get<ProductRoute>('/products/:id', { schema: { params } }, (request, reply) =>
  sendPage(reply, async () => {
    const product = await getProduct(request.params.id);
    return product && render(product.name, [product]);
  }),
);

app.put<PriceRoute>('/products/:id/price', { schema: { params, body } }, async (request, reply) => {
  const product = await updatePrice(request.params.id, request.body.cents);
  return product ?? reply.code(404).send();
});

app.get('/explain', () => getHomePage.explain());
app.get('/stats', async () => cashe.stats());

// An instance that demo.ts has started ends with it.
process.once('disconnect', () => process.exit());
if (process.connected === false) process.exit();

const address = await app.listen({ host: '127.0.0.1', port: Number(process.env.PORT ?? 8800) });
console.log(`process ${process.pid} serves ${address}`);
process.send?.(address);
