/** What the greedy client holds now, of all nodes together, and what it was refused. */
export interface GreedyFigures {
  /** Session streams. */
  readonly streams: number;
  /** Calls that were begun and never finished. */
  readonly calls: number;
  readonly sessions: number;
  /** Ops whose refusals the cluster remembers, since they are never acknowledged. */
  readonly rejectedOps: number;
  /** Times something was refused or ended, by gRPC status or code. */
  readonly rejections: Readonly<Record<string, number>>;
}
