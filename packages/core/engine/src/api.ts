// What the SDK needs before it connects. Every import of @cashe/client loads all of these files.

export { transactionOp } from './calls/transaction-op.js';
export {
  CasheError,
  type CasheErrorCode,
  type CasheErrorDetails,
  type CasheOutcome,
  type Failure,
  isRejected,
  messageOf,
  shareInstances,
  withoutKey,
} from './error.js';
export {
  appliedRevision,
  type Claim,
  claimOp,
  extendLock,
  LOCK_TTL_MS_DEFAULT,
  type LockOps,
  lockClaim,
  REGISTRATION_BYTES_MAX,
  registrationClaim,
  tryLock,
  unlock,
  VALIDITY_FRACTION,
} from './locks/lock-algorithm.js';
export {
  CANDIDATE_BYTES_MAX,
  candidateOf,
  followHolder,
  type HolderState,
  holderValue,
  type LockEvent,
  type LockWatch,
} from './locks/lock-holder.js';
export { LockWaiter, LockWaitQueues } from './locks/lock-wait-queue.js';
export {
  checkedOptions,
  DELAY_MS_MAX,
  invalid,
  numberRule,
  type OptionRule,
  type OptionRules,
  type OptionTable,
  oneOf,
  rule,
  strictRule,
  timeoutRule,
} from './option-check.js';
export { breakAfterMsOf, type CoreOptions, coreDefaults } from './options.js';
export { isFakeTimer, nextTurn, realTimers } from './platform/real-timers.js';
export { RetryDelays, sleep, type Time, watchSignal } from './platform/time.js';
