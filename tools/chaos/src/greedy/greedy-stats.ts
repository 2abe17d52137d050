/** The resources that the greedy client currently holds, and its rejection counts. */
export interface GreedyStats {
  /** Open Session streams. */
  readonly streams: number;
  /** Calls that were started and never finished. */
  readonly calls: number;
  readonly sessions: number;
  /**
   * Number of denied ops that the client never acknowledged. The server must keep their results in
   * case of a retry.
   */
  readonly rejectedOps: number;
  /** Number of rejected or terminated requests, by gRPC status or error code. */
  readonly rejections: Readonly<Record<string, number>>;
}
