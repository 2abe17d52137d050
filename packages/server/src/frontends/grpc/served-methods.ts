/** Unary methods: a call is handed to the front, its answer or failure handed back. */
import type { Logger } from '@cashe/host';
import type {
  handleUnaryCall,
  MethodDefinition,
  ServerUnaryCall,
  StatusObject,
} from '@grpc/grpc-js';
import type { Authentication } from '../shared/authenticate.js';
import type { Dispatcher, ServedCall, Verb } from '../shared/dispatcher.js';
import { CallError, failureOf } from '../shared/failure.js';
import type { PrincipalOf } from './principal.js';
import type { Received } from './received.js';
import { toInternalStatus, toStatus } from './status.js';

export type UnaryHandler<Request, Response> = (
  request: Request,
  call: ServedCall,
) => Promise<Response>;

/** What a call brings beside its request. */
export interface CallHead {
  readonly caller: Authentication;
  /** Time until the caller gives up; undefined: it does not say. */
  readonly leftMs: number | undefined;
  /** As other systems do, the caller sends its trace context in the metadata. */
  readonly traceparent: unknown;
  readonly onCancelled: (listener: () => void) => void;
}

/** From the bytes of a request to those of its answer, or to why there is none; never rejects. */
export type ServeBytes = (bytes: Buffer, call: CallHead) => Promise<Uint8Array | StatusObject>;

interface ServedMethodsOptions {
  readonly dispatcher: Dispatcher;
  readonly principalOf: PrincipalOf;
  readonly log: Logger;
}

export class ServedMethods {
  readonly #options: ServedMethodsOptions;

  constructor(options: ServedMethodsOptions) {
    this.#options = options;
  }

  /** For grpc-js. */
  handle<Request, Response>(
    verb: Verb,
    handler: UnaryHandler<Request, Response>,
  ): handleUnaryCall<Received<Request>, Response> {
    return (call, callback) => {
      const head = {
        caller: this.#options.principalOf(call),
        leftMs: leftMs(call),
        traceparent: call.metadata.get('traceparent')[0],
        onCancelled: (listener: () => void) => onCancelled(call, listener),
      };
      this.#serve(verb, call.request, head, handler).then(
        (response) => callback(null, response),
        (error: unknown) => callback(this.#statusOf(error, verb)),
      );
    };
  }

  /** For who has the bytes of a request. */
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
      dispatcher.reporters?.refused('unauthenticated');
      throw new CallError(caller.failure);
    }
    if (!request.ok) {
      dispatcher.reporters?.refused('malformed');
      throw new CallError(request.failure);
    }
    const received = { ...head, verb, origin: caller.origin };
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

/** undefined: the call has no deadline. */
function leftMs(call: ServerUnaryCall<unknown, unknown>): number | undefined {
  const left = Number(call.getDeadline()) - Date.now();
  return Number.isFinite(left) ? left : undefined;
}
