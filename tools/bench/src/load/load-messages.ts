/** IPC messages between LoadProcess and its child. */

/** Cashe's SDK or generated gRPC client, or another server's client. */
export type ClientKind =
  | 'sdk'
  | 'grpc'
  | 'redis'
  | 'redis-pipelined'
  | 'redis-cluster'
  | 'redis-replicated'
  | 'etcd';

export interface ConnectOptions {
  /** The number of separate clients, among which the concurrent requests are divided. Default 1. */
  readonly clients?: number;
  /** Opens one client for each endpoint instead. */
  readonly isPerEndpoint?: boolean;
  /** Makes the SDK and the gRPC client use TLS, with the certificates in this directory. */
  readonly certsDir?: string | undefined;
  /** Another checkout whose SDK is used instead of this one's. */
  readonly checkout?: string | undefined;
}

export interface ApplicationRun {
  readonly workload: 'pages' | 'requests';
  readonly perSecond: number;
  readonly seconds: number;
}

export type LoadRequest =
  | {
      readonly kind: 'startApplication';
      readonly client: ClientKind;
      readonly endpoint: string;
      readonly checkout: string | undefined;
    }
  | { readonly kind: 'fillPages'; readonly bytes: number }
  | (ApplicationRun & { readonly kind: 'serve' })
  | (ConnectOptions & {
      readonly kind: 'connect';
      readonly client: ClientKind;
      readonly endpoints: readonly string[];
    })
  /** Sets every benchmark key to a value of this size. */
  | { readonly kind: 'fill'; readonly valueBytes: number }
  | {
      readonly kind: 'run';
      /** `mixed` is nine gets for each set. */
      readonly op: 'set' | 'get' | 'mixed';
      readonly callers: number;
      readonly valueBytes: number;
      readonly seconds: number;
    };
