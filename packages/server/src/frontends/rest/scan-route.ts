/** Paginated routes over key ranges: scan, count and clear. */

import {
  decodeClearPage,
  decodeCountPage,
  decodeScanPage,
  opFor,
  type ScannedKey,
} from '@cashe/codec';
import { clearOf, readOf } from '@cashe/engine/handlers';
import type { FastifyInstance } from 'fastify';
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
    const [settled] = await call.run([
      opFor.scan(prefix, { ...range, keysOnly, collections: true }),
    ]);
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
    return {
      removed: page.removed,
      kept_locks: page.keptLocks || undefined,
      next: page.next && viewOf(page.next).toString('base64url'),
    };
  });
  scope.delete('/keys', { schema: clearSchema }, clear);
}

function keyJson(scanned: ScannedKey, keysOnly: boolean): Readonly<Record<string, unknown>> {
  const { isFolder, revision, ttlMs, type, value, version } = scanned;
  const key = textOf(scanned.key);
  if (isFolder) return { key, is_folder: true };
  const shown = { key, revision, version, ttl_ms: ttlMs, type };
  return keysOnly ? shown : { ...shown, value: viewOf(value).toString('base64') };
}

function textOf(bytes: Uint8Array): string {
  return viewOf(bytes).toString('utf8');
}

export function viewOf({ buffer, byteLength, byteOffset }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

const text = { type: 'string' };

const keySchema = objectOf(
  {
    key: { ...text, description: 'The key; for a folder, the common prefix of its keys.' },
    is_folder: { type: 'boolean', description: 'True for a folder, which has only `key`.' },
    value: { ...text, description: 'The value in base64; absent with `keys_only`.' },
    type: { ...text, description: 'The type of a collection, whose value is empty.' },
    revision: { type: 'integer', description: 'The revision that wrote the value.' },
    version: { type: 'integer', description: 'The version of the key; 1 on creation.' },
    ttl_ms: { type: 'integer', description: 'Remaining TTL; absent if there is none.' },
  },
  ['key'],
);

const clearSchema = {
  operationId: 'clear',
  summary: 'Removes all keys with a prefix, or every key, one batch per request',
  description:
    'Repeat the request while the response has `next`. Keys written after the first batch ' +
    'began are kept. Requires read and write permission on all of the keys.',
  querystring: query({
    timeout,
    prefix: { ...text, description: 'Only keys with this prefix.' },
    all: { type: 'boolean', description: 'Remove every key. Cannot be combined with `prefix`.' },
    next: { ...text, description: 'The `next` from the previous response.' },
  }),
  response: {
    200: jsonResponse(
      'One batch was removed.',
      objectOf(
        {
          removed: { type: 'integer' },
          kept_locks: { type: 'integer', description: 'The locks that were left, if any.' },
          next: { ...text, description: 'Pass this to the next request; absent when finished.' },
        },
        ['removed'],
      ),
      outcomeHeader,
    ),
    ...otherErrors,
  },
};

const nextStart = {
  ...text,
  description: 'The `start` of the next page; absent on the last page.',
};

const countSchema = {
  operationId: 'count',
  summary: 'Counts keys, one page per request',
  description: 'Repeat the request while the response has a `cursor`, and add up the counts.',
  querystring: query({
    timeout,
    prefix: { ...text, description: 'Only keys with this prefix.' },
    start: { ...text, description: 'The first key (inclusive), or the previous `cursor`.' },
    end: { ...text, description: 'Only keys before this one.' },
    limit: {
      type: 'integer',
      minimum: 1,
      maximum: 8192,
      description: 'The maximum number of keys to examine for this page.',
    },
  }),
  response: {
    200: jsonResponse(
      'One page.',
      objectOf(
        {
          count: { type: 'integer' },
          cursor: nextStart,
        },
        ['count'],
      ),
    ),
    ...otherErrors,
  },
};

const scanSchema = {
  operationId: 'scan',
  summary: 'Lists keys in byte order, one page per request',
  description:
    'A page can be empty before the end: the scan is complete only when `cursor` is absent. ' +
    'A key that exists throughout the scan appears in exactly one page.',
  querystring: query({
    timeout,
    prefix: { ...text, description: 'Only keys with this prefix.' },
    start: { ...text, description: 'The first key (inclusive), or the previous `cursor`.' },
    end: { ...text, description: 'Only keys before this one.' },
    delimiter: {
      ...text,
      description: 'Groups keys into folders that end at the first delimiter after the prefix.',
    },
    keys_only: { type: 'boolean', description: 'Omit the values.' },
    limit: {
      type: 'integer',
      minimum: 1,
      maximum: 1024,
      description: 'The maximum number of keys to examine for this page.',
    },
  }),
  response: {
    200: jsonResponse(
      'One page.',
      objectOf(
        {
          keys: { type: 'array', items: keySchema },
          cursor: nextStart,
        },
        ['keys'],
      ),
    ),
    ...otherErrors,
  },
};
