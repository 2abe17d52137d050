/** KV.Subscribe: serves a subscription to channels and patterns as a gRPC stream. */
import { isUtf8 } from 'node:buffer';
import { type Bytes, binaryOf, CodecError, createRequestReader, createWriter } from '@cashe/codec';
import type { CallFailure } from '@cashe/engine/handlers';
import type { SubscriptionKind } from '@cashe/frontend';
import { KVService } from '@cashe/proto';
import type { MethodDefinition, ServerWritableStream } from '@grpc/grpc-js';
import { streamOf } from '../../net/grpc-js/call-stream.js';
import { defaultPubSubLimits } from '../../pubsub/limits.js';
import type { SubscriptionResponse } from '../shared/subscriptions/stream-subscriber.js';
import type { SubscriptionQuery, Subscriptions } from '../shared/subscriptions/subscriptions.js';
import type { PrincipalOf } from './principal.js';
import { type Received, receivingBytes } from './received.js';
import { responseStreamOf } from './response-stream.js';
import { toStatus } from './status.js';
import type { StreamGuard } from './stream-guard.js';

type SubscribeCall = ServerWritableStream<Received<SubscriptionQuery>, Uint8Array>;

export const subscribeMethod: MethodDefinition<Received<SubscriptionQuery>, Uint8Array> = {
  ...receivingBytes(KVService.subscribe, decodeQuery, (response: Uint8Array) => response),
  responseStream: true,
};

export function serveSubscribe(
  subscriptions: Subscriptions,
  guard: StreamGuard,
  principalOf: PrincipalOf,
): (call: SubscribeCall) => void {
  return (call) => {
    const end = (failure: CallFailure): void => {
      if (!call.writableEnded) call.emit('error', toStatus(failure));
    };
    const caller = principalOf(call);
    if (!caller.ok) end(caller.failure);
    else if (!call.request.ok) end(call.request.failure);
    else if (!call.cancelled && guard.take(call)) {
      const stop = subscriptions.open(caller, call.request.value, {
        send: (response, sent) => {
          if (!call.writableEnded) call.write(encodeResponse(response), sent);
        },
        end,
        drop: () => responseStreamOf(streamOf(call))?.drop(),
      });
      call.once('cancelled', stop);
    }
  };
}

/** The tags of SubscribeRequest's lists: a string field and a bytes field for each kind. */
const KINDS: ReadonlyMap<number, SubscriptionKind> = new Map([
  [0x0a, 'channel'],
  [0x12, 'pattern'],
  [0x1a, 'shard'],
  [0x22, 'channel'],
  [0x2a, 'pattern'],
  [0x32, 'shard'],
]);
const CLUSTER_ID = 0x3a;
/** Bounds the time spent on decoding. The quotas would reject this many names anyway. */
const NAMES_MAX = defaultPubSubLimits.subscriptionsMax + defaultPubSubLimits.patternsMax;

/** Takes the bytes of names as they are. The generated decoder would replace invalid UTF-8. */
export function decodeQuery(bytes: Uint8Array): SubscriptionQuery {
  const reader = createRequestReader(bytes);
  const names: Record<SubscriptionKind, Bytes[]> = { channel: [], pattern: [], shard: [] };
  let clusterId = '';
  let count = 0;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    const kind = KINDS.get(tag);
    if (kind !== undefined) names[kind].push(binaryOf(reader.view()));
    else if (tag === CLUSTER_ID) clusterId = reader.string();
    else reader.skip(tag);
    if (++count > NAMES_MAX) throw new CodecError(`it has more than ${NAMES_MAX} names`);
  }
  return { names, clusterId };
}

const GAP_NUMBERS = { overflow: 1, interrupted: 2 } as const;

function encodeResponse({ isFirst, gap, deliveries }: SubscriptionResponse): Uint8Array {
  const writer = createWriter();
  // Each string field is followed by its binary counterpart.
  const writeString = (field: number, value: Bytes): void => {
    const bytes = Buffer.from(value, 'latin1');
    writer.bytesAlways(isUtf8(bytes) ? field : field + 1, bytes);
  };
  writer.bool(1, isFirst);
  if (gap !== undefined) writer.uint(2, GAP_NUMBERS[gap]);
  for (const { message, pattern } of deliveries) {
    writer.begin(3, message.channel.length + message.message.length);
    writeString(1, message.channel);
    if (pattern !== undefined) writeString(3, pattern);
    writeString(5, message.message);
    writer.bool(7, message.isSharded);
    writer.end();
  }
  return writer.finish();
}
