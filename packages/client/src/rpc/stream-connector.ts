/**
 * Opens the streams of the SDK's watches and subscriptions in the pool. They resume by their own
 * rules, so each stream is a single attempt. All of one method use the same node until it fails.
 */
import { decodeWatchPart, encodeWatchQuery, type WatchPart, type WatchQuery } from '@cashe/codec';
import { DELAY_MS_MAX } from '../core/option-check.js';
import type { LinkFailure, WatchStream } from '../core/ports.js';
import { codeOf, RouteError, RpcError } from './error.js';
import type { Rpcs } from './types.js';

interface StreamMethod<Query, Part> {
  readonly path: string;
  encode(query: Query): Uint8Array;
  decode(bytes: Uint8Array): Part;
}

interface StreamHandler<Part> {
  onPart(part: Part): void;
  onEnded(failure: LinkFailure): void;
}

export const watchMethod: StreamMethod<WatchQuery, WatchPart> = {
  path: '/cashe.v1.KV/Watch',
  encode: encodeWatchQuery,
  decode: decodeWatchPart,
};

export class StreamConnector<Query, Part> {
  readonly #method: StreamMethod<Query, Part>;
  readonly #rpcs: Rpcs;
  /** The node that new streams use, and how many are open there. */
  #current: { readonly endpoint: string; streams: number } | undefined;

  constructor(method: StreamMethod<Query, Part>, rpcs: Rpcs) {
    this.#method = method;
    this.#rpcs = rpcs;
  }

  open(address: () => string, query: Query, handler: StreamHandler<Part>): WatchStream {
    const { path, encode, decode } = this.#method;
    this.#current ??= { endpoint: address(), streams: 0 };
    const node = this.#current;
    node.streams += 1;
    const options = { endpoint: node.endpoint, retry: false, timeoutMs: DELAY_MS_MAX };
    const messages = this.#rpcs.stream({ path, effect: 'read' }, encode(query), options);
    let [isPaused, isOver] = [false, false];
    let wake = (): void => undefined;
    const resume = (): void => {
      isPaused = false;
      wake();
    };
    const close = (hasFailed = false): void => {
      if (isOver) return;
      isOver = true;
      node.streams -= 1;
      if (this.#current === node && (hasFailed || node.streams === 0)) this.#current = undefined;
      void messages.return?.();
      resume();
    };
    const deliver = async (): Promise<never> => {
      for await (const message of messages) {
        if (isOver) break;
        handler.onPart(decode(message));
        if (!isPaused || isOver) continue;
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
      throw new Error('the node ended the stream');
    };
    deliver().catch((error: Error) => {
      if (isOver) return;
      close(true);
      const { cause } = error;
      const isRejection = cause instanceof RpcError && !(cause instanceof RouteError);
      const code = isRejection ? codeOf(cause) : 'UNAVAILABLE';
      const { message } = cause instanceof RpcError ? cause : error;
      handler.onEnded({ code, message });
    });
    const pause = (): void => {
      isPaused = true;
    };
    return { pause, resume, close };
  }
}
