import { type Op, opRule, validateKey } from '@cashe/codec';
import type { Failure } from './error.js';
import { errorCodeOf } from './retry.js';

/** Returns the failure if the op is invalid, so that it need not be sent. */
export function errorOf({ keepTtl, key, kind, noTtl, ttlMs }: Op): Failure | undefined {
  const outcome = 'notCommitted' as const;
  const isEveryKey = key === '' && opRule(kind).isRange;
  const refusal = isEveryKey ? undefined : validateKey(key);
  if (refusal !== undefined) {
    return { code: errorCodeOf(refusal.code), message: refusal.message, outcome };
  }
  if (!Number.isSafeInteger(ttlMs) || ttlMs < 0 || (keepTtl && (ttlMs > 0 || noTtl))) {
    const message = 'ttlMs must be an integer of at least 1 and cannot be combined with keepTtl';
    return { code: 'INVALID_ARGUMENT', message, outcome };
  }
  return undefined;
}
