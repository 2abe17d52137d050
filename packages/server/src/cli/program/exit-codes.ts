/** Exit codes of the client commands; `--help` lists them. */
export const exitCodes = {
  ok: 0,
  /** A negative result: a cache miss, a failed condition, or an unresponsive member. */
  negative: 1,
  usage: 2,
  /** No node served the request in time. A write did not take effect. */
  unavailable: 3,
  /** A write may or may not have taken effect. */
  unknownOutcome: 4,
  /** The cluster rejected the request: invalid, too large, out of space, or not permitted. */
  refused: 5,
  internal: 6,
} as const;
type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

/** An expected failure, printed as one line without a stack trace. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  readonly exitCode: ExitCode;
  /** The gRPC status name, if the failure has one. */
  readonly code: string | undefined;

  constructor(exitCode: ExitCode, message: string, options?: ErrorOptions & { code?: string }) {
    super(message, options);
    this.exitCode = exitCode;
    this.code = options?.code;
  }
}

/** The SDK error codes and gRPC status names which mean that the cluster rejected the request. */
const rejections: ReadonlySet<string> = new Set([
  'INVALID_ARGUMENT',
  'TOO_LARGE',
  'RESOURCE_EXHAUSTED',
  'CONDITION_FAILED',
  'PERMISSION_DENIED',
  'UNAUTHENTICATED',
  'CLUSTER_MISMATCH',
  'FAILED_PRECONDITION',
  'ALREADY_EXISTS',
  'NOT_FOUND',
  'OUT_OF_RANGE',
  'UNIMPLEMENTED',
]);

/** The exit code for a failed call. `unknown` means that the call may have taken effect. */
export function exitCodeOf(code: string, unknown: boolean): ExitCode {
  if (rejections.has(code)) return exitCodes.refused;
  return unknown ? exitCodes.unknownOutcome : exitCodes.unavailable;
}
