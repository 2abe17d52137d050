const MIB = 1024 * 1024;

/** Bounds and times of calls without a session, on whatever surface (R35); ms unless named. */
export interface CallLimits {
  /** Calls in flight on this node; more are refused as RESOURCE_EXHAUSTED. */
  readonly unaryCallsMax: number;
  /**
   * Principals whose calls without a session run on this node at a time; the one idle for longest
   * makes room, and when none is idle further ones are refused as RESOURCE_EXHAUSTED.
   */
  readonly ownSessionPrincipalsMax: number;
  /** A call for keys, or a question about the cluster, without a deadline. */
  readonly callDeadlineMs: number;
  /** A longer deadline of a call for keys is cut to this. */
  readonly callDeadlineMsMax: number;
  /** Changes of members, leadership, settings and access, which may wait for catch-up. */
  readonly adminDeadlineMs: number;
  readonly adminDeadlineMsMax: number;
  /** Changes that watchers have not taken; above this they are told later. */
  readonly untakenBytesMax: number;
  /** How much before the caller's deadline its answer leaves: it is to arrive, with an outcome. */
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

/** Bounds and times of one Session stream, of a client or of the node itself; ms unless named. */
export interface SessionLimits {
  /** Granted by hello (R32): batches and bytes of ops in flight; more ends the stream. */
  readonly batchesMax: number;
  readonly bytesMax: number;
  /** Bytes of ops in flight over all streams; beyond it batches are refused as BUSY. */
  readonly totalBytesMax: number;
  readonly helloMs: number;
  /** A longer remaining time of a batch is cut to this. */
  readonly batchDeadlineMsMax: number;
  /** Read batches of one stream that are served at a time; others wait, within the window. */
  readonly readsInFlightMax: number;
  /** And more of them, while their ops take no more than this and their answers are small. */
  readonly readBytesMax: number;
  /** Of answers that the client has not taken; above this, reads are to be asked for again. */
  readonly readAnswersBytesMax: number;
  /** Answers the client has not taken: above this, no more is read from it. */
  readonly outputPauseBytes: number;
  /** And above this its stream ends (R32). */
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
  // About the ops that a replica serves in one turn.
  readBytesMax: 256 * 1024,
  // Usual full answers to readsInFlightMax read batches.
  readAnswersBytesMax: 64 * MIB,
  // Holds these, one more, and what else is answered meanwhile.
  outputBytesMax: 192 * MIB,
};
