type FailureKind = 'safety' | 'liveness' | 'crash';

/** A safety violation, liveness violation or unexpected crash found by a run. */
export class SimulationFailure extends Error {
  override readonly name = 'SimulationFailure';
  readonly kind: FailureKind;

  constructor(kind: FailureKind, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.kind = kind;
  }
}

/** Ends the run with a safety violation. */
export function fail(message: string): never {
  throw new SimulationFailure('safety', message);
}
