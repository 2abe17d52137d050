/** What a program and its caller process say to each other. */

export const callerOps = ['set', 'get'] as const;
export type CallerOp = (typeof callerOps)[number];

/** Calls that are measured: each caller waits for an answer before it asks again. */
export interface MeasuredCalls {
  readonly op: CallerOp;
  readonly callers: number;
  readonly valueBytes: number;
  readonly seconds: number;
}

/** Calls that are begun at a rate, whenever the answers come. */
export interface SteadyCalls {
  /** In turn. */
  readonly ops: readonly CallerOp[];
  readonly valueBytes: number;
  readonly perSecond: number;
}

export interface SteadyResult {
  readonly answered: number;
  /** Not begun, because too many waited for their answers. */
  readonly skipped: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export type CallerRequest =
  | { readonly kind: 'connect'; readonly endpoints: readonly string[] }
  | ({ readonly kind: 'measure' } & MeasuredCalls)
  | ({ readonly kind: 'steady' } & SteadyCalls)
  | { readonly kind: 'endSteady' };
