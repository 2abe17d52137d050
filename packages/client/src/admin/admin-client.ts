/** Encodes the calls of the Cluster service for the node pool, and decodes their responses. */
import { CasheError } from '../core/error.js';
import { checkedOptions } from '../options/known-options.js';
import { casheErrorOf, RpcError } from '../rpc/error.js';
import type { Rpcs } from '../rpc/types.js';
import { adminCallTable } from './call-options.js';
import { messageSchemas, methodSchemas } from './gen/schema.js';
import { MessageCodec } from './message-codec.js';
import type { AdminCallOptions, AdminInvoker, MethodSchema } from './types.js';

export class AdminClient implements AdminInvoker {
  readonly #rpcs: Rpcs;
  readonly #codec = new MessageCodec(messageSchemas);
  #isClosed = false;

  constructor(rpcs: Rpcs) {
    this.#rpcs = rpcs;
  }

  async unary(name: string, request: unknown = {}, given: AdminCallOptions = {}): Promise<unknown> {
    const method = methodSchemas[name] as MethodSchema;
    const bytes = this.#codec.encode(method.request, request);
    const effect = method.effect === 'write' ? 'write' : 'read';
    const options = checkedOptions(given, adminCallTable);
    return this.#decode(
      method,
      await this.#rpcs.unary({ path: method.path, effect }, bytes, options),
    );
  }

  /** `close` ends a watch quietly. It fails a backup, which would otherwise look complete. */
  async *stream(
    name: string,
    request: unknown = {},
    given: AdminCallOptions = {},
    isEncoded = false,
  ): AsyncGenerator<unknown> {
    const method = methodSchemas[name] as MethodSchema;
    const bytes = this.#codec.encode(method.request, request);
    const isWatch = method.effect === 'watch';
    const endsQuietly = isWatch && !this.#isClosed;
    const options = { ...checkedOptions(given, adminCallTable), timesEachMessage: !isWatch };
    const rpc = { path: method.path, effect: 'read' } as const;
    try {
      for await (const message of this.#rpcs.stream(rpc, isWatch ? () => bytes : bytes, options)) {
        yield isEncoded ? message : this.#decode(method, message);
      }
    } catch (error) {
      if (!(endsQuietly && error instanceof CasheError && error.code === 'CLOSED')) throw error;
    }
  }

  close(): void {
    this.#isClosed = true;
    void this.#rpcs.close();
  }

  #decode({ response, effect }: MethodSchema, message: Uint8Array): unknown {
    try {
      return this.#codec.decode(response, message);
    } catch (error) {
      const cause = new RpcError('', 'INTERNAL', `malformed response: ${error}`);
      throw casheErrorOf(cause, effect === 'write' ? 'unknown' : 'notCommitted');
    }
  }
}
