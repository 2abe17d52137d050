/**
 * How a long-lived stream reaches a node. The node pool and the test cluster implement these types.
 */
import type { CasheErrorCode } from '@cashe/engine/api';
import type { GrpcCallOptions } from '../calls/rpc/types.js';

/** Why an attempt has ended. */
export interface StreamFailure {
  readonly code: CasheErrorCode;
  readonly message: string;
  /**
   * The failure came from a connection or a proxy, not a node, so a retry may succeed whatever the
   * code.
   */
  readonly isFromRoute?: boolean;
  /** The node lacks a feature that the stream needs, which another node may have. */
  readonly isOutdated?: boolean;
  readonly cause?: unknown;
}

interface StreamTarget extends Pick<GrpcCallOptions, 'metadata'> {
  readonly address: string;
  /** The attempt fails if connecting takes longer. */
  readonly connectMs: number;
}

/** No method is called before `open` has returned, or after `close`. */
export interface StreamHandler<Part> {
  /** The part's bytes may be views of a receive buffer. */
  onPart(part: Part): void;
  /** Called when a chunk of a large response has arrived. */
  onReceiving(): void;
  onEnded(failure: StreamFailure): void;
}

/** One attempt at one node. */
export interface StreamAttempt {
  /** Parts that have been received already may still follow. */
  pause(): void;
  resume(): void;
  close(): void;
}

export interface StreamConnector<Query, Part> {
  /** A node responds at least this often. Undefined if it sends no heartbeats. */
  readonly heartbeatMs?: number | undefined;
  open(target: StreamTarget, query: Query, handler: StreamHandler<Part>): StreamAttempt;
}
