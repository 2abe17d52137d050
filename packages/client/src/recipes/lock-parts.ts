// @cashe/client/locks is internal, for the node's lock service: it may change in any release.

export { LOCK_TTL_MS_DEFAULT, VALIDITY_FRACTION } from './lock.js';
export {
  CANDIDATE_BYTES_MAX,
  candidateOf,
  followHolder,
  HOLDER_ID_CHARACTERS,
  type HolderState,
  holderValue,
  type LockEvent,
  type LockWatch,
} from './lock-holder.js';
export { LockWaitQueues } from './lock-wait-queue.js';
