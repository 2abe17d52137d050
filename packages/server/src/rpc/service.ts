/**
 * The Raft gRPC service with raw bytes as its messages. Handlers do their own decoding, so they can
 * use strict codecs and a malformed message never throws inside grpc-js.
 */

import { CodecError } from '@cashe/codec';
import { RaftService } from '@cashe/proto';
import {
  type CallOptions,
  type Client,
  type ClientDuplexStream,
  type ClientUnaryCall,
  type ClientWritableStream,
  type handleBidiStreamingCall,
  type handleClientStreamingCall,
  type handleServerStreamingCall,
  type handleUnaryCall,
  type MethodDefinition,
  type ServerDuplexStream,
  type ServerReadableStream,
  type ServiceError,
  type sendUnaryData,
  status,
} from '@grpc/grpc-js';
import type { DirectCall } from '../net/direct-call.js';
import { errorText } from '../system/errors.js';
import { type CallRejection, tryDecode } from './errors.js';

export type OutgoingStream = ClientDuplexStream<Buffer, Buffer>;
export type OutgoingUpload = ClientWritableStream<Buffer>;
export type IncomingStream = ServerDuplexStream<Buffer, Buffer>;
export type IncomingUpload = ServerReadableStream<Buffer, Buffer>;
export type UnaryHandler = handleUnaryCall<Buffer, Buffer>;
export type UnaryMethod =
  | 'requestVote'
  | 'timeoutNow'
  | 'found'
  | 'introduce'
  | 'admit'
  | 'dialBack';

/** The peer server's handlers. The build fails if an RPC of raft.proto has none. */
export interface RawRaftServer extends Record<MethodName, (...args: never[]) => void> {
  readonly appendEntries: (call: DirectCall) => void;
  readonly requestVote: UnaryHandler;
  readonly installSnapshot: handleClientStreamingCall<Buffer, Buffer>;
  readonly timeoutNow: UnaryHandler;
  readonly forward: (call: DirectCall) => void;
  readonly found: UnaryHandler;
  readonly introduce: UnaryHandler;
  readonly admit: UnaryHandler;
  readonly dialBack: UnaryHandler;
  readonly relay: handleServerStreamingCall<Buffer, Buffer>;
  readonly publish: handleBidiStreamingCall<Buffer, Buffer>;
  readonly ping: (call: DirectCall) => void;
}

type MethodName = keyof typeof RaftService;

function same(bytes: Buffer): Buffer {
  return bytes;
}

function raw(name: MethodName): MethodDefinition<Buffer, Buffer> {
  const { path, requestStream, responseStream } = RaftService[name];
  return {
    path,
    requestStream,
    responseStream,
    requestSerialize: same,
    requestDeserialize: same,
    responseSerialize: same,
    responseDeserialize: same,
  };
}

export const rawRaftService: Readonly<Record<MethodName, MethodDefinition<Buffer, Buffer>>> = {
  appendEntries: raw('appendEntries'),
  requestVote: raw('requestVote'),
  installSnapshot: raw('installSnapshot'),
  timeoutNow: raw('timeoutNow'),
  forward: raw('forward'),
  found: raw('found'),
  introduce: raw('introduce'),
  admit: raw('admit'),
  dialBack: raw('dialBack'),
  relay: raw('relay'),
  publish: raw('publish'),
  ping: raw('ping'),
};

export function openStream(
  client: Client,
  name: 'appendEntries' | 'forward' | 'publish' | 'ping',
): OutgoingStream {
  return client.makeBidiStreamRequest(RaftService[name].path, same, same);
}

export function openUpload(
  client: Client,
  done: (error: ServiceError | null, response: Buffer | undefined) => void,
): OutgoingUpload {
  return client.makeClientStreamRequest(RaftService.installSnapshot.path, same, same, done);
}

/** Makes a unary call. `done` is always called, at the latest after `timeoutMs`. */
export function callUnary(
  client: Client,
  name: UnaryMethod,
  request: Buffer,
  timeoutMs: number,
  done: (error: ServiceError | null, response: Buffer | undefined) => void,
): ClientUnaryCall {
  const options: CallOptions = { deadline: Date.now() + timeoutMs };
  return client.makeUnaryRequest(RaftService[name].path, same, same, request, options, done);
}

/** Ends a peer's stream with an error status and discards any further input. */
export function rejectStream(call: IncomingStream, rejection: CallRejection): void {
  call.removeAllListeners('data');
  call.resume();
  call.emit('error', rejection);
}

/** The gRPC status for a message that cannot be decoded. */
export function malformed(error: unknown): CallRejection {
  return { code: status.INVALID_ARGUMENT, details: `malformed: ${errorText(error)}` };
}

export const stillStarting: CallRejection = {
  code: status.UNAVAILABLE,
  details: 'the node is still starting',
};

/** Serves a unary method, and rejects a request that `decode` cannot read. */
export function serveUnary<Request>(
  decode: (bytes: Buffer) => Request,
  handle: (request: Request, callback: sendUnaryData<Buffer>, call: object) => void,
): UnaryHandler {
  return (call, callback) => {
    const request = tryDecode(() => decode(call.request));
    if (request instanceof CodecError) callback(malformed(request));
    else handle(request, callback, call);
  };
}
