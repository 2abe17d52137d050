// @cashe/codec/api is internal. It has what the SDK needs before it connects, so that importing the
// SDK loads only half of this package.
export { hashTag } from './cluster/slot.js';
export {
  BATCH_BYTES_TARGET,
  CLIENT_NAME_BYTES_MAX,
  LEASE_MS,
  TAGS_MAX,
  transferMs,
} from './limits.js';
export {
  ALWAYS_STALE_MS,
  type CacheRead,
  cacheGet,
  groupOfToken,
  HIDDEN_TAG,
  loadedSet,
  NEAR_PREFIXES_MAX,
  NEAR_USED_KEYS_MAX,
  type NearChange,
  type NearState,
  type NearSync,
  nearRead,
  nearSync,
  sourceIn,
  sourceTag,
} from './ops/cache-read.js';
export type { ClearPage } from './ops/clear.js';
export { COUNT_MAX, COUNT_MIN, type Count } from './ops/counter.js';
export { allTagOf, isClearedFunction, isFunctionTag } from './ops/function-tags.js';
export {
  decodeClearPage,
  decodeCountPage,
  decodeNearState,
  decodeScanPage,
  decodeTransactionResult,
} from './ops/gen/values.js';
export {
  withAssumedStalePeriod,
  withLoadMark,
  withoutHiddenTag,
  withStalePeriod,
} from './ops/hidden-tag.js';
export { type IncrementInput, stepError } from './ops/increment.js';
export { exceedsOldTagLimits, tagsError } from './ops/key.js';
export {
  asLock,
  type LockFlagged,
  lockFlag,
  lockQuotaErrors,
  missedRead,
  type Op,
  opFor,
  opRule,
  provided,
  type ReadResult,
  returningPrevious,
  tagged,
} from './ops/ops.js';
export type { RangeInput } from './ops/scan.js';
export {
  encodeTransaction,
  type KeyCondition,
  type StepResult,
  transactionError,
} from './ops/transaction.js';
export {
  type Change,
  type GroupPosition,
  positionsIn,
  resumeToken,
  type WatchPart,
  type WatchQuery,
} from './ops/watch.js';
export { coarsenTags, isWildcardTag, wildcardsOf, wildcardTag } from './ops/wildcard-tags.js';
export { type Endpoint, endpointOf } from './text/address.js';
export { misspelledOption } from './text/nearest.js';
export { quoted } from './text/quoted.js';
export { printable, redactAddress, redactSecrets } from './text/safe-text.js';
export type { OpPayload } from './types.js';
export { ownedBytes } from './wire/memory.js';
