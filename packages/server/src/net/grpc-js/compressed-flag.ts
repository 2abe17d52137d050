/**
 * A call whose encoding is `identity` must not flag a message as compressed, and the gRPC
 * specification prescribes INTERNAL for one that does. grpc-js would ignore the flag.
 */
import {
  Metadata,
  type ServerInterceptingCall,
  type ServerInterceptor,
  type StatusObject,
  status,
} from '@grpc/grpc-js';
import { streamOf } from './call-stream.js';

export function falseCompressedFlag(): StatusObject {
  return {
    code: status.INTERNAL,
    details: 'the message is flagged as compressed, but the call names no compression',
    metadata: new Metadata(),
  };
}

/**
 * Also ends a call whose gzip message was rejected. Must be the first interceptor. Has no effect if
 * grpc-js's internals have changed.
 */
export const rejectCompressedFlag: ServerInterceptor = (_method, call) => {
  streamOf({ call })?.on('inputRejected', (error) => call.sendStatus(error));
  const receive: unknown = Reflect.get(call, 'decompressAndMaybePush');
  if (typeof receive === 'function') {
    Reflect.set(call, 'decompressAndMaybePush', (entry: { compressedMessage?: Uint8Array }) =>
      entry.compressedMessage?.[0]
        ? call.sendStatus(falseCompressedFlag())
        : Reflect.apply(receive, call, [entry]),
    );
  }
  return call as ServerInterceptingCall;
};
