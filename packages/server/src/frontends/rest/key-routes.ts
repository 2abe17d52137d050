/** `/v1/keys/{key}`: one key, its value as raw bytes. */
import { opFor, type Previous, type ReadResult, VALUE_BYTES_MAX_DEFAULT } from '@cashe/codec';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { ServedCall } from '../shared/dispatcher.js';
import { invalidArgument, refused } from '../shared/failure.js';
import { countedOf, incrementOf, opOf, readOf, writtenOf } from '../shared/ops.js';
import { takeRawBodies } from './body.js';
import { countJson, countSchema, countsOf, type JsonCounts } from './counts.js';
import type { RouteParts } from './parts.js';
import {
  impossibleRevision,
  passesIfMatch,
  passesIfNoneMatch,
  writeConditionally,
} from './preconditions.js';
import { etagOf, previousJson, previousSchema, rejectHeaders, returnPrevious } from './previous.js';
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
import { rejectedByHttp } from './status.js';
import { addTtlRoutes } from './ttl-routes.js';

interface KeyParams {
  readonly key: string;
}

interface PutQuery {
  readonly ttl?: number;
  readonly keep_ttl?: boolean;
  readonly no_ttl?: boolean;
  readonly return_previous?: boolean;
}

interface StepQuery extends PutQuery, JsonCounts {
  readonly renew_ttl?: boolean;
}

export function addKeyRoutes(scope: FastifyInstance, options: RouteParts): void {
  const { node, served, budget } = options;
  const bytesMax = (): number => {
    return node.dispatcher.calls.hello()?.limits.valueBytesMax ?? VALUE_BYTES_MAX_DEFAULT;
  };
  takeRawBodies(scope, { budget, bytesMax });
  const url = '/keys/:key';
  const get = served.handle('get', getKey);
  scope.get(url, { schema: getSchema, exposeHeadRoute: false }, get);
  scope.head(url, { schema: headSchema, ...documented }, get);
  scope.put(url, { schema: putSchema }, served.handle('set', putKey));
  scope.delete(url, { schema: deleteSchema }, served.handle('delete', deleteKey));
  const increment = served.handle('increment', incrementKey);
  scope.post(`${url}/increment`, { schema: incrementSchema }, increment);
  addTtlRoutes(scope, served);
}

/** HEAD is left out of the document unless it is asked for. */
const documented = { config: { swagger: { exposeHeadRoute: true } } };

/** HEAD too: Node leaves out the body. */
async function getKey(
  request: FastifyRequest,
  reply: FastifyReply,
  call: ServedCall,
): Promise<unknown> {
  const { key } = request.params as KeyParams;
  const { consistency } = request.query as { readonly consistency?: string };
  const isStale = consistency === 'stale';
  const [settled] = await call.run([opFor.get(key)], isStale);
  const { result, ageMs } = readOf(settled);
  if (isStale) reply.header('cashe-age-ms', ageMs);
  if (!result.found) throw refused('NOT_FOUND', 'the key does not exist', { key });
  return answerHit(request, reply, result);
}

async function putKey(
  request: FastifyRequest,
  reply: FastifyReply,
  call: ServedCall,
): Promise<unknown> {
  rejectHeaders(request.headers, ['content-range']);
  const query = request.query as PutQuery;
  const stated = {
    kind: 'set',
    key: (request.params as KeyParams).key,
    value: (request.body as Buffer | null | undefined) ?? noBytes,
    ttlMs: query.ttl,
    keepTtl: query.keep_ttl,
    noTtl: query.no_ttl,
    returnPrevious: query.return_previous,
    tags: keyTagsOf(request),
  } as const;
  const { revision, isApplied, previous } = await writeConditionally(
    request.headers,
    async (condition) => {
      const op = opOf({ ...stated, ...condition }, { ttlName: 'ttl' });
      return writtenOf((await call.run([op]))[0]);
    },
  );
  if (!isApplied) throw conditionFailed(reply, revision, previous);
  reply.header('etag', etagOf(revision)).header('cashe-outcome', 'committed');
  return { revision, ...previousJson(previous) };
}

