/**
 * What the gRPC port uses of an HTTP/2 stream and its session. Node.js's own classes provide it on
 * the main thread, and those of grpc-threads/ for a connection on an I/O thread. The members have
 * Node.js's names and meanings, because grpc-js uses them too.
 */
import type { OutgoingHttpHeaders, ServerStreamResponseOptions } from 'node:http2';
import type { StatusObject } from '@grpc/grpc-js';

export interface RpcConnection {
  readonly socket: { readonly bytesWritten: number };
  once(event: 'close', listener: () => void): unknown;
  destroy(): void;
}

export interface RpcStream {
  /** Undefined once the stream is destroyed. */
  readonly session: RpcConnection | undefined;
  readonly closed: boolean;
  readonly destroyed: boolean;
  readonly headersSent: boolean;
  readonly readableEnded: boolean;
  readonly readableLength: number;
  readonly writableEnded: boolean;
  readonly writableLength: number;
  /** Only with an I/O thread: the bytes that it has reported as written. */
  readonly sentBytes?: number;
  on(event: 'data', listener: (chunk: Buffer) => void): unknown;
  on(event: 'end' | 'close' | 'error', listener: () => void): unknown;
  /** Not Node.js's: a compressed message cannot be inflated, and the listener must end the call. */
  on(event: 'inputRejected', listener: (error: StatusObject) => void): unknown;
  once(event: 'end' | 'close' | 'error' | 'wantTrailers', listener: () => void): unknown;
  emit(event: string | symbol, ...args: unknown[]): boolean;
  pause(): unknown;
  resume(): unknown;
  respond(headers: OutgoingHttpHeaders, options?: ServerStreamResponseOptions): void;
  cork?(): void;
  uncork?(): void;
  write(bytes: Uint8Array, done?: (error?: Error | null) => void): unknown;
  end(bytes?: Uint8Array): unknown;
  sendTrailers(trailers: OutgoingHttpHeaders): void;
  close(code: number): void;
}
