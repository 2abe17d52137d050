/** Connection limits and timeouts of a gRPC port. A connection that exceeds one is closed. */
export interface ConnectionLimits {
  /** Maximum connections per listen address. */
  readonly connectionsMax: number;
  /** Maximum concurrent TLS handshakes on the port; each costs memory and event-loop time. */
  readonly handshakesInFlightMax: number;
  /** Maximum sustained rate of new TLS handshakes. */
  readonly handshakesPerSecondMax: number;
  /** Maximum burst of new TLS handshakes after a quiet period. */
  readonly handshakesBurstMax: number;
  /** Timeout for the TLS handshake. The wait for the client's first bytes has the same timeout. */
  readonly handshakeTimeoutMs: number;
  /** Timeout from the TLS handshake (or from accept, without TLS) to the first request. */
  readonly firstRequestTimeoutMs: number;
  /** TLS only: maximum connection age, with ±10% jitter. */
  readonly connectionAgeMs: number;
  /** Time that a connection at its maximum age gets to finish its calls before it is closed. */
  readonly connectionAgeGraceMs: number;
}

/**
 * A TLS handshake takes 1.3 ms of CPU time, so the default of 200 per second uses about a quarter
 * of the event loop.
 */
export const defaultConnectionLimits: ConnectionLimits = {
  connectionsMax: 10_000,
  handshakesInFlightMax: 512,
  handshakesPerSecondMax: 200,
  handshakesBurstMax: 1_000,
  handshakeTimeoutMs: 5_000,
  firstRequestTimeoutMs: 10_000,
  connectionAgeMs: 3_600_000,
  connectionAgeGraceMs: 30_000,
};
