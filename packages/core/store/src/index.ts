export { slotsPerNode } from './cluster/group-budget.js';
export {
  agreeOnKeyGroups,
  beginHistory,
  type ClusterStart,
  HISTORY_STEP,
} from './cluster/new-history.js';
export { rangeMoves } from './cluster/range-moves.js';
export { slotHashError } from './cluster/regrouping.js';
export {
  hasOneShard,
  isKeyMove,
  isResharded,
  isReturning,
  mergeTarget,
  namedShard,
  retiredGroups,
  shardsOf,
  splitRanges,
} from './cluster/shards.js';
export { decodeElements } from './collections/layouts.js';
export { decodeCommitted, decodeForApply, decodeRound, effectCountOf } from './decoded-entry.js';
export { Hash64 } from './digest/hash.js';
export type { KeyEvent, KeyListener } from './engine/key-listener.js';
export { PageMemory } from './engine/page-memory.js';
export { StateMachineError } from './error.js';
export { checkInvariants, type StorePast } from './invariants.js';
export {
  BANNED_MAX,
  EVICTIONS_PER_ENTRY_MAX,
  EXPIRE_PER_ENTRY_MAX,
  GROUPS_MAX,
  LOCKS_MAX,
  NODES_MAX,
  RESTORE_PER_STEP_MAX,
  SESSIONS_EVICTED_PER_STEP_MAX,
  TTL_RESTARTS_PER_ENTRY_MAX,
} from './limits.js';
export { encodeAccessPolicy } from './log/access-policy.js';
export {
  decodeEntry,
  encodeEntry,
  entryBytesMax,
  envelopeBytesMax,
  layOutEntry,
  recencyHintBytesMax,
  seenKeyBytesMax,
} from './log/entry.js';
export { partsOf } from './log/parts.js';
export {
  encodeOutcomes,
  type OpOutcome,
  OUTCOME_OVERHEAD_BYTES,
  outcomesBytes,
} from './log/round.js';
export { admitBatches } from './premises.js';
export type { RecencyHints } from './recency-hints.js';
export { LEGACY_ENTRY_BYTES, recordBytes, TTL_BYTES } from './record-bytes.js';
export { ScratchKeys } from './scratch-keys.js';
export { smallPreviousBytesMax } from './sessions/large-previous.js';
export { mostWithPrevious } from './sessions/response-bytes.js';
export { withAdvice } from './sessions/results.js';
export type {
  GroupsState,
  KeyReorder,
  KeyWalk,
  RangeMove,
  SlotPart,
  SlotState,
  Split,
  Usage,
} from './slots/types.js';
export { SnapshotCheck } from './snapshot/check.js';
export { createRestorer } from './snapshot/restorer.js';
export {
  SavedEntries,
  type SavedEntry,
  type SavedPart,
  type SavedState,
} from './snapshot/saved-entries.js';
export { createStore } from './store.js';
export type {
  AppliedEntry,
  BatchResponse,
  ChangeObserver,
  DatabaseCounts,
  DecodedEntry,
  KeyRange,
  NodeRecord,
  OpTrials,
  PlacedReplica,
  RecordingView,
  Restorer,
  RoundAdmission,
  SessionWatcher,
  StateMachine,
  StoreGenesis,
  StoreStats,
} from './types.js';
