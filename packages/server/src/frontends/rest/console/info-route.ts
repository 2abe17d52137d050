/** Runs INFO for the console's command line. The route is not part of the REST API. */
import type { FastifyInstance } from 'fastify';
import type { RouteParts } from '../parts.js';

/** The lines that count all keys, or measure their size. */
const TOTAL_LINES = /^(db\d+|used_memory\w*|mem_fragmentation\w*):.*\r\n/gm;

export function addInfoRoute(scope: FastifyInstance, { node, served }: RouteParts): void {
  const info = served.handle('status', async (request, reply, call) => {
    const { countsKeys } = node.overview.admit(call);
    const { sections = '' } = request.query as { readonly sections?: unknown };
    reply.header('cache-control', 'no-store');
    const text = node.info(String(sections).split(' ').filter(Boolean));
    return { text: countsKeys ? text : text.replace(TOTAL_LINES, '') };
  });
  scope.get('/console/api/info', info);
}
