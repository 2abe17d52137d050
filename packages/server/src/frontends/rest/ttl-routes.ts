/** How long a key lives: to ask for it, and to change it. */
import { opFor } from '@cashe/codec';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { ServedCall } from '../shared/dispatcher.js';
import { invalidArgument, refused } from '../shared/failure.js';
import { opOf, readOf, writtenOf } from '../shared/ops.js';
import { etagOf } from './previous.js';
import {
  errorResponse,
  jsonResponse,
  keyParams,
  objectOf,
  otherErrors,
  outcomeHeader,
  query,
  readQuery,
  revision,
  timeout,
  ttl,
} from './schemas.js';
import type { ServedRoutes } from './served-routes.js';

interface KeyParams {
  readonly key: string;
}

interface TouchQuery {
  readonly ttl?: number;
  readonly no_ttl?: boolean;
}

export function addTtlRoutes(scope: FastifyInstance, served: ServedRoutes): void {
  const url = '/keys/:key';
  scope.get(`${url}/ttl`, { schema: ttlSchema }, served.handle('ttl', ttlOfKey));
  scope.post(`${url}/touch`, { schema: touchSchema }, served.handle('touch', touchKey));
  const getAndTouch = served.handle('getAndTouch', getAndTouchKey);
  scope.post(`${url}/get-and-touch`, { schema: getAndTouchSchema }, getAndTouch);
}

async function ttlOfKey(
  request: FastifyRequest,
  _reply: FastifyReply,
  call: ServedCall,
): Promise<unknown> {
  const { key } = request.params as KeyParams;
  const { consistency } = request.query as { readonly consistency?: string };
  const [settled] = await call.run([opFor.ttl(key)], consistency === 'stale');
  const { found, ttlMs } = readOf(settled).result;
  if (!found) throw refused('NOT_FOUND', 'the key does not exist', { key });
  return { ttl_ms: ttlMs };
}

async function touchKey(
  request: FastifyRequest,
  reply: FastifyReply,
  call: ServedCall,
): Promise<unknown> {
  const { found, revision } = await touched('touch', request, call);
  reply.header('cashe-outcome', 'committed');
  return { found, revision };
}

async function getAndTouchKey(
  request: FastifyRequest,
  reply: FastifyReply,
  call: ServedCall,
): Promise<unknown> {
  const { previous } = await touched('getAndTouch', request, call);
  const { key } = request.params as KeyParams;
  if (previous === undefined) throw refused('NOT_FOUND', 'the key does not exist', { key });
  reply.header('cashe-outcome', 'committed').header('etag', etagOf(previous.revision));
  reply.header('cache-control', 'no-store').header('x-content-type-options', 'nosniff');
  reply.type('application/octet-stream');
  return reply.send(Buffer.from(previous.value));
}

async function touched(
  kind: 'touch' | 'getAndTouch',
  request: FastifyRequest,
  call: ServedCall,
): Promise<ReturnType<typeof writtenOf>> {
  const { key } = request.params as KeyParams;
  const { ttl: ttlMs, no_ttl: noTtl } = request.query as TouchQuery;
  if (ttlMs === undefined && !noTtl) throw invalidArgument(`${kind} needs ttl or no_ttl`);
  const op = opOf({ kind, key, ttlMs, noTtl }, { ttlName: 'ttl' });
  return writtenOf((await call.run([op]))[0]);
}

const ttlSchema = {
  operationId: 'ttl',
  summary: "What is left of a key's time to live",
  params: keyParams,
  querystring: readQuery,
  response: {
    200: jsonResponse(
      'It exists.',
      objectOf(
        { ttl_ms: { type: 'integer', description: 'Time left; absent: it does not expire.' } },
        [],
      ),
    ),
    404: errorResponse('The key does not exist (NOT_FOUND).'),
    ...otherErrors,
  },
};

const touchSchema = {
  operationId: 'touch',
  summary: 'Gives a key a new time to live, or none; its value stays',
  description: 'One of `ttl` and `no_ttl` is given. A key that does not exist is not made.',
  params: keyParams,
  querystring: query({
    timeout,
    ttl: { ...ttl, description: 'Time to live from now on, ms.' },
    no_ttl: { type: 'boolean', description: 'The key does not expire.' },
  }),
  response: {
    200: jsonResponse(
      'Changed, or was not there.',
      objectOf({ found: { type: 'boolean' }, revision }),
      outcomeHeader,
    ),
    ...otherErrors,
  },
};

const getAndTouchSchema = {
  operationId: 'getAndTouch',
  summary: 'The value of a key, which gets a new time to live, or none, in the same step',
  description: 'One of `ttl` and `no_ttl` is given.',
  params: keyParams,
  querystring: touchSchema.querystring,
  response: {
    200: {
      description: 'The value as it was written.',
      headers: {
        ...outcomeHeader,
        ETag: { type: 'string', description: 'The revision in quotes.' },
      },
      content: { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } },
    },
    404: errorResponse('The key does not exist (NOT_FOUND).'),
    ...otherErrors,
  },
};
