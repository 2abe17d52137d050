/** How a node identifies its clients, counts their traffic and limits their memory. */

import type { Bytes, Origin } from '@cashe/codec';
import type { CallFailure } from '@cashe/engine/handlers';

export interface Authenticated {
  readonly ok: true;
  readonly origin: Origin;
  /** Hash of the presented token; undefined if there was none. */
  readonly tokenSha256: string | undefined;
}

export type Authentication = Authenticated | { readonly ok: false; readonly failure: CallFailure };

export interface ClientAuthenticator {
  /** Looks the token up by its hash, so it may have any bytes. */
  authenticateToken(connection: Origin, token: Uint8Array): Authentication;
  /** Returns a failure if the caller's token has since been revoked. */
  revocation(caller: Authenticated): CallFailure | undefined;
}

export type ClientProtocol = 'sdk' | 'grpc' | 'rest' | 'redis';

/** A client's current identity, which changes when the client authenticates or sets a new name. */
export interface MeteredClient {
  readonly caller: { readonly origin: Origin; readonly tokenSha256: string | undefined };
  readonly name: string;
  /** Used instead of `name` if that is empty. */
  readonly libraryName?: string;
  /**
   * Updates the meter's counters on demand, for a frontend that does not update them per request.
   */
  measure?(): void;
}

/** The traffic counters of one connection. The frontend only increments them. */
export interface TrafficMeter {
  ops: number;
  receivedBytes: number;
  sentBytes: number;
  readonly client: MeteredClient;
  /** Logs the command if it is a flush. */
  noteCommand(name: Bytes): void;
}

export interface TrafficMeters {
  open(protocol: ClientProtocol, client: MeteredClient): TrafficMeter;
  close(meter: TrafficMeter): void;
  readonly longCommands: {
    /** Names the client that sent a command in the node's list of slow commands. */
    identify(args: readonly Bytes[], origin: Origin, name: string): void;
  };
}

export interface LargeReader {
  readonly hasRequestInFlight: boolean;
  /** Called when the connection may be able to resume reading. */
  resume(): void;
}

/** Limits the memory for large requests, by making the clients of all ports take turns. */
export interface InputTurns {
  /** Returns false if the reader must wait for `resume` before its input may grow to `bytes`. */
  reserve(reader: LargeReader, bytes: number, portBytesMax: number): boolean;
  release(reader: LargeReader): void;
}

/**
 * Unsent output up to this size per connection is outside the budget, so small responses never
 * wait.
 */
export const FREE_BYTES: number = 16 * 1024;

/** A connection, stream or call that has responses to send. Its methods must not throw. */
export interface OutputOwner {
  /** Called when memory has been reserved for the response that `admit` rejected. */
  onRoom(): void;
  /** Closes the connection or stream, discarding its output. Its OutputQuota is already closed. */
  onDropped(): void;
}

/** One connection's part of the node's memory budget for unsent responses. */
export interface OutputQuota {
  readonly unsentBytes: number;
  /** How many more bytes of responses may be built now. */
  readonly room: number;
  /** `admit` has rejected a response, and `onRoom` has not been called yet. */
  readonly isWaiting: boolean;
  /**
   * Requests memory for a read's response. If this returns false, drop the response, and repeat the
   * read after `onRoom`.
   */
  admit(bytes: number): boolean;
  update(unsentBytes: number): void;
  close(): void;
}
