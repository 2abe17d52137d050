/** Recognizes why a cluster rejected a set with the lock flag. */
import { CasheError } from '../core/index.js';

/** Whether a write with the flag was rejected because of the shard's lock quota. */
export function isLockQuotaError(error: unknown): error is CasheError {
  if (!(error instanceof CasheError)) return false;
  return error.code === 'RESOURCE_EXHAUSTED' && error.message.includes('lock quota');
}

/** Whether a write with the flag was rejected because a member runs a release without it. */
export function isLockFlagUnsupported(error: unknown): boolean {
  if (!(error instanceof CasheError)) return false;
  return error.code === 'INVALID_ARGUMENT' && error.message.includes('does not know');
}
