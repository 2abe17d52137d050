// @cashe/client/handlers is internal: it may change in any release. It turns requests into ops, and
// their results into responses. A node and the generated client both use it, so they cannot differ.

export {
  followHolder,
  type HolderState,
  type LockEvent,
  type LockWatch,
} from '../recipes/lock-holder.js';
export { LockWaitQueues } from '../recipes/lock-wait-queue.js';
export * from './command-calls.js';
export type { ExecuteInput } from './execute-messages.js';
export * from './failure.js';
export * from './gen/requests.js';
export * from './kv-calls.js';
export { encodeGetManyResponse, encodeGetResponse } from './kv-results.js';
export * from './lock-calls.js';
export { holderIn, readHolder, requireLockKey } from './lock-claim.js';
export * from './ops.js';
export * from './transactions.js';
export * from './waits.js';