async function deleteKey(
  request: FastifyRequest,
  reply: FastifyReply,
  call: ServedCall,
): Promise<unknown> {
  const { headers } = request;
  const { key } = request.params as KeyParams;
  const { return_previous: returnPrevious } = request.query as PutQuery;
  const remove = async (ifRevision: number | undefined) => {
    const op = opOf({ kind: 'delete', key, ifRevision, returnPrevious });
    return writtenOf((await call.run([op]))[0]);
  };
  const { found, revision, isApplied, previous } = await writeConditionally(
    headers,
    async ({ ifAbsent, ifRevision }) => {
      if (ifAbsent !== true) return remove(ifRevision);
      // Deleting a key only if it is absent changes nothing either way: it is enough to look.
      const current = await remove(impossibleRevision);
      return { ...current, isApplied: current.revision === 0 };
    },
  );
  if (!isApplied || (!found && !passesIfMatch(headers['if-match'], 0)))
    throw conditionFailed(reply, revision, previous);
  reply.header('cashe-outcome', 'committed');
  return { found, revision, ...previousJson(previous) };
}

async function incrementKey(
  request: FastifyRequest,
  reply: FastifyReply,
  call: ServedCall,
): Promise<unknown> {
  const { key } = request.params as KeyParams;
  const { ttl: ttlMs, no_ttl: noTtl, renew_ttl: renewTtl, ...step } = request.query as StepQuery;
  const stated = { ...countsOf(step), renewTtl };
  const op = incrementOf(key, stated, { ttlMs, noTtl }, { ttlName: 'ttl' });
  const { count, isApplied, revision, ttlMs: leftMs } = countedOf((await call.run([op]))[0]);
  reply.header('cashe-outcome', isApplied ? 'committed' : 'not_committed');
  return { count: countJson(step, count), applied: isApplied, revision, ttl_ms: leftMs };
}

/** `Cashe-Tags: a, b`, percent-encoded, since a header has no other letters. */
function keyTagsOf({ headers }: FastifyRequest): readonly string[] | undefined {
  const header = headers['cashe-tags'];
  if (header === undefined) return undefined;
  try {
    return String(header)
      .split(',')
      .map((tag) => decodeURIComponent(tag.trim()));
  } catch {
    throw invalidArgument('Cashe-Tags is a list with commas, of which each is percent-encoded');
  }
}

const noBytes = new Uint8Array(0);

/** Conditions on a read are ours to decide: the value that is answered is the one they are for. */
function answerHit(request: FastifyRequest, reply: FastifyReply, result: ReadResult): unknown {
  const etag = etagOf(result.revision);
  reply.header('etag', etag).header('cashe-version', result.version);
  // A cache in between may keep it, but has to ask whether it is still the value.
  reply.header('cache-control', 'no-cache').header('x-content-type-options', 'nosniff');
  if (result.ttlMs !== undefined) reply.header('cashe-ttl-ms', result.ttlMs);
  const { 'if-match': ifMatch, 'if-none-match': ifNoneMatch } = request.headers;
  if (!passesIfMatch(ifMatch, result.revision)) {
    throw rejectedByHttp(
      'PRECONDITION_FAILED',
      `the value is ${etag}, which If-Match does not name`,
    );
  }
  if (!passesIfNoneMatch(ifNoneMatch, result.revision)) {
    return reply.code(304).send();
  }
  reply.type('application/octet-stream');
  // A copy: the value is a view of memory that may be used again before it has left.
  return reply.send(Buffer.from(result.value));
}

function conditionFailed(
  reply: FastifyReply,
  revision: number,
  previous: Previous | undefined,
): Error {
  if (revision > 0) reply.header('etag', etagOf(revision));
  const there = revision > 0 ? `the value there is ${etagOf(revision)}` : 'there is no such key';
  const message = `nothing was written: ${there}`;
  return rejectedByHttp('PRECONDITION_FAILED', message, previousJson(previous));
}

const hitHeaders = {
  ETag: { type: 'string', description: 'The revision in quotes.' },
  'Cashe-Version': { type: 'integer', description: 'The counter of the key, 1 when created.' },
  'Cashe-Ttl-Ms': { type: 'integer', description: 'Time left; absent: it does not expire.' },
  'Cashe-Age-Ms': { type: 'integer', description: 'Of stale reads: how old the state may be.' },
};

