const MIB = 1024 * 1024;

/** Limits and deadlines of sessionless calls (unary gRPC and REST). */
export interface CallLimits {
  /** Maximum in-flight calls on this node; more are rejected with RESOURCE_EXHAUSTED. */
  readonly unaryCallsMax: number;
  /**
   * Maximum principals for which this node keeps a proxy session to run their unary calls. At the
   * limit, the least recently used idle session is closed; if none is idle, the call is rejected
   * with RESOURCE_EXHAUSTED.
   */
  readonly ownSessionPrincipalsMax: number;
  /**
   * Default deadline of key operations and cluster queries. Its error must arrive before redis-py
   * and go-redis resend a command, which they do after 5 s.
   */
  readonly callDeadlineMs: number;
  /** Upper limit on the deadline of key operations. */
  readonly callDeadlineMsMax: number;
  /** Default deadline of cluster changes, which may have to wait for a replica to catch up. */
  readonly adminDeadlineMs: number;
  readonly adminDeadlineMsMax: number;
  /** The budget for unsent responses and watch events. Above it, reads and watches wait. */
  readonly untakenBytesMax: number;
  /** Respond this long before the caller's deadline, so that the caller learns the outcome. */
  readonly deadlineMarginMs: number;
  /** How long the result of a write with an idempotency key is kept. */
  readonly idempotencyTtlMs: number;
}

export const defaultCallLimits: CallLimits = {
  unaryCallsMax: 10_000,
  ownSessionPrincipalsMax: 1024,
  callDeadlineMs: 4_000,
  callDeadlineMsMax: 60_000,
  adminDeadlineMs: 30_000,
  adminDeadlineMsMax: 600_000,
  untakenBytesMax: 256 * MIB,
  deadlineMarginMs: 20,
  idempotencyTtlMs: 120_000,
};

/** Limits and timeouts of one Session stream. They also apply to the node's in-process streams. */
export interface SessionLimits {
  /**
   * The flow-control window, announced to the client in the hello message: maximum in-flight
   * batches and op bytes. Exceeding it ends the stream.
   */
  readonly batchesMax: number;
  readonly bytesMax: number;
  /** Quota for in-flight op bytes across all streams; further batches are rejected with BUSY. */
  readonly totalBytesMax: number;
  readonly helloMs: number;
  /** Upper limit on a batch's deadline. */
  readonly batchDeadlineMsMax: number;
  /** Read batches served concurrently per stream; further ones queue. See also `readBytesMax`. */
  readonly readsInFlightMax: number;
  /**
   * A stream may exceed `readsInFlightMax` while its running reads total at most this many request
   * bytes and its recent responses were small.
   */
  readonly readBytesMax: number;
  /** With more unsent response bytes than this, reads fail with RETRY. */
  readonly readAnswersBytesMax: number;
  /** With more unsent response bytes than this, the node stops reading from the client. */
  readonly outputPauseBytes: number;
  /** With more unsent response bytes than this, the stream is reset. */
  readonly outputBytesMax: number;
}

export const defaultSessionLimits: SessionLimits = {
  batchesMax: 256,
  bytesMax: 16 * MIB,
  totalBytesMax: 512 * MIB,
  helloMs: 5_000,
  batchDeadlineMsMax: 60_000,
  readsInFlightMax: 16,
  outputPauseBytes: 4 * MIB,
  // Roughly the volume of read requests that a replica serves in one iteration of its loop.
  readBytesMax: 256 * 1024,
  // Fits readsInFlightMax full responses at the default message limit.
  readAnswersBytesMax: 64 * MIB,
  // Fits readAnswersBytesMax, one more maximum-size response, and any non-read responses.
  outputBytesMax: 384 * MIB,
};
