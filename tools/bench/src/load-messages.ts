/** What the bench and its load process say to each other. */

export const loadOps = ['set', 'get', 'unary', 'rest'] as const;

/**
 * `set` and `get` through the client that is connected; `unary` and `rest`: sets through the
 * generated gRPC client and over HTTP, to one node.
 */
export type LoadOp = (typeof loadOps)[number];

/** Cashe's SDK, its generated gRPC client and HTTP, and the clients of other servers. */
export type ClientKind = 'sdk' | 'grpc' | 'rest' | 'redis' | 'etcd';

export type LoadRequest =
  | {
      readonly kind: 'connect';
      readonly client: ClientKind;
      readonly endpoints: readonly string[];
    }
  /** Gives every key of the key space a value of that size. */
  | { readonly kind: 'fill'; readonly valueBytes: number }
  | {
      readonly kind: 'run';
      readonly op: LoadOp;
      readonly callers: number;
      readonly valueBytes: number;
      readonly seconds: number;
      /** Where unary calls and REST go. */
      readonly nodeEndpoint?: string;
    };
