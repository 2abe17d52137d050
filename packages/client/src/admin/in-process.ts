/** Admin calls that functions in this process serve, as in `@cashe/testing`. */
import { abortedError } from '../api/callers.js';
import { CasheError } from '../core/error.js';
import { checkedOptions } from '../core/option-check.js';
import { adminCallTable } from './call-options.js';
import type { AdminCallOptions, AdminInvoker } from './types.js';

/** Gets the method's name in the proto. The response may leave out any field. */
type AdminHandler = (method: string, request: unknown) => object;

/**
 * Requests and responses pass through the codec, so they are checked and completed as over the
 * network. A stream has one message, and then stays open.
 */
export async function inProcessAdmin(handle: AdminHandler): Promise<AdminInvoker> {
  const { MessageCodec } = await import('./message-codec.js');
  const { messageSchemas, methodSchemas } = await import('./gen/schema.js');
  const codec = new MessageCodec(messageSchemas);
  const sent = (type: string, message: unknown) => codec.decode(type, codec.encode(type, message));
  const closed = new AbortController();

  const requireOpen = (options: AdminCallOptions | undefined): void => {
    if (options?.signal?.aborted) throw abortedError(options.signal, undefined);
    if (!closed.signal.aborted) return;
    throw new CasheError('CLOSED', 'the client is closed', { outcome: 'notCommitted' });
  };
  const unary: AdminInvoker['unary'] = async (method, given, options = {}) => {
    requireOpen(checkedOptions(options, adminCallTable));
    const { request, response } = methodSchemas[method]!;
    return sent(response, handle(method, sent(request, given ?? {})));
  };
  return {
    unary,
    async *stream(method, request, options) {
      yield await unary(method, request, options);
      const ended = AbortSignal.any([closed.signal, options?.signal ?? closed.signal]);
      if (!ended.aborted) await new Promise((resolve) => ended.addEventListener('abort', resolve));
      requireOpen(options);
    },
    close: () => closed.abort(),
  };
}
