/** A bug in this package or its caller, never caused by peer input. The process should stop. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

/** Throws an InvariantError unless `condition` holds; for our bugs, never for peer input. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvariantError(`assertion failed: ${message}`);
}

/** Exhaustiveness check for a switch over a union: a missing case fails to compile. */
export function unreachable(value: never): never {
  throw new InvariantError(`unreachable: ${String(value)}`);
}
