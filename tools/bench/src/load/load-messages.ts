/** IPC messages between LoadProcess and its child. */

export const loadOps = ['set', 'get', 'unary', 'rest'] as const;

/**
 * `set` and `get` use the connected client. `unary` and `rest` send sets to a single node, with the
 * generated gRPC client and over HTTP respectively.
 */
export type LoadOp = (typeof loadOps)[number];

/** Cashe's SDK, generated gRPC client or REST API, or another server's client. */
export type ClientKind = 'sdk' | 'grpc' | 'rest' | 'redis' | 'etcd';

export type LoadRequest =
  | {
      readonly kind: 'connect';
      readonly client: ClientKind;
      readonly endpoints: readonly string[];
    }
  /** Sets every benchmark key to a value of this size. */
  | { readonly kind: 'fill'; readonly valueBytes: number }
  | {
      readonly kind: 'run';
      readonly op: LoadOp;
      readonly callers: number;
      readonly valueBytes: number;
      readonly seconds: number;
      /** The node that `unary` and `rest` requests are sent to. */
      readonly nodeEndpoint?: string;
    };
