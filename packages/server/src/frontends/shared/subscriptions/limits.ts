const KIB = 1024;
const MIB = 1024 * KIB;

/** The limits of the subscriptions of gRPC and REST. */
export interface SubscriptionLimits {
  /** The unsent messages of one stream. Further ones are dropped, and reported as a gap. */
  readonly queueBytesMax: number;
  /** The target size of a response. */
  readonly responseBytes: number;
  /** A fan-out yields to the event loop after this many responses, or bytes of them. */
  readonly turnResponsesMax: number;
  readonly turnBytesMax: number;
  /** An idle stream gets an empty response this often, so that proxies keep it open. */
  readonly heartbeatMs: number;
  /** A node without contact to a leader for this long ends its streams and accepts no new ones. */
  readonly isolationMs: number;
  readonly sweepMs: number;
}

export const defaultSubscriptionLimits: SubscriptionLimits = {
  queueBytesMax: 32 * MIB,
  responseBytes: 256 * KIB,
  turnResponsesMax: 128,
  turnBytesMax: MIB,
  heartbeatMs: 15_000,
  isolationMs: 5_000,
  sweepMs: 1_000,
};
