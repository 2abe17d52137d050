import { type Op, opRule, validateKey } from '@cashe/codec';
import type { Failure } from './error.js';
import { errorCodeOf } from './retry.js';

/** Why no node would take the op; undefined: one may. */
export function errorOf({ keepTtl, key, kind, noTtl, ttlMs }: Op): Failure | undefined {
  const outcome = 'notCommitted' as const;
  const isEveryKey = key === '' && opRule(kind).isRange;
  const refusal = isEveryKey ? undefined : validateKey(key);
  if (refusal !== undefined) {
    return { code: errorCodeOf(refusal.code), message: refusal.message, outcome };
  }
  if (!Number.isSafeInteger(ttlMs) || ttlMs < 0 || (keepTtl && (ttlMs > 0 || noTtl))) {
    const message = 'ttlMs is an integer of at least 1, and not given together with keepTtl';
    return { code: 'INVALID_ARGUMENT', message, outcome };
  }
  return undefined;
}
