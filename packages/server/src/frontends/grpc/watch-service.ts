/** KV.Watch: serves a key watch as a gRPC stream. */
import { decodeWatchQuery, type WatchQuery } from '@cashe/codec';
import { KVService } from '@cashe/proto';
import type { MethodDefinition, ServerWritableStream } from '@grpc/grpc-js';
import type { Dispatcher } from '../shared/dispatcher.js';
import type { CallFailure } from '../shared/failure.js';
import { watchKeys } from '../shared/key-watch.js';
import type { PrincipalOf } from './principal.js';
import { type Received, receive, servesOnly } from './received.js';
import { toStatus } from './status.js';
import type { StreamGuard } from './stream-guard.js';

export type WatchCall = ServerWritableStream<Received<WatchQuery>, Uint8Array>;

/** The method definition passes responses through as bytes, because they are already encoded. */
export const watchMethod: MethodDefinition<Received<WatchQuery>, Uint8Array> = {
  path: KVService.watch.path,
  requestStream: false,
  responseStream: true,
  requestSerialize: servesOnly,
  requestDeserialize: (bytes) => receive(bytes, decodeWatchQuery),
  responseSerialize: ({ buffer, byteLength, byteOffset }) => {
    return Buffer.from(buffer, byteOffset, byteLength);
  },
  responseDeserialize: servesOnly,
};

interface WatchServiceOptions {
  readonly dispatcher: Dispatcher;
  readonly watches: StreamGuard;
  readonly principalOf: PrincipalOf;
}

export class WatchService {
  readonly #options: WatchServiceOptions;

  constructor(options: WatchServiceOptions) {
    this.#options = options;
  }

  handle(call: WatchCall): void {
    const { dispatcher, principalOf, watches } = this.#options;
    const end = (failure: CallFailure): void => {
      call.emit('error', toStatus(failure));
    };
    const caller = principalOf(call);
    if (!caller.ok) end(caller.failure);
    else if (!call.request.ok) end(call.request.failure);
    else if (watches.take(call)) {
      const stop = watchKeys(dispatcher, caller, call.request.value, {
        send: (part, taken) => {
          // The callback runs once the message is flushed to the connection.
          if (call.writableEnded) taken();
          else call.write(part, taken);
        },
        end,
      });
      call.once('cancelled', stop);
    }
  }
}
