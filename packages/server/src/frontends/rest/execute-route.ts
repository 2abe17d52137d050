/** `/v1/execute` runs a Redis command, a transaction of commands, or a script. */

import { type Bytes, binaryOf, binaryOfText, DATABASE_COUNT, isWellFormed } from '@cashe/codec';
import { replyJson } from '@cashe/engine/commands';
import { invalidArgument } from '@cashe/engine/handlers';
import type { FastifyInstance } from 'fastify';
import { CommandRunner } from '../shared/commands/execute.js';
import { bytesOf } from './batch-route.js';
import { acceptJsonBodies } from './body.js';
import type { RouteParts } from './parts.js';
import {
  body,
  errorResponse,
  jsonResponse,
  objectOf,
  otherErrors,
  outcomeHeader,
  timeoutQuery,
} from './schemas.js';

type JsonArgument = string | number | { readonly base64: string };

interface JsonExecute {
  readonly args?: readonly JsonArgument[];
  readonly transaction?: readonly (readonly JsonArgument[])[];
  readonly watches?: readonly JsonArgument[];
  readonly database?: number;
  readonly tag_doubles?: boolean;
}

export function addExecuteRoute(scope: FastifyInstance, parts: RouteParts): void {
  const { node, served, limits, budget } = parts;
  const runner = new CommandRunner(node.dispatcher);
  acceptJsonBodies(scope, { budget, bytesMax: () => limits.jsonBytesMax });
  const execute = served.handle('execute', async (request, reply, call) => {
    const json = request.body as JsonExecute;
    const { args = [], transaction = [], watches = [], database = 0 } = json;
    const input = {
      args: argsOf(args, 'args'),
      transaction: transaction.map((command, at) => argsOf(command, `transaction[${at}]`)),
      watches: argsOf(watches, 'watches'),
      database,
    };
    const executed = await runner.run(input, call);
    if (executed.isWrite) reply.header('cashe-outcome', 'committed');
    return { reply: replyJson(executed.reply, json.tag_doubles) };
  });
  scope.post('/execute', { schema }, execute);
}

function argsOf(args: readonly JsonArgument[], name: string): Bytes[] {
  return args.map((argument, at) => {
    if (typeof argument === 'string') {
      if (isWellFormed(argument)) return binaryOfText(argument);
      throw invalidArgument(`${name}[${at}] has a lone surrogate, which UTF-8 cannot encode`);
    }
    if (typeof argument === 'number') {
      if (Math.abs(argument) <= Number.MAX_SAFE_INTEGER) return String(argument);
      throw invalidArgument(`${name}[${at}] may have lost digits as a JSON number; use a string`);
    }
    return binaryOf(bytesOf(argument.base64, { prefix: `${name}[${at}]: `, details: {} })!);
  });
}

const argsSchema = {
  type: 'array',
  items: {
    ...body({ base64: { type: 'string', description: 'Base64 with padding.' } }, ['base64']),
    type: ['string', 'number', 'object'],
    description: 'Text, a number, or `{"base64": "..."}` for binary data.',
  },
};

const schema = {
  operationId: 'execute',
  summary: 'Runs a Redis command, a transaction of commands, or a script',
  description: 'Give either `args` or `transaction`.',
  querystring: timeoutQuery,
  body: body(
    {
      args: { ...argsSchema, description: 'The name of a command, followed by its arguments.' },
      transaction: {
        type: 'array',
        items: argsSchema,
        description: 'Commands that run atomically. The reply is an array of their replies.',
      },
      watches: {
        ...argsSchema,
        description:
          'The reply of WATCH. If one of its keys has changed, the transaction does not run, ' +
          'and the reply is null.',
      },
      database: { type: 'integer', minimum: 0, maximum: DATABASE_COUNT - 1 },
      tag_doubles: {
        type: 'boolean',
        description: 'Return every double as `{"double": "1"}`, to tell it from an integer.',
      },
    },
    [],
  ),
  response: {
    200: jsonResponse(
      'The command or transaction ran.',
      objectOf({
        reply: {
          description:
            'null, a boolean, a number, text, an array of replies, or an object with one ' +
            'property: `base64` (a string that is not UTF-8), `integer` (beyond 2^53, as text), ' +
            '`double` (`inf`, `-inf` or `nan`), `map` (an array of pairs), or, inside an array, ' +
            '`error` (with `code` and `message`).',
        },
      }),
      outcomeHeader,
    ),
    400: errorResponse('An invalid request, or an error reply: see `details.reply_code`.'),
    ...otherErrors,
  },
};
