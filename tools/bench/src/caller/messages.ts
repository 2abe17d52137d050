/** IPC messages between CallerProcess and its child. */

export const callerOps = ['set', 'get'] as const;
export type CallerOp = (typeof callerOps)[number];

/** A closed-loop load: each of `callers` waits for a response before sending its next request. */
export interface MeasuredCalls {
  readonly op: CallerOp;
  readonly callers: number;
  readonly valueBytes: number;
  readonly seconds: number;
}

/** An open-loop load: requests start at a fixed rate, regardless of response times. */
export interface SteadyCalls {
  /** The kinds of op to send, in round-robin order. */
  readonly ops: readonly CallerOp[];
  readonly valueBytes: number;
  readonly perSecond: number;
}

export interface SteadyResult {
  readonly responded: number;
  /** Requests that were not sent because too many were in flight. */
  readonly skipped: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export type CallerRequest =
  | { readonly kind: 'connect'; readonly endpoints: readonly string[] }
  | ({ readonly kind: 'measure' } & MeasuredCalls)
  | ({ readonly kind: 'steady' } & SteadyCalls)
  | { readonly kind: 'endSteady' };
