/** Adapts unary gRPC methods to the dispatcher and converts failures to gRPC statuses. */
import type { Logger } from '@cashe/host';
import type {
  handleUnaryCall,
  MethodDefinition,
  ServerUnaryCall,
  StatusObject,
} from '@grpc/grpc-js';
import { endWithEarlyTrailers } from '../../net/early-trailers.js';
import { forgetChunks, streamOf } from '../../net/grpc-js/call-stream.js';
import type { Authentication } from '../shared/authenticate.js';
import type { ResponseStream } from '../shared/call-output.js';
import type { CallContext, Dispatcher, Verb } from '../shared/dispatcher.js';
import { CallError, failureOf } from '../shared/failure.js';
import { responseStreamOf } from './grpc-stream.js';
import type { PrincipalOf } from './principal.js';
import type { Received } from './received.js';
import { toInternalStatus, toStatus } from './status.js';

export type UnaryHandler<Request, Response> = (
  request: Request,
  call: CallContext,
) => Promise<Response>;

/** Per-call context other than the request message. */
export interface CallHead {
  readonly caller: Authentication;
  /** Time left until the caller's deadline; undefined if the call has none. */
  readonly leftMs: number | undefined;
  /** W3C trace context from the call's metadata. */
  readonly traceparent: unknown;
  readonly idempotencyKey: unknown;
  readonly onCancelled: (listener: () => void) => void;
  readonly responseStream: () => ResponseStream | undefined;
}

/** Takes an encoded request; resolves to the encoded response or an error status. Never rejects. */
export type ServeBytes = (bytes: Buffer, call: CallHead) => Promise<Uint8Array | StatusObject>;

interface UnaryMethodsOptions {
  readonly dispatcher: Dispatcher;
  readonly principalOf: PrincipalOf;
  readonly log: Logger;
}

export class UnaryMethods {
  readonly #options: UnaryMethodsOptions;

  constructor(options: UnaryMethodsOptions) {
    this.#options = options;
  }

  /** Wraps `handler` as a grpc-js unary handler. */
  handle<Request, Response>(
    verb: Verb,
    handler: UnaryHandler<Request, Response>,
  ): handleUnaryCall<Received<Request>, Response> {
    return (call, callback) => {
      forgetChunks(call);
      const head = {
        caller: this.#options.principalOf(call),
        leftMs: leftMs(call),
        traceparent: call.metadata.get('traceparent')[0],
        idempotencyKey: call.metadata.get('idempotency-key')[0],
        onCancelled: (listener: () => void) => onCancelled(call, listener),
        responseStream: () => responseStreamOf(streamOf(call)),
      };
      this.#serve(verb, call.request, head, handler)
        .then(
          (response) => {
            callback(null, response);
            const stream = streamOf(call);
            if (stream !== undefined) endWithEarlyTrailers(stream);
          },
          (error: unknown) => callback(this.#statusOf(error, verb)),
        )
        .catch((error: unknown) => this.#options.dispatcher.internalFailure(verb, error));
    };
  }

  /** Wraps `handler` for the fast path that bypasses grpc-js (unary-streams.ts). */
  handleBytes<Request, Response>(
    definition: MethodDefinition<Received<Request>, Response>,
    verb: Verb,
    handler: UnaryHandler<Request, Response>,
  ): ServeBytes {
    const { requestDeserialize, responseSerialize } = definition;
    return async (bytes, head) => {
      try {
        return responseSerialize(await this.#serve(verb, requestDeserialize(bytes), head, handler));
      } catch (error) {
        return this.#statusOf(error, verb);
      }
    };
  }

  async #serve<Request, Response>(
    verb: Verb,
    request: Received<Request>,
    { caller, ...head }: CallHead,
    handler: UnaryHandler<Request, Response>,
  ): Promise<Response> {
    const { dispatcher } = this.#options;
    if (!caller.ok) {
      dispatcher.reporters?.rejected('unauthenticated');
      throw new CallError(caller.failure);
    }
    if (!request.ok) {
      dispatcher.reporters?.rejected('malformed');
      throw new CallError(request.failure);
    }
    const received = { ...head, verb, mayRetry: true, origin: caller.origin };
    return dispatcher.serve('unary', received, (served) => handler(request.value, served));
  }

  #statusOf(error: unknown, verb: Verb): StatusObject {
    const failure = failureOf(error);
    if (failure !== undefined) return toStatus(failure);
    this.#options.log.error('a call failed unexpectedly', { verb, error });
    return toInternalStatus(error);
  }
}

function onCancelled(call: ServerUnaryCall<unknown, unknown>, listener: () => void): void {
  if (call.cancelled) listener();
  else call.once('cancelled', listener);
}

/** Returns the time left until the call's deadline, or undefined if it has none. */
function leftMs(call: ServerUnaryCall<unknown, unknown>): number | undefined {
  const left = Number(call.getDeadline()) - Date.now();
  return Number.isFinite(left) ? left : undefined;
}
