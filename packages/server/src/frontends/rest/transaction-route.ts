/** `/v1/transaction`: several ops as one, and `/v1/tags`: many keys at once. */
import {
  type KeyCondition,
  type Op,
  type OpKind,
  opKinds,
  opRule,
  type StepResult,
  TRANSACTION_CONDITIONS_MAX,
  TRANSACTION_OPS_MAX,
} from '@cashe/codec';
import type { FastifyInstance } from 'fastify';
import { invalidArgument } from '../shared/failure.js';
import { incrementOf, writtenOf } from '../shared/ops.js';
import { invalidationOp, transactionOp, transactionResultOf } from '../shared/transactions.js';
import { type BatchOp, bytesOf, opAt, opProperties } from './batch-route.js';
import { takeJsonBodies } from './body.js';
import { countJson, countSchema, countsOf, type JsonCounts } from './counts.js';
import type { RouteParts } from './parts.js';
import {
  body,
  errorResponse,
  jsonResponse,
  objectOf,
  otherErrors,
  outcomeHeader,
  revision,
  type Schema,
  timeoutQuery,
} from './schemas.js';

interface JsonStep extends BatchOp, JsonCounts {
  readonly renew_ttl?: boolean;
}

interface JsonTransaction {
  readonly if?: readonly (Omit<KeyCondition, 'value'> & { readonly value?: string })[];
  readonly then?: readonly JsonStep[];
  readonly else?: readonly JsonStep[];
}

export function addTransactionRoutes(scope: FastifyInstance, options: RouteParts): void {
  const { served, limits, budget } = options;
  takeJsonBodies(scope, { budget, bytesMax: () => limits.jsonBytesMax });
  const transaction = served.handle('transaction', async (request, reply, call) => {
    const stated = request.body as JsonTransaction;
    const [steps, elseSteps] = [stated.then ?? [], stated.else ?? []];
    const op = transactionOp({
      conditions: (stated.if ?? []).map(conditionAt),
      ops: steps.map((step, at) => stepAt(step, at, 'then')),
      elseOps: elseSteps.map((step, at) => stepAt(step, at, 'else')),
    });
    const [settled] = await call.run([op]);
    const { results, ...done } = transactionResultOf(settled);
    reply.header('cashe-outcome', 'committed');
    const asked = done.succeeded ? steps : elseSteps;
    return { ...done, results: results.map((result, at) => resultJson(asked[at], result)) };
  });
  scope.post('/transaction', { schema: transactionSchema }, transaction);
  const invalidate = served.handle('invalidateTag', async (request, reply, call) => {
    const { tag } = request.params as { readonly tag: string };
    writtenOf((await call.run([invalidationOp(tag)]))[0]);
    reply.header('cashe-outcome', 'committed');
    return { tag };
  });
  scope.post('/tags/:tag/invalidate', { schema: invalidateSchema }, invalidate);
}

function conditionAt(
  { value, ...stated }: NonNullable<JsonTransaction['if']>[number],
  at: number,
): KeyCondition {
  return { ...stated, value: bytesOf(value, { prefix: `if ${at}: `, details: { index: at } }) };
}

const ofIncrements = ['by', 'initial', 'min', 'max', 'renew_ttl'] as const;
const notOfIncrements = ['value', 'keep_ttl', 'tags'] as const;

function stepAt(step: JsonStep, at: number, list: 'then' | 'else'): Op {
  const prefix = `${list} ${at}: `;
  const others = step.op === 'increment' ? notOfIncrements : ofIncrements;
  const odd = others.find((name) => step[name] !== undefined);
  if (odd !== undefined) {
    throw invalidArgument(`${prefix}${step.op} does not take ${odd}`, { index: at });
  }
  if (step.op !== 'increment') return opAt(step, at, list);
  const { renew_ttl: renewTtl, ttl_ms: ttlMs, no_ttl: noTtl } = step;
  const stated = { ...countsOf(step, prefix), renewTtl };
  return incrementOf(step.key, stated, { ttlMs, noTtl }, { prefix });
}

