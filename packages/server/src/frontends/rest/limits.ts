const KIB = 1024;
const MIB = 1024 * KIB;

/** Limits and timeouts of an HTTP port. */
export interface HttpLimits {
  /** Maximum connections per port; more are rejected. */
  readonly connectionsMax: number;
  /** Maximum requests per connection; the last response carries `Connection: close`. */
  readonly requestsPerConnectionMax: number;
  /** Maximum connection age, so that a connection cannot long outlive its TLS certificate. */
  readonly connectionAgeMsMax: number;
  /** Timeout for receiving request headers, from the first byte or the end of the last request. */
  readonly headTimeoutMs: number;
  /** Timeout for receiving a whole request; exceeding it returns 408. */
  readonly requestTimeoutMs: number;
  /** Idle timeout between requests. */
  readonly keepAliveMs: number;
  /**
   * A connection that neither sends nor reads any data for this long is closed, unless it is
   * waiting for this node to respond.
   */
  readonly stallMs: number;
  /**
   * Maximum size of the request line plus headers; exceeding it returns 431. The longest key takes
   * 48 KiB if all its bytes are percent-encoded, and a scan has both a prefix and a start.
   */
  readonly headBytesMax: number;
  readonly headersMax: number;
  /** Maximum pipelined requests awaiting a response on one connection. */
  readonly pipelinedMax: number;
  /** Quota for partly received bodies across all connections (RESOURCE_EXHAUSTED beyond it). */
  readonly uploadBytesMax: number;
  /** Quota for unsent responses across all connections (RESOURCE_EXHAUSTED beyond it). */
  readonly outputBytesMax: number;
  /** On shutdown, how long to wait for pending responses to be sent. */
  readonly flushMs: number;
}

export const defaultHttpLimits: HttpLimits = {
  connectionsMax: 10_000,
  requestsPerConnectionMax: 100_000,
  connectionAgeMsMax: 3_600_000,
  headTimeoutMs: 10_000,
  requestTimeoutMs: 30_000,
  keepAliveMs: 72_000,
  stallMs: 120_000,
  headBytesMax: 112 * KIB,
  headersMax: 100,
  pipelinedMax: 64,
  uploadBytesMax: 256 * MIB,
  outputBytesMax: 256 * MIB,
  flushMs: 500,
};

/** Size limits of REST requests and responses. */
export interface RestLimits {
  /** Maximum JSON body size. Parsing is synchronous, so this bounds the event-loop stall. */
  readonly jsonBytesMax: number;
  /** Maximum value bytes in one batch response; ops that do not fit fail individually. */
  readonly answerBytesMax: number;
  /** Maximum open watch streams; more are rejected. */
  readonly watchesMax: number;
}

export const defaultRestLimits: RestLimits = {
  jsonBytesMax: 2 * MIB,
  answerBytesMax: 2 * MIB,
  watchesMax: 1_024,
};
