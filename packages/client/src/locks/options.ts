/** The public types of locks and elections, and the rules for their options. */

import {
  DELAY_MS_MAX,
  LOCK_TTL_MS_DEFAULT,
  type OptionRule,
  type OptionRules,
  type OptionTable,
  strictRule,
} from '@cashe/engine/api';
import {
  type CallOptions,
  callRules,
  expires,
  isInteger,
  signal,
  table,
  text,
  waits,
} from '../calls/options.js';

export interface LockOptions extends CallOptions {
  /**
   * The lock expires this many ms after its last renewal, for example if the holder crashes. The
   * holder renews it automatically, three times per TTL. Default: 10,000.
   */
  readonly ttlMs?: number | undefined;
}

/** A distributed lock. It is held until `signal` is aborted. */
export interface Lock {
  readonly key: string;
  /**
   * The fencing token, which is higher than that of every earlier holder. Pass it to the protected
   * resource, which should reject tokens lower than the highest it has seen. That stops a holder
   * that was paused, and resumes before it notices that its lock has expired.
   */
  readonly token: number;
  /** Aborted when the lock is lost or released, before another owner can acquire it. */
  readonly signal: AbortSignal;
  /** Releases the lock. Returns false if it had already been lost. */
  release(): Promise<boolean>;
  /** Releases the lock at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** A key that lives as long as this process, until `signal` is aborted. */
export interface Registration {
  readonly key: string;
  /**
   * Aborted when the registration ends permanently: it was released, its key was deleted or
   * overwritten (the `reason` of the signal's error is LOCK_LOST), or another process took the key
   * during an outage (LOCK_HELD). An outage alone does not abort it.
   */
  readonly signal: AbortSignal;
  /** False while the key may be missing: after `signal` is aborted, and in an outage. */
  readonly isRegistered: boolean;
  /** Removes the key. If that fails, the key expires. */
  release(): Promise<void>;
  /** Removes the key at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Passed to an elected leader, which leads until `signal` is aborted. `token` is a fencing token.
 */
export type Leadership = Pick<Lock, 'key' | 'token' | 'signal'>;

export interface ElectOptions {
  /** This candidate's name, which `elected` returns while it leads. Default: `HOSTNAME:PID`. */
  readonly candidate?: string | undefined;
  /**
   * The TTL of the leader's lock in ms, and so the longest time without a leader after a leader
   * crashes. Default: 10,000.
   */
  readonly ttlMs?: number | undefined;
  /**
   * Withdraws from the election, and resigns if this process is the leader. Closing the client does
   * the same.
   */
  readonly signal?: AbortSignal | undefined;
}

export const lockTtl: OptionRule = strictRule(`an integer from 1 to ${DELAY_MS_MAX}`, (value) =>
  isInteger(value, 1, DELAY_MS_MAX),
);
const elect: OptionRules<ElectOptions> = { candidate: text, ttlMs: lockTtl, signal };
const lock: OptionRules<LockOptions> = { ttlMs: lockTtl, ...callRules };

type LockTableName = 'lock' | 'tryLock' | 'register' | 'elect' | 'elected' | 'followElected';

export const lockTables: Readonly<Record<LockTableName, OptionTable>> = {
  lock: table('lock', lock, expires),
  tryLock: table('tryLock', lock, expires),
  register: table('register', lock, expires),
  elect: table('elect', elect, "{ candidate: 'worker-1' }"),
  elected: table('elected', callRules, waits),
  followElected: table('followElected', { signal }, '{ signal }'),
};

/** The TTL of a lock: how long it stays held after its holder stops renewing it. */
export function lockTtlOf({
  ttlMs = LOCK_TTL_MS_DEFAULT,
}: {
  readonly ttlMs?: number | undefined;
}): number {
  return ttlMs;
}
