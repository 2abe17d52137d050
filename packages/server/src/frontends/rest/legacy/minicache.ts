/** Compatibility routes for minicache, which returns 200 for a miss. */
import type { FastifyInstance } from 'fastify';
import type { RouteParts } from '../parts.js';
import { bodyOf, pathField, readText, textField, textOrEmpty, writeText } from './values.js';

export function addMinicacheRoutes(scope: FastifyInstance, { served }: RouteParts): void {
  const put = served.handle('set', async (request, reply, call) => {
    const body = bodyOf(request);
    const pair = { key: textField(body, 'key'), value: textOrEmpty(body, 'value') };
    await writeText(call, pair, reply);
    reply.code(201);
    return pair;
  });
  scope.post('/put', put);
  const get = served.handle('get', async (request, _reply, call) => {
    const value = await readText(call, pathField(request, 'key'));
    return value === undefined ? { message: 'key not found' } : { value };
  });
  scope.get('/get/:key', get);
}
