import type { ServerDuplexStream, ServerUnaryCall, ServerWritableStream } from '@grpc/grpc-js';

/** The members common to all server call objects. grpc-js does not export this type. */
export type ServerSurfaceCall = Pick<
  ServerUnaryCall<unknown, unknown>,
  'getPeer' | 'getPath' | 'getAuthContext' | 'metadata'
>;

/** A call with a streaming response. */
export type StreamingCall =
  | ServerWritableStream<unknown, unknown>
  | ServerDuplexStream<unknown, unknown>;
