/**
 * GET /livez, /readyz and /metrics. They need no authentication, because probes have no credentials
 * and the responses reveal no keys or principals.
 */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { openMetricsType, textType, toOpenMetrics, wantsOpenMetrics } from './exposition.js';
import { checksText } from './health.js';
import type { Metrics } from './metrics.js';

export function addHealthRoutes(app: FastifyInstance, metrics: Metrics): void {
  app.get('/livez', (request, reply) =>
    send(reply, checksText('livez', metrics.liveness(), isVerbose(request))),
  );
  app.get('/readyz', (request, reply) =>
    send(reply, checksText('readyz', metrics.readiness(), isVerbose(request), metrics.warnings())),
  );
  app.get('/metrics', async (request, reply) => {
    const text = await metrics.text();
    const isOpen = wantsOpenMetrics(request.headers.accept);
    reply.header('cache-control', 'no-store');
    reply.type(isOpen ? openMetricsType : textType);
    return isOpen ? toOpenMetrics(text) : text;
  });
}

/** With `?verbose` (any value), lists the checks even if all of them pass. */
function isVerbose({ query }: FastifyRequest): boolean {
  return (query as Readonly<Record<string, unknown>>)['verbose'] !== undefined;
}

function send(reply: FastifyReply, { status, text }: ReturnType<typeof checksText>): FastifyReply {
  return reply
    .code(status)
    .header('cache-control', 'no-store')
    .type('text/plain; charset=utf-8')
    .send(`${text}\n`);
}
