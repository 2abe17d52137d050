/** Serves the page that compares the instances. It visits them over HTTP, as a customer would. */
import { readFileSync } from 'node:fs';
import { type FastifyInstance, fastify } from 'fastify';
import type { Pool } from 'pg';
import { type Change, PRODUCTS, renderDashboard, type Visit, WRITERS } from './dashboard-html.js';

const VISIT_TIMEOUT_MS = 60_000;
const paths = [...PRODUCTS.map((id) => `/products/${id}`), '/'];
const style = readFileSync(new URL('../dashboard.css', import.meta.url));
const properties = {
  id: { enum: PRODUCTS },
  price: { type: 'number', minimum: 0.01, maximum: 1_000_000 },
  writer: { enum: Object.keys(WRITERS) },
};
const querystring = { type: 'object', properties };
const body = { ...querystring, required: Object.keys(properties) };

async function visit(url: string): Promise<Visit> {
  const startMs = performance.now();
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(VISIT_TIMEOUT_MS) });
    const html = /<main>(.*)<\/main>/s.exec(await response.text())?.[1] ?? '';
    const outcome = response.headers.get('x-cache') ?? 'failed';
    return { url, html, outcome, ms: performance.now() - startMs };
  } catch {
    return { url, html: '', outcome: 'failed', ms: performance.now() - startMs };
  }
}

/** `database` is not tracked, so it stands for psql or another service. */
export function createDashboard(instances: string[], database: Pool): FastifyInstance {
  const app = fastify({ logger: { level: 'warn' } });
  app.addContentTypeParser(
    'application/x-www-form-urlencoded',
    { parseAs: 'string' },
    (_request, text, done) => done(null, Object.fromEntries(new URLSearchParams(String(text)))),
  );

  app.get('/dashboard.css', (_request, reply) => reply.type('text/css').send(style));

  app.get<{ Querystring: Partial<Change> }>(
    '/',
    { schema: { querystring } },
    async (request, reply) => {
      const columns: Visit[][] = [];
      for (const instance of instances) {
        const visits: Visit[] = [];
        for (const path of paths) visits.push(await visit(instance + path));
        columns.push(visits);
      }
      return reply.type('text/html; charset=utf-8').send(renderDashboard(columns, request.query));
    },
  );

  app.post<{ Body: Change }>('/', { schema: { body } }, async (request, reply) => {
    if (request.headers['sec-fetch-site'] === 'cross-site') return reply.code(403).send();
    const { id, price, writer } = request.body;
    const cents = Math.round(price * 100);
    if (writer === 'sql') {
      await database.query('UPDATE shop.products SET cents = $2 WHERE id = $1', [id, cents]);
    } else {
      const response = await fetch(`${instances[writer === 'a' ? 0 : 1]}/products/${id}/price`, {
        method: 'PUT',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ cents }),
      });
      const text = await response.text();
      if (!response.ok) throw new Error(`the instance responded with ${response.status} ${text}`);
    }
    return reply.redirect(`/?id=${id}&price=${price}&writer=${writer}`, 303);
  });
  return app;
}
