/** Follows the pages of an RPC, as its `paging` markers describe them. */
import { hash } from 'node:crypto';
import { CasheError, checkedOptions, invalid } from '@cashe/engine/api';
import { paged } from '../calls/iterators.js';
import { callTable } from '../calls/rpc/call-options.js';
import { CasheGrpcError } from '../calls/rpc/error.js';
import { type MetadataValues, valuesOf } from '../calls/rpc/metadata.js';
import type { GrpcCallOptions } from '../calls/rpc/types.js';
import { valueAt, withValueAt } from './field-paths.js';
import { grpcErrorOf } from './local-call.js';
import type { Message, Method, Paging } from './schema.js';

type Token = string | Uint8Array;
export type PageCall = (request: Message, options: GrpcCallOptions) => Promise<Message>;

/** Undefined after the last page. */
export function nextTokenOf({ nextToken }: Paging, page: Message): Token | undefined {
  const token = page[nextToken] as Token | undefined;
  return token?.length ? token : undefined;
}

/**
 * `call` takes a checked request, and must return one page. `name` is the iterator's method name,
 * such as `kv.scanPages`.
 */
export function pagesOf(
  name: string,
  { paging, effect }: Method,
  call: PageCall,
  checked: () => Message,
  given: GrpcCallOptions = {},
): AsyncIterableIterator<Message> {
  const options = (): GrpcCallOptions => checkedOptions(given, callTable);
  let request: Message | undefined;
  const pages = paged<Message, Token>(
    () => options().signal,
    async (token, signal) => {
      request ??= checked();
      const page = await pageAt(token, paging!, call, request, { ...options(), signal });
      return { entries: [page], cursor: nextTokenOf(paging!, page) };
    },
  );
  if (effect === 'read') return pages;
  // Reject an `await` of the iterator, which would otherwise resolve although nothing was written.
  const then = (_: unknown, reject: (error: unknown) => void): void =>
    reject(grpcErrorOf(invalid(`${name} runs only in a \`for await\` loop, not with \`await\``)));
  return Object.assign(pages, { then });
}

/** Whether the response to this request is the total of all pages. */
export function isTotal({ paging }: Method, request: Message): boolean {
  if (paging?.total === undefined) return false;
  const limit = paging.onePage && valueAt(request, paging.onePage);
  return ArrayBuffer.isView(limit) ? limit.byteLength === 0 : !limit;
}

/**
 * Returns the last page, with the total of all pages. The first page is requested synchronously.
 */
export async function totalOf(
  { paging, effect }: Method,
  call: PageCall,
  request: Message,
  options: GrpcCallOptions,
): Promise<Message> {
  const names = paging!.total!;
  const totals: Record<string, number> = Object.fromEntries(names.map((one) => [one, 0]));
  let token: Token | undefined;
  try {
    for (;;) {
      const page: Message = await pageAt(token, paging!, call, request, options);
      for (const name of names) totals[name]! += page[name] as number;
      token = nextTokenOf(paging!, page);
      if (token === undefined) return { ...page, ...totals };
    }
  } catch (thrown) {
    const error = grpcErrorOf(thrown);
    const [name, total] = Object.entries(totals)[0]!;
    if (effect === 'read' || total === 0 || !(error instanceof CasheError)) throw error;
    const text = error.message.replace(`${error.code}: `, '');
    const message = `${text}; earlier pages have taken effect (${name}: ${total})`;
    const details = { outcome: 'unknown', key: error.key, cause: error.cause } as const;
    throw new CasheGrpcError(error.code, message, details, (error as CasheGrpcError).reason);
  }
}

function pageAt(
  token: Token | undefined,
  paging: Paging,
  call: PageCall,
  request: Message,
  options: GrpcCallOptions,
): Promise<Message> {
  if (token === undefined) return call(request, options);
  const metadata = options.metadata && metadataAt(token, valuesOf(options.metadata));
  const own = metadata ? { ...options, metadata } : options;
  return call(withValueAt(request, paging.token, token), own);
}

/**
 * Derives an idempotency key for each page from the caller's key and the page token, so that a
 * retry of the whole call sends the same keys again.
 */
function metadataAt(token: Token, metadata: MetadataValues): MetadataValues {
  const keyAt = (key: Token): string =>
    hash('sha256', Buffer.concat([key, '\n', token].map((part) => Buffer.from(part))));
  const entries = Object.entries(metadata).map(([name, value]) => {
    const isKey = name.toLowerCase() === 'idempotency-key' && value !== undefined;
    return [name, isKey ? [value].flat().map(keyAt) : value];
  });
  return Object.fromEntries(entries);
}
