/** How the client makes the calls that do not travel on its `Session` streams. */
import type { CasheError } from '@cashe/engine/api';
import type { CallOptions } from '../options.js';
import type { GrpcMetadata } from './metadata.js';

export interface RpcMethod {
  readonly path: string;
  /** A `keyed` write is safe to repeat with an idempotency key. A plain `write` never is. */
  readonly effect: 'read' | 'idempotent' | 'keyed' | 'write';
}

export interface GrpcCallOptions extends CallOptions {
  /**
   * Names with their values, or a `Metadata` of grpc-js. A call with metadata stays in call order
   * but is not batched, so pass metadata that all calls share to `connect`.
   */
  readonly metadata?: GrpcMetadata | undefined;
  /** Sends the call to this node only, as `host:port`. */
  readonly endpoint?: string | undefined;
  /** If false, each node is tried only once. By default the call retries until its timeout. */
  readonly retry?: boolean | undefined;
}

export interface RpcOptions extends GrpcCallOptions {
  /** The call goes to the leader of this key's shard, or without a key to the leader of group 0. */
  readonly key?: string | undefined;
  /** How long the node may block before it responds. This is added to the default timeout. */
  readonly waitMs?: number | undefined;
  /**
   * If true, a stream's timeout also applies to each message after the first, as a backup needs.
   */
  readonly timesEachMessage?: boolean | undefined;
  /** The connect timeout for `endpoint` if `retry` is false. Default: only the call's deadline. */
  readonly connectMs?: number | undefined;
  /** Called when a chunk of a large response has arrived. */
  readonly onReceiving?: (() => void) | undefined;
  /** Called before each attempt. */
  readonly onAttempt?: (() => void) | undefined;
  /**
   * Set for a unary RPC that has a batched form. Registers the call with the core, so that the call
   * has the same order, limits and errors as the batched form.
   */
  readonly takeTurn?:
    | ((call: WaitingCall, request: Uint8Array, options: RpcOptions) => Turn)
    | undefined;
}

export interface WaitingCall {
  readonly deadlineMs: number;
  /** Reports that the turn's state has changed. */
  wake(): void;
}

/** The position of a call among all calls of its client. */
export interface Turn {
  /** `due` once the call may be sent, or an error if it must fail without being sent. */
  readonly state: 'waiting' | 'due' | CasheError;
  sent(): void;
  /** Set if the response can wait for leases. It lets later calls go ahead after the commit. */
  readonly committed: (() => void) | undefined;
}

/** Sends RPCs. Callers must validate the options' types. Every failure is a CasheError. */
export interface Rpcs {
  unary(method: RpcMethod, request: Uint8Array, options: RpcOptions): Promise<Uint8Array>;
  /**
   * Retries only until the first message arrives. Calling `return` or aborting the signal closes
   * the stream at once.
   */
  stream(
    method: RpcMethod,
    request: Uint8Array,
    options: RpcOptions,
  ): AsyncIterableIterator<Uint8Array>;
  /** Aborted as soon as `close` is called. */
  readonly closing: AbortSignal;
  /**
   * Set if there is no network, as in `@cashe/testing`. Runs the batched form (`run`) of a call
   * that has `metadata`, `endpoint` or `retry`, and emulates the effect of these options.
   */
  emulate?(
    method: RpcMethod,
    request: Uint8Array,
    options: GrpcCallOptions,
    run: () => Promise<object>,
  ): Promise<object>;
  close(): Promise<void>;
}
