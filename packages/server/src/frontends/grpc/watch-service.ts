/** KV.Watch: serves a key watch as a gRPC stream. */

import {
  clusterMarker,
  decodeWatchPart,
  decodeWatchQuery,
  encodeWatchPart,
  type WatchQuery,
} from '@cashe/codec';
import type { CallFailure } from '@cashe/engine/handlers';
import { KVService } from '@cashe/proto';
import type { MethodDefinition, ServerWritableStream } from '@grpc/grpc-js';
import { streamOf } from '../../net/grpc-js/call-stream.js';
import type { Dispatcher } from '../shared/dispatcher.js';
import { watchKeys } from '../shared/key-watch.js';
import type { PrincipalOf } from './principal.js';
import { type Received, receivingBytes } from './received.js';
import { responseStreamOf } from './response-stream.js';
import { toStatus } from './status.js';
import type { StreamGuard } from './stream-guard.js';

type WatchCall = ServerWritableStream<Received<WatchQuery>, Uint8Array>;

/** The method definition passes responses through as bytes, because they are already encoded. */
export const watchMethod: MethodDefinition<Received<WatchQuery>, Uint8Array> = {
  ...receivingBytes(KVService.watch, decodeWatchQuery, (response: Uint8Array) => response),
  responseStream: true,
};

export function serveWatch(
  dispatcher: Dispatcher,
  watches: StreamGuard,
  principalOf: PrincipalOf,
): (call: WatchCall) => void {
  return (call) => {
    const end = (failure: CallFailure): void => {
      call.emit('error', toStatus(failure));
    };
    const caller = principalOf(call);
    if (!caller.ok) end(caller.failure);
    else if (!call.request.ok) end(call.request.failure);
    else if (watches.take(call)) {
      const { clusterId, keysOnly } = call.request.value;
      const marker = clusterId ? undefined : markerOf(dispatcher.calls.hello()?.clusterId ?? '');
      const stop = watchKeys(dispatcher, caller, call.request.value, {
        send: (part, taken) => {
          const shown = keysOnly ? withoutValues(part) : part;
          // The callback runs once the message is flushed to the connection.
          if (call.writableEnded) taken();
          else call.write(marker ? Buffer.concat([shown, marker]) : shown, taken);
        },
        end,
        drop: () => responseStreamOf(streamOf(call))?.drop(),
        sentBytes: () => streamOf(call)?.session?.socket?.bytesWritten ?? 0,
      });
      call.once('cancelled', stop);
    }
  };
}

/**
 * Appended to a response, these bytes add a position that names the cluster. A client passes it
 * back with the others, so another cluster rejects them although the client set no `cluster_id`.
 */
function markerOf(clusterId: string): Uint8Array {
  return encodeWatchPart({ changes: [], positions: [clusterMarker(clusterId)], gap: undefined });
}

function withoutValues(encoded: Uint8Array): Uint8Array {
  const part = decodeWatchPart(encoded);
  const value = encoded.subarray(0, 0);
  const changes = part.changes.map((change) => ({ ...change, value, previousValue: undefined }));
  return encodeWatchPart({ ...part, changes });
}