/** With what the kind of op has to tell. */
function resultJson(
  step: JsonStep | undefined,
  result: StepResult,
): Readonly<Record<string, unknown>> {
  const { count = 0, found, ttlMs, value, version } = result;
  const kind = step?.op;
  const ttl = ttlMs === undefined ? {} : { ttl_ms: ttlMs };
  if (kind === 'set') return {};
  if (kind === 'increment') return { count: countJson(step ?? {}, count), ...ttl };
  if (kind !== 'get' || !found) return { found };
  const text = Buffer.from(value.buffer, value.byteOffset, value.length).toString('base64');
  return { found, value: text, revision: result.revision, version, ...ttl };
}

const steps: readonly OpKind[] = opKinds.filter((kind) => opRule(kind).isStep);
const integer = (description: string): Schema => ({ type: 'integer', description });
const flag = (description: string): Schema => ({ type: 'boolean', description });
const text = (description: string): Schema => ({ type: 'string', description });

const { if_absent, if_present, if_revision, return_previous, ...plain } = opProperties;
const stepSchema = body(
  {
    ...plain,
    op: { type: 'string', enum: steps },
    by: countSchema('Increment: what is added; default 1. Beyond 2^53 - 1 it is text.'),
    initial: countSchema('Increment: the count of a key that does not exist; default 0.'),
    min: countSchema('Increment: a sum below it refuses the transaction.'),
    max: countSchema('Increment: a sum above it refuses the transaction.'),
    renew_ttl: flag('Increment: the time to live is for a key that exists, too.'),
  },
  ['op', 'key'],
);
const conditionSchema = body(
  {
    key: text('1 to 1,024 bytes of UTF-8.'),
    exists: flag('Whether there is such a key.'),
    revision: { ...revision, description: 'Of the write that wrote its value; 0: none did.' },
    version: { ...revision, description: 'The counter of the key; 0: there is no such key.' },
    value: text('Base64 with padding.'),
  },
  ['key'],
);

const stepResultSchema = objectOf(
  {
    found: flag('get, delete and touch: whether the key was there.'),
    value: text('get that found: base64.'),
    revision: integer('get that found: of the write that wrote the value.'),
    version: integer('get that found.'),
    ttl_ms: integer('get that found, and increment; absent: it does not expire.'),
    count: countSchema('increment: the sum; text when the op states text.'),
  },
  [],
);

const listOf = (items: Schema, maxItems: number): Schema => ({ type: 'array', maxItems, items });

const transactionSchema = {
  operationId: 'transaction',
  summary: 'Several ops as one, if conditions hold, or others',
  description:
    'All of `then` takes effect when every condition of `if` holds, else all of `else`. When one ' +
    'op is refused nothing does, and the error says which and why. All keys have the same ' +
    '`{tag}`; a list writes each once.',
  querystring: timeoutQuery,
  body: body(
    {
      if: listOf(conditionSchema, TRANSACTION_CONDITIONS_MAX),
      then: listOf(stepSchema, TRANSACTION_OPS_MAX),
      else: listOf(stepSchema, TRANSACTION_OPS_MAX),
    },
    [],
  ),
  response: {
    200: jsonResponse(
      'Done, with a result per op.',
      objectOf({
        succeeded: flag('Whether all conditions held, so that `then` was done.'),
        revision,
        results: { type: 'array', items: stepResultSchema },
      }),
      outcomeHeader,
    ),
    412: errorResponse('The sum of an increment is out of its bounds; nothing was changed.'),
    ...otherErrors,
  },
};

const invalidateSchema = {
  operationId: 'invalidateTag',
  summary: 'Lets all keys go that have a tag now, however many they are',
  params: {
    type: 'object',
    required: ['tag'],
    properties: { tag: text('1 to 256 bytes of UTF-8, percent-encoded as one path segment.') },
  },
  querystring: timeoutQuery,
  response: {
    200: jsonResponse(
      'None of them is there any more.',
      objectOf({ tag: { type: 'string' } }),
      outcomeHeader,
    ),
    ...otherErrors,
  },
};
