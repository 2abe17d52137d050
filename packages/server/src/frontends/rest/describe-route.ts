/** `GET /v1/describe`: the metadata of a key of any type, without its value. */

import { binaryOfText, textOfBinary } from '@cashe/codec';
import { rejectedCall } from '@cashe/engine/handlers';
import type { FastifyInstance } from 'fastify';
import { CommandRunner } from '../shared/commands/execute.js';
import type { RouteParts } from './parts.js';
import {
  errorResponse,
  jsonResponse,
  objectOf,
  otherErrors,
  query,
  revision,
  timeout,
} from './schemas.js';

type Description = readonly [string, number, number, number, ...string[]];

export function addDescribeRoute(scope: FastifyInstance, { node, served }: RouteParts): void {
  const runner = new CommandRunner(node.dispatcher);
  const describe = served.handle('describe', async (request, _reply, call) => {
    const { key } = request.query as { readonly key: string };
    const args = ['cashe.describe', binaryOfText(key)];
    const { reply } = await runner.run({ args, transaction: [], watches: [], database: 0 }, call);
    if (reply === null) throw rejectedCall('NOT_FOUND', 'the key does not exist', { key });
    const [type, revision, bytes, ttlMs, ...tags] = reply as Description;
    return {
      type,
      revision,
      bytes,
      ttl_ms: ttlMs < 0 ? undefined : ttlMs,
      tags: tags.map((tag) => textOfBinary(tag)),
    };
  });
  scope.get('/describe', { schema }, describe);
}

const schema = {
  operationId: 'describe',
  summary: "Returns a key's type, revision, size, TTL and tags",
  description: 'Unlike a read of the value, this does not count as a use of the key.',
  querystring: { ...query({ timeout, key: { type: 'string', minLength: 1 } }), required: ['key'] },
  response: {
    200: jsonResponse(
      'The key exists.',
      objectOf(
        {
          type: { type: 'string', enum: ['string', 'hash', 'set', 'zset', 'list', 'stream'] },
          revision,
          bytes: { type: 'integer', description: 'The size of the value or the elements.' },
          ttl_ms: { type: 'integer', description: 'Remaining TTL; absent if there is none.' },
          tags: {
            type: 'array',
            items: { type: 'string' },
            description: 'The tags that the caller may read.',
          },
        },
        ['type', 'revision', 'bytes', 'tags'],
      ),
    ),
    404: errorResponse('The key does not exist (NOT_FOUND).'),
    ...otherErrors,
  },
};
