/** IPC messages between LoadProcess and its child. */

/** Cashe's SDK, generated client or plain gRPC stubs, or another server's client. */
export type ClientKind =
  | 'sdk'
  | 'generated'
  | 'stubs'
  | 'redis'
  | 'redis-pipelined'
  | 'redis-cluster'
  | 'etcd';

export interface ConnectOptions {
  /** Opens one client for each endpoint, among which the concurrent requests are divided. */
  readonly isPerEndpoint?: boolean;
  /** Another checkout whose SDK is used instead of this one's. */
  readonly checkout?: string | undefined;
}

export type LoadRequest =
  | (ConnectOptions & {
      readonly kind: 'connect';
      readonly client: ClientKind;
      readonly endpoints: readonly string[];
    })
  /** Sets every benchmark key to a value of this size. */
  | { readonly kind: 'fill'; readonly valueBytes: number }
  | {
      readonly kind: 'run';
      readonly op: 'set' | 'get';
      /** Fails the run if a get does not return a value of `valueBytes`. */
      readonly mustHit?: boolean;
      readonly callers: number;
      readonly valueBytes: number;
      readonly seconds: number;
    };