const getSchema = {
  operationId: 'get',
  summary: 'The value of a key',
  params: keyParams,
  querystring: readQuery,
  response: {
    200: {
      description: 'The value as it was written.',
      headers: hitHeaders,
      content: { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } },
    },
    304: { description: 'It is the one that If-None-Match names.', headers: hitHeaders },
    404: errorResponse('The key does not exist (NOT_FOUND).'),
    412: errorResponse('It is not the one that If-Match names (PRECONDITION_FAILED).'),
    ...otherErrors,
  },
};

const headSchema = {
  ...getSchema,
  summary: 'The headers of GET; it reads the value, and counts as a use of the key',
  response: {
    200: { description: 'It exists.', headers: hitHeaders },
    304: getSchema.response[304],
    404: { description: 'It does not exist.', headers: outcomeHeader },
    412: { description: 'It is not the one that If-Match names.', headers: outcomeHeader },
  },
};

const putQuery = query({
  timeout,
  ttl,
  keep_ttl: {
    type: 'boolean',
    description: 'Keep the expiry that the key has; not together with `ttl`.',
  },
  no_ttl: {
    type: 'boolean',
    description: 'The key does not expire; not together with `ttl` or `keep_ttl`.',
  },
  return_previous: returnPrevious,
});

const putSchema = {
  operationId: 'set',
  summary: 'Writes a key',
  description:
    'The body is the value, of any Content-Type; the type is not kept. `If-None-Match: *` writes ' +
    'only a key that does not exist, `If-Match: *` only one that does, and `If-Match: "42"` only ' +
    'over the value that this revision wrote. `Cashe-Tags: a, b` gives it tags.',
  params: keyParams,
  querystring: putQuery,
  response: {
    200: jsonResponse('Written.', objectOf({ revision, previous: previousSchema }, ['revision']), {
      ...outcomeHeader,
      ETag: hitHeaders.ETag,
    }),
    412: errorResponse('The condition does not hold; ETag names the value there.'),
    413: errorResponse('The key or the value is larger than its limit (TOO_LARGE).'),
    ...otherErrors,
  },
};

const deleteSchema = {
  operationId: 'delete',
  summary: 'Removes a key; removing one that does not exist changes nothing',
  description: '`If-Match: "42"` removes only the value that this revision wrote.',
  params: keyParams,
  querystring: query({ timeout, return_previous: returnPrevious }),
  response: {
    200: jsonResponse(
      'Removed, or was not there.',
      objectOf({ found: { type: 'boolean' }, revision, previous: previousSchema }, [
        'found',
        'revision',
      ]),
      outcomeHeader,
    ),
    412: errorResponse('The condition does not hold; ETag names the value there.'),
    ...otherErrors,
  },
};

const incrementSchema = {
  operationId: 'increment',
  summary: 'Adds to the integer that is the value of a key, as decimal text',
  description:
    'A sum out of bounds changes nothing, and is no error: `applied` is false, and `count` what ' +
    'it was. With `max` and `ttl` it is a rate limiter in one call. With a number beyond 2^53 ' +
    '- 1 it counts in 64 bits, and `count` is text.',
  params: keyParams,
  querystring: query({
    timeout,
    by: countSchema('What is added; default 1.'),
    initial: countSchema('The count of a key that does not exist; default 0.'),
    min: countSchema('A sum below it changes nothing.'),
    max: countSchema('A sum above it changes nothing.'),
    ttl: { ...ttl, description: 'Time to live of a key that is made, ms.' },
    no_ttl: { type: 'boolean', description: 'A key that is made does not expire.' },
    renew_ttl: { type: 'boolean', description: 'The same for a key that exists.' },
  }),
  response: {
    200: jsonResponse(
      'Counted, or out of bounds.',
      objectOf(
        {
          count: countSchema('Text when a number of the request had to be.'),
          applied: { type: 'boolean' },
          revision,
          ttl_ms: { type: 'integer', description: 'Absent: it does not expire.' },
        },
        ['count', 'applied', 'revision'],
      ),
      outcomeHeader,
    ),
    ...otherErrors,
  },
};
