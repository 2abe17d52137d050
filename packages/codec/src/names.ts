import { Code, type CodeName } from './code.js';

/** Indexed by the numeric value of `cashe.v1.Code`; a test checks that it matches `Code`. */
const names: readonly CodeName[] = [
  'UNSPECIFIED',
  'OK',
  'NOT_FOUND',
  'INVALID_ARGUMENT',
  'TOO_LARGE',
  'RESOURCE_EXHAUSTED',
  'PERMISSION_DENIED',
  'NOT_LEADER',
  'WRONG_GROUP',
  'BUSY',
  'RETRY',
  'SESSION_UNKNOWN',
  'STALE',
  'TOO_MANY',
  'SESSION_CONFLICT',
  'OUT_OF_ORDER',
  'DEADLINE_EXCEEDED',
  'ABORTED',
  'UNKNOWN_OUTCOME',
  'UNAVAILABLE',
  'CLUSTER_MISMATCH',
  'CONDITION_FAILED',
];

/** Returns the code's display name, without the enum prefix used in the .proto file. */
export function codeName(code: Code): CodeName {
  return names[code] ?? 'UNSPECIFIED';
}

/** Returns the code with this number, or undefined if this release does not know it. */
export function codeOf(value: number): Code | undefined {
  const name = names[value];
  return name === undefined ? undefined : Code[name];
}
