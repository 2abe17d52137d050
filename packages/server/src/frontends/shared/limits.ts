const MIB = 1024 * 1024;

/** Limits and deadlines of sessionless calls (unary gRPC and REST). */
export interface CallLimits {
  /** Maximum in-flight calls on this node; more are rejected with RESOURCE_EXHAUSTED. */
  readonly unaryCallsMax: number;
  /**
   * Maximum principals with a proxy session on this node. At the limit, the least recently used
   * idle session is closed; if none is idle, the call is rejected with RESOURCE_EXHAUSTED.
   */
  readonly ownSessionPrincipalsMax: number;
  /** Default deadline of key operations and cluster queries. */
  readonly callDeadlineMs: number;
  /** Upper limit on the deadline of key operations. */
  readonly callDeadlineMsMax: number;
  /** Default deadline of cluster changes, which may have to wait for a replica to catch up. */
  readonly adminDeadlineMs: number;
  readonly adminDeadlineMsMax: number;
  /** Quota for unsent watch output. Above it, further changes are delayed. */
  readonly untakenBytesMax: number;
  /** Respond this long before the caller's deadline, so that the caller learns the outcome. */
  readonly deadlineMarginMs: number;
}

export const defaultCallLimits: CallLimits = {
  unaryCallsMax: 10_000,
  ownSessionPrincipalsMax: 1024,
  callDeadlineMs: 5_000,
  callDeadlineMsMax: 60_000,
  adminDeadlineMs: 30_000,
  adminDeadlineMsMax: 600_000,
  untakenBytesMax: 256 * MIB,
  deadlineMarginMs: 20,
};

/** Limits and timeouts of one Session stream, whether a client's or a proxy session's. */
export interface SessionLimits {
  /**
   * The flow-control window granted in the hello: in-flight batches and op bytes. Exceeding it ends
   * the stream.
   */
  readonly batchesMax: number;
  readonly bytesMax: number;
  /** Quota for in-flight op bytes across all streams; further batches are rejected with BUSY. */
  readonly totalBytesMax: number;
  readonly helloMs: number;
  /** Upper limit on a batch's deadline. */
  readonly batchDeadlineMsMax: number;
  /** Read batches served concurrently per stream. Further ones queue, within the window. */
  readonly readsInFlightMax: number;
  /**
   * More reads may run concurrently if their ops total at most this and responses have been small.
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
  // Roughly what a replica serves in one iteration of the host loop.
  readBytesMax: 256 * 1024,
  // Fits readsInFlightMax full responses at the default message limit.
  readAnswersBytesMax: 64 * MIB,
  // Fits the read responses above, one more of maximum size, and other responses meanwhile.
  outputBytesMax: 192 * MIB,
};
