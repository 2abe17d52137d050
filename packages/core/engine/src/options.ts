/** The replicas that get linearizable reads: the leader, all in turn, or those of one zone. */
export type ReadFrom = 'leader' | 'any' | { readonly zone: string };

/** The limits and timeouts of the client core. */
export interface CoreOptions {
  /** Seed addresses as host:port, at least one. Other nodes are discovered from the cluster. */
  readonly endpoints: readonly string[];
  /**
   * Nodes of other clusters are rejected. If undefined, the client adopts the cluster id of the
   * first node that it reaches.
   */
  readonly clusterId: string | undefined;
  /** See the option of `connect`. Default: false. */
  readonly followRebuilds?: boolean | undefined;
  /** Free text for the server's log, at most 64 bytes. */
  readonly clientName: string;
  /** Default: `leader`. */
  readonly readFrom?: ReadFrom | undefined;
  /** Maximum ops waiting to be batched. Further calls fail with RESOURCE_EXHAUSTED. */
  readonly waitingOpsMax: number;
  /** Maximum bytes of ops waiting to be batched. Further calls fail with RESOURCE_EXHAUSTED. */
  readonly waitingBytesMax: number;
  /**
   * Maximum nodes connected at once; others are reached by forwarding. The server's in-process
   * client uses 1.
   */
  readonly linksMax: number;
  /**
   * How long a busy client delays calls to build larger batches on a sharded cluster. The delay
   * grows up to tenfold if requests would wait that long in server queues anyway. 0 disables it.
   */
  readonly gatherMs: number;
  /** Interval between checks for expired deadlines and unresponsive connections. */
  readonly sweepMs: number;
  /**
   * Requests go to another node, or to a new connection, once a connection with requests in flight
   * is silent this long, or for half of the time that one of its requests had left.
   */
  readonly silenceMs: number;
  /**
   * A connection with requests in flight is closed and reopened once it is silent this long. The
   * time doubles while that keeps cutting off requests before their deadlines.
   */
  readonly silenceMaxMs: number;
  /** Time limit for connecting to a node and completing the handshake. */
  readonly connectTimeoutMs: number;
  readonly reconnectMinMs: number;
  readonly reconnectMaxMs: number;
  /** Backoff before a rejected batch is resent. A new leader ends it early. */
  readonly resendMinMs: number;
  readonly resendMaxMs: number;
  /** How long `close` waits for open calls and for sessions to close. */
  readonly closeTimeoutMs: number;
  /** The circuit breaker opens after this long without a response. Infinity disables it. */
  readonly breakAfterMs: number;
}

export const coreDefaults: Omit<CoreOptions, 'endpoints'> = {
  clusterId: undefined,
  clientName: '@cashe/client',
  waitingOpsMax: 100_000,
  waitingBytesMax: 64 * 1024 * 1024,
  linksMax: 16,
  gatherMs: 4,
  sweepMs: 10,
  silenceMs: 1_000,
  silenceMaxMs: 5_000,
  connectTimeoutMs: 3_000,
  reconnectMinMs: 50,
  reconnectMaxMs: 2_000,
  resendMinMs: 5,
  resendMaxMs: 100,
  closeTimeoutMs: 2_000,
  breakAfterMs: Number.POSITIVE_INFINITY,
};

/** The `connect` options that control behaviour during an outage. */
interface Patience {
  readonly failOpen?: boolean | undefined;
  readonly breakAfterMs?: number | undefined;
}

/**
 * With `failOpen`, the circuit breaker is on by default, since the program can work without the
 * cache.
 */
export function breakAfterMsOf({ breakAfterMs, failOpen }: Patience): number {
  return breakAfterMs ?? (failOpen ? 1_000 : coreDefaults.breakAfterMs);
}
