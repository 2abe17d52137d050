/** Many keys at once, page by page: to see them, to count them, to remove them. */
import {
  decodeClearPage,
  decodeCountPage,
  decodeScanPage,
  opFor,
  type ScannedKey,
} from '@cashe/codec';
import type { FastifyInstance } from 'fastify';
import { clearOf, readOf } from '../shared/ops.js';
import type { RouteParts } from './parts.js';
import { jsonResponse, objectOf, otherErrors, outcomeHeader, query, timeout } from './schemas.js';

interface ScanQuery {
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
  readonly delimiter?: string;
  readonly keys_only?: boolean;
  readonly limit?: number;
}

interface ClearQuery {
  readonly prefix?: string;
  readonly all?: boolean;
  readonly next?: string;
}

export function addScanRoute(scope: FastifyInstance, { served }: RouteParts): void {
  const scan = served.handle('scan', async (request, _reply, call) => {
    const { prefix = '', keys_only: keysOnly, ...range } = request.query as ScanQuery;
    const [settled] = await call.run([opFor.scan(prefix, { ...range, keysOnly })]);
    const { cursor, keys } = decodeScanPage(readOf(settled).result.value);
    const shown = keys.map((key) => keyJson(key, keysOnly === true));
    return cursor === undefined ? { keys: shown } : { keys: shown, cursor: textOf(cursor) };
  });
  scope.get('/keys', { schema: scanSchema }, scan);
  const count = served.handle('count', async (request, _reply, call) => {
    const { prefix = '', ...range } = request.query as ScanQuery;
    const [settled] = await call.run([opFor.count(prefix, range)]);
    const page = decodeCountPage(readOf(settled).result.value);
    return { count: page.count, cursor: page.cursor && textOf(page.cursor) };
  });
  scope.get('/count', { schema: countSchema }, count);
  const clear = served.handle('clear', async (request, reply, call) => {
    const { all = false, next = '', prefix = '' } = request.query as ClearQuery;
    const [settled] = await call.run([clearOf(prefix, all, Buffer.from(next, 'base64url'))]);
    const page = decodeClearPage(readOf(settled).result.value);
    reply.header('cashe-outcome', 'committed');
    return { removed: page.removed, next: page.next && viewOf(page.next).toString('base64url') };
  });
  scope.delete('/keys', { schema: clearSchema }, clear);
}

function keyJson(scanned: ScannedKey, keysOnly: boolean): Readonly<Record<string, unknown>> {
  const { isFolder, revision, ttlMs, value, version } = scanned;
  const key = textOf(scanned.key);
  if (isFolder) return { key, is_folder: true };
  const shown = { key, revision, version, ...(ttlMs === undefined ? {} : { ttl_ms: ttlMs }) };
  return keysOnly ? shown : { ...shown, value: viewOf(value).toString('base64') };
}

function textOf(bytes: Uint8Array): string {
  return viewOf(bytes).toString('utf8');
}

function viewOf({ buffer, byteLength, byteOffset }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

const text = { type: 'string' };

const keySchema = objectOf(
  {
    key: { ...text, description: 'Of a folder what its keys begin with, up to the delimiter.' },
    is_folder: { type: 'boolean', description: 'True of a folder, which has nothing else.' },
    value: { ...text, description: 'Base64, unless only keys were asked for.' },
    revision: { type: 'integer', description: 'Of the write that wrote the value.' },
    version: { type: 'integer', description: 'The counter of the key, 1 when created.' },
    ttl_ms: { type: 'integer', description: 'Time left; absent: it does not expire.' },
  },
  ['key'],
);

const clearSchema = {
  operationId: 'clear',
  summary: 'Removes all keys that begin alike, or every key, portion by portion',
  description:
    'While there is a `next`, others follow. Keys that are written after the first portion began ' +
    'stay. It takes the rights to read and to write all of the keys.',
  querystring: query({
    timeout,
    prefix: { ...text, description: 'Only keys that begin with it.' },
    all: { type: 'boolean', description: 'Every key there is; not together with `prefix`.' },
    next: { ...text, description: 'The `next` of the portion before.' },
  }),
  response: {
    200: jsonResponse(
      'One portion.',
      objectOf(
        {
          removed: { type: 'integer' },
          next: { ...text, description: 'Stated for the next portion; absent: the last one.' },
        },
        ['removed'],
      ),
      outcomeHeader,
    ),
    ...otherErrors,
  },
};

const countSchema = {
  operationId: 'count',
  summary: 'How many keys there are, page by page',
  description: 'The count is the sum of all pages: while there is a `cursor`, others follow.',
  querystring: query({
    timeout,
    prefix: { ...text, description: 'Only keys that begin with it.' },
    start: { ...text, description: 'From this key on: the `cursor` of the page before.' },
    end: { ...text, description: 'Only keys before this one.' },
    limit: {
      type: 'integer',
      minimum: 1,
      maximum: 8192,
      description: 'Keys to examine for this page, at most.',
    },
  }),
  response: {
    200: jsonResponse(
      'One page.',
      objectOf(
        {
          count: { type: 'integer' },
          cursor: { ...text, description: 'The `start` of the next page; absent: the last one.' },
        },
        ['count'],
      ),
    ),
    ...otherErrors,
  },
};

const scanSchema = {
  operationId: 'scan',
  summary: 'Keys in the order of their bytes, page by page',
  description:
    'A page may have no keys although others follow: only `cursor` tells. A key that is there ' +
    'from the first page to the last is in exactly one of them.',
  querystring: query({
    timeout,
    prefix: { ...text, description: 'Only keys that begin with it.' },
    start: { ...text, description: 'From this key on: the `cursor` of the page before.' },
    end: { ...text, description: 'Only keys before this one.' },
    delimiter: {
      ...text,
      description: 'Keys with this behind the prefix are shown as one folder, up to and with it.',
    },
    keys_only: { type: 'boolean', description: 'Without values.' },
    limit: {
      type: 'integer',
      minimum: 1,
      maximum: 1024,
      description: 'Keys to examine for this page, at most.',
    },
  }),
  response: {
    200: jsonResponse(
      'One page.',
      objectOf(
        {
          keys: { type: 'array', items: keySchema },
          cursor: { ...text, description: 'The `start` of the next page; absent: the last one.' },
        },
        ['keys'],
      ),
    ),
    ...otherErrors,
  },
};
