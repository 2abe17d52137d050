import { type ExitCode, exitCodes } from '@cashe/codec/failures';

export { CommandError, exitCodes } from '@cashe/codec/failures';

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
