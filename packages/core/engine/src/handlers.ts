// Turns requests into ops, and their results into responses. A node and the generated client both
// use these handlers, so they cannot differ.

export { type LimitReason, OpLimitError } from './error.js';
export type { ExecuteInput } from './handlers/execute-messages.js';
export {
  CallError,
  type CallFailure,
  type FailureCode,
  failureOf,
  failureOfOp,
  hostFailure,
  invalidArgument,
  reasonOf,
  rejectedCall,
} from './handlers/failure.js';
export {
  decodeAcquireRequest,
  decodeGetHolderRequest,
  decodeRenewRequest,
} from './handlers/gen/requests.js';
export { isStale, type KvCall, kvCalls } from './handlers/kv-calls.js';
export { encodeGetManyResponse, encodeGetResponse } from './handlers/kv-results.js';
export {
  acquireLock,
  type Contend,
  type Grant,
  getHolder,
  holderResponse,
  type LockCall,
  registerKey,
  releaseLock,
  renewLock,
} from './handlers/lock-calls.js';
export {
  claimOf,
  holderIn,
  type LockClaim,
  type RunOp,
  readHolder,
  requireLockKey,
} from './handlers/lock-claim.js';
export {
  clearOf,
  countedOf,
  incrementOf,
  loadingGetOf,
  opOf,
  orderedRunsOf,
  RESULT_BYTES,
  readOf,
  resultsOf,
  type SettledOp,
  writtenOf,
} from './handlers/ops.js';
export { subscribeRequestError, watchRequestError } from './handlers/stream-requests.js';
export { invalidationOp, transactionResultOf } from './handlers/transactions.js';
export { type CommandCall, commandCalls, unitFrom } from './handlers/typed/command-calls.js';
export { dataCalls } from './handlers/typed/gen/calls.js';
export { PAGE_BYTES_DEFAULT } from './handlers/typed/pages.js';
export { WAIT_MS_MAX, waitMsWithin } from './handlers/waits.js';
