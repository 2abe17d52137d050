export {
  AccessChecks,
  type AccessRight,
  allows,
  bindingMatches,
  isOpenPolicy,
  missingRight,
  openPolicy,
  type Rights,
  rightsOf,
} from './access.js';
export type {
  AccessBinding,
  AccessGrant,
  AccessPolicy,
  AccessRole,
  AccessToken,
  AccessVerb,
} from './access-policy.js';
export {
  ACCESS_BINDINGS_MAX,
  ACCESS_GRANTS_MAX,
  ACCESS_POLICY_BYTES_MAX,
  ACCESS_ROLES_MAX,
  ACCESS_TOKENS_MAX,
  accessPolicyBytes,
  validateAccessPolicy,
} from './access-rules.js';
export { decodeAccessPolicy, encodeAccessPolicy } from './access-wire.js';
export { telling, toldCount, writeException } from './answer-bodies.js';
export {
  type ClearPage,
  type ClearRange,
  decodeClearPage,
  decodeClearRange,
  encodeClearPage,
  encodeClearRange,
} from './clear.js';
export { Code, type CodeName, Consistency, Outcome } from './code.js';
export {
  COUNT_MAX,
  COUNT_MIN,
  type Count,
  countFrom,
  countOfText,
  sumOfCounts,
} from './count.js';
export { DecodedOp } from './decoded-op.js';
export {
  decodeEntry,
  encodeEntry,
  entryBytesMax,
  envelopeBytesMax,
  FORMAT_VERSION,
  formatOfGroups,
  formatOfNodes,
  formatVersionOf,
  recencyHintBytesMax,
  SLOTS_FORMAT,
} from './entry.js';
export { CodecError } from './errors.js';
export {
  decodeForwardRequest,
  decodeForwardResponse,
  encodeForwardRequest,
  encodeForwardResponse,
  type ForwardedClose,
  type ForwardedOpen,
  type ForwardedRead,
  type ForwardedWrite,
  type ForwardRequest,
  type ForwardResponse,
  type Origin,
} from './forward.js';
export { keyBytesOf, type Refusal, tagsProblem, validateKey } from './key.js';
export { type KeySpan, keySpanOf, keyText } from './key-span.js';
export {
  ADDRESS_BYTES_MAX,
  assertLimits,
  BATCH_OPS_MAX,
  BULK_OP_BYTES_MIN,
  CLIENT_NAME_BYTES_MAX,
  type DerivedLimits,
  deriveLimits,
  ENTRY_OPS_MAX,
  INTEGER_MAX,
  KEY_BYTES_MAX,
  NODE_ID_BYTES_MAX,
  PREVIOUS_OPS_MAX,
  PRINCIPAL_BYTES_MAX,
  RECENCY_HINTS_MAX,
  SESSION_WINDOW_DEFAULT,
  SESSION_WINDOW_MAX,
  SNAPSHOT_CHUNK_BYTES,
  TAG_BYTES,
  TAG_NAME_BYTES_MAX,
  TAGS_MAX,
  TRANSACTION_CONDITIONS_MAX,
  TRANSACTION_OPS_MAX,
  TRANSACTION_VALUE_BYTES_MAX,
  VALUE_BYTES_MAX_DEFAULT,
  VALUE_BYTES_MAX_LIMIT,
  VALUE_BYTES_MAX_MIN,
} from './limits.js';
export { allocate, ownedBytes } from './memory.js';
export { misspelledOption } from './misspelling.js';
export {
  decodeMovedKeys,
  type KeyPlace,
  type MovedKey,
  type MovedKeys,
  MovedKeysWriter,
} from './moved-keys.js';
export { codeName } from './names.js';
export { didYouMean } from './nearest.js';
export { decodeTransaction } from './op-parser.js';
export {
  asLock,
  CONDITIONS_FORMAT,
  formatOf,
  INCREMENT_FORMAT,
  isWrite,
  LOCKS_FORMAT,
  type LockFlagged,
  lockFlag,
  type Op,
  type OpField,
  type OpKind,
  type OpRule,
  type OpsKind,
  ofClear,
  opFields,
  opFor,
  opKinds,
  opRule,
  opWith,
  PREVIOUS_FORMAT,
  provided,
  type ReadKind,
  returningPrevious,
  type StatedFields,
  TAGS_FORMAT,
  TRANSACTION_FORMAT,
  tagged,
  WIDE_COUNTS_FORMAT,
  type WriteKind,
} from './ops.js';
export {
  type DecodedOps,
  type DecodeOpsOptions,
  decodeOps,
  decodeOpsForApply,
  type RefusedOp,
} from './ops-decoder.js';
export { encodedOpBytes, OpsEncoder } from './ops-encoder.js';
export { quoted } from './quoted.js';
export { isPrintable, printable, redactAddress, redactSecrets } from './safe-text.js';
export {
  type CountPage,
  decodeCountPage,
  decodeScanPage,
  decodeScanRange,
  encodeCountPage,
  encodeScanPage,
  type ScannedKey,
  type ScanPage,
  type ScanRange,
  type StatedRange,
} from './scan.js';
export { compareBytes, mergeScanPages } from './scan-merge.js';
export {
  decodeSessionRequest,
  decodeSessionResponse,
  encodeSessionRequest,
  encodeSessionResponse,
} from './session-messages.js';
export {
  askedProblem,
  type ChangeableSetting,
  type ChoiceRule,
  changeableSettings,
  changedSettings,
  changesWithin,
  formatOfSettings,
  initialSettings,
  type NumberRule,
  type SettingName,
  type SettingRule,
  type SettingRules,
  type Settings,
  type SettingsChanges,
  type SettingValue,
  settingNames,
  settingNumber,
  settingRules,
  settingsFrom,
  settingsInUse,
  settingValue,
  validateSettings,
} from './settings.js';
export {
  groupOfKey,
  groupOfSlot,
  hashTag,
  keyGroupCount,
  murmur3,
  SLOT_COUNT,
  slotOfKey,
  slotOfKeyAt,
} from './slot.js';
export { foundedSlots, packSlots, type SlotMap, unpackSlots } from './slot-map.js';
export {
  AUTO_SPLIT_FORMAT,
  allowsAutoSplit,
  describeSplitHolds,
  SplitHold,
} from './split-holds.js';
export {
  countOf,
  decodeStep,
  encodeStep,
  isWide,
  readStep,
  type StatedStep,
  type Step,
  stepProblem,
} from './step.js';
export { decodePem, decodeText, lineAt, TextInputError } from './text-input.js';
export { checkJson, checkYamlDepth, yamlProblem } from './text-syntax.js';
export {
  formatTraceparent,
  parseTraceparent,
  TRACEPARENT_BYTES,
  type TraceContext,
} from './traceparent.js';
export {
  decodeTransactionResult,
  encodeTransaction,
  encodeTransactionResult,
  type KeyCondition,
  opWeight,
  type StepResult,
  type Transaction,
  type TransactionResult,
  transactionProblem,
} from './transaction.js';
export { stepName } from './transaction-reader.js';
export type {
  BatchEnvelope,
  ClientHello,
  CloseSession,
  Counted,
  EntryCommand,
  EntryHeader,
  EntryPayload,
  GroupLeader,
  Limits,
  OpException,
  OpenSession,
  Previous,
  ReadAnswer,
  ReadBatch,
  ReadResult,
  ServerHello,
  SessionAnswer,
  SessionRequest,
  SessionResponse,
  SlotStep,
  StateDigest,
  Told,
  Verdict,
  WriteAnswer,
  WriteBatch,
} from './types.js';
export { isUtf8, utf8Bytes, writeUtf8 } from './utf8.js';
export {
  type Change,
  type ChangeKind,
  type ChangePosition,
  type ChangesQuery,
  changeBytes,
  decodeChangesQuery,
  decodeWatchPart,
  decodeWatchQuery,
  encodeWatchPart,
  encodeWatchQuery,
  type GapReason,
  type GroupPosition,
  positionsIn,
  positionsText,
  type WatchedRange,
  type WatchPart,
  type WatchQuery,
} from './watch.js';
export { createReader, createWriter } from './wire.js';
export { seenOnce, UINT32_MAX, type WireReader } from './wire-reader.js';
export type { WireWriter } from './wire-writer.js';
