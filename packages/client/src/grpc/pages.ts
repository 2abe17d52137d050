/** Follows the pages of an RPC. */
import { paged } from '../api/iterators.js';
import { checkedOptions } from '../core/option-check.js';
import { callTable } from '../rpc/call-options.js';
import type { GrpcCallOptions } from '../rpc/types.js';
import type { Message, Method } from './schema.js';

export function pagesOf(
  paging: NonNullable<Method['paging']>,
  call: (request: unknown, options: GrpcCallOptions) => Promise<Message>,
  first: unknown = {},
  given: GrpcCallOptions = {},
): AsyncIterableIterator<Message> {
  const options = (): GrpcCallOptions => checkedOptions(given, callTable);
  const requestAfter = (next: string | Uint8Array): Message => {
    const request = first as Message;
    if (paging !== 'cursor')
      return { ...request, [paging === 'next' ? 'next' : 'pageToken']: next };
    return { ...request, range: { ...(request['range'] as object), start: next } };
  };
  return paged<Message, string | Uint8Array>(
    () => options().signal,
    async (next, signal) => {
      const page = await call(next === undefined ? first : requestAfter(next), {
        ...options(),
        signal,
      });
      const cursor = page[paging] as string | Uint8Array | undefined;
      return { entries: [page], cursor: paging === 'nextPageToken' ? cursor || undefined : cursor };
    },
  );
}
