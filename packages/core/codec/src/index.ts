export {
  AccessChecks,
  type AccessPermission,
  ANY_NODE,
  type Authorizer,
  allows,
  isOpenPolicy,
  mayActAsNode,
  missingPermission,
  openPolicy,
  type Permissions,
  permissionsOf,
} from './access/access.js';
export type {
  AccessBinding,
  AccessGrant,
  AccessPolicy,
  AccessRole,
  AccessToken,
  AccessVerb,
} from './access/access-policy.js';
export { policyMessage, policyOf } from './access/access-policy.js';
export {
  ACCESS_BINDINGS_MAX,
  ACCESS_GRANTS_MAX,
  ACCESS_POLICY_BYTES_MAX,
  ACCESS_ROLES_MAX,
  ACCESS_TOKENS_MAX,
  accessPolicyBytes,
  validateAccessPolicy,
} from './access/access-rules.js';
export {
  certificateNames,
  identifyingNames,
  matchCertificateName,
  NAME_PLACEHOLDER,
  type NamedCertificate,
} from './access/certificate-names.js';
export { hasPolicyEdit, isSamePolicy, policyItems } from './access/policy-items.js';
export {
  ACCESS_KEY,
  type Declaration,
  type DeclaredEdit,
  type Declares,
  declarableSettings,
  EDITS_KEPT,
  type EditPosition,
  intendedSettings,
  type NodeConfiguration,
  noDeclaration,
  POLICY_LISTS,
  type PolicyList,
} from './cluster/declaration.js';
export {
  ChangingGroups,
  GroupChange,
  isTransitSlot,
  type RecordedChange,
} from './cluster/group-change.js';
export {
  commonPatterns,
  databasesOf,
  familyOf,
  type UsedKey,
} from './cluster/key-families.js';
export { KeyGroups, noKeyGroups, type SlotHash } from './cluster/key-groups.js';
export {
  decodeKeyMoves,
  encodeKeyMoves,
  epochsAgree,
  type KeyMove,
  type KeyMoves,
} from './cluster/key-moves.js';
export {
  addGroupsCommand,
  groupText,
  type KeyPattern,
  NO_KEY_GROUPS,
} from './cluster/key-patterns.js';
export {
  decodeKeyUse,
  encodeKeyUse,
  joinKeyGroups,
  joinKeyUse,
  type KeyUse,
  noKeyUse,
} from './cluster/key-use.js';
export {
  formatKeyspaceEvents,
  keyspaceEventBit,
  parseKeyspaceEvents,
} from './cluster/keyspace-events.js';
export {
  type ChoiceRule,
  type NumberRule,
  type SettingRule,
  type SettingRules,
  settingRules,
  type TextRule,
} from './cluster/setting-rules.js';
export {
  bootstrapSettings,
  type ChangeableSetting,
  changeableSettings,
  changedSettings,
  changesFrom,
  changesMessage,
  changesWithin,
  commandLimitMs,
  formatOfSettings,
  initialSettings,
  internalSettings,
  requestedSettingsError,
  resolveAlias,
  type SettingName,
  type Settings,
  type SettingsChanges,
  type SettingValue,
  settingNames,
  settingOnWire,
  settingsFrom,
  settingsInUse,
  settingTextError,
  settingValue,
  validateSettings,
} from './cluster/settings.js';
export {
  budgetBytesMin,
  decodeShardBudgets,
  emptyPlan,
  encodeShardBudgets,
  isEmptyPlan,
} from './cluster/shard-budgets.js';
export {
  EXTENDED_KEY_MARK,
  groupOfKey,
  groupOfSlot,
  hashOfBinary,
  hashTag,
  IDEMPOTENCY_DATABASE,
  IDEMPOTENCY_PREFIX_BYTES,
  isIdempotencyRecordAt,
  keyGroupCount,
  murmur3,
  SLOT_COUNT,
  slotOfBinary,
  slotOfKey,
  slotOfKeyAt,
} from './cluster/slot.js';
export { initialSlots, packSlots, type SlotMap, unpackSlots } from './cluster/slot-map.js';
export { allowsAutoSplit, describeSplitHolds, SplitHold } from './cluster/split-holds.js';
export { progressText, type StepProgress } from './cluster/step-progress.js';
export { Code, type CodeName, Consistency, codeName, codeOf, Outcome } from './code.js';
export {
  BinaryParts,
  type Bytes,
  binaryOf,
  binaryOfText,
  bytesOfBinary,
  detached,
  equalBytes,
  textOfBinary,
  writeBinary,
} from './commands/binary.js';
export {
  bytesField,
  fieldBytes,
  fieldHead,
  uintField,
  writeHead,
} from './commands/binary-fields.js';
export { batchBytes, blankFor, fillBlanks, omittedBytesOf } from './commands/blank-requests.js';
export { COMPACT_MARK, COMPACT_NAME_BYTES_MAX, hasCompactMark } from './commands/compact-mark.js';
export {
  type Delivery,
  deliveryOfToken,
  deliveryToken,
  watchedKeyOf,
} from './commands/delivery-token.js';
export {
  type EffectList,
  effectListBytes,
  encodeEffectList,
  NewEffect,
} from './commands/effect-writer.js';
export {
  DecodedEffect,
  decodeEffects,
  EffectKind,
  encodeTags,
  IMPLIED_LOCK,
  isQuietEffect,
  isShardWide,
  KEEPS_LOCKS,
  librariesOfEffect,
  tagsOfEffect,
} from './commands/effects.js';
export {
  BY_EXPIRY,
  clockOffsetOf,
  decodeExpiry,
  EXPIRING_FIELD,
  EXPIRY_BYTES,
  encodeExpiry,
  FIELD_EXPIRY_MS_MAX,
  firstUnexpired,
  HASH_CLOCK,
  indexedField,
} from './commands/field-ttls.js';
export {
  type Digest,
  expandReplies,
  HELD_BYTES_MIN,
  HELD_DIGESTS_BYTES_MAX,
  type HeldReplies,
  PIECE_DIGEST_BYTES,
  piecesOf,
  ReplyShortener,
} from './commands/held-replies.js';
export {
  type CollectionType,
  type KeyPage,
  type KeyView,
  type OrderedMap,
  type ReadonlyOrderedMap,
  type StoredValue,
  type StringParts,
  type ValueType,
  valueTypes,
} from './commands/key-view.js';
export {
  binaryOfReply,
  type EncodedReply,
  encodeLargeReply,
  isSmallReply,
  type LentReply,
  type LentValue,
  lentValue,
  type ReplyMemory,
} from './commands/large-reply.js';
export {
  decodeLibraries,
  encodeLibraries,
  type Library,
  type LibraryFunction,
  LibraryTable,
  NO_LIBRARIES,
} from './commands/libraries.js';
export { REDIS_SLOT_COUNT, REDIS_SLOT_SHIFT, redisSlotOf } from './commands/redis-slot.js';
export {
  decodeReply,
  encodeReply,
  errorReply,
  errorTextOf,
  isArrayReply,
  isEncodedNull,
  listOf,
  mapReply,
  NULL_ARRAY,
  OK_REPLY,
  type Protocol,
  parseReply,
  REPLY_DEPTH_MAX,
  type Reply,
  setReply,
  statusReply,
  type TypedReply,
} from './commands/reply.js';
export type { ReplyType, ReplyVariants } from './commands/reply-type.js';
export {
  type CommandArgs,
  type CommandRequest,
  type CommandResult,
  type CommandUnit,
  commandRequestBytes,
  decodeCommandRequest,
  decodeCommandResult,
  encodeCommandRequest,
  encodeCommandResult,
  encodeQueryResult,
  type QueryResult,
  unitOf,
} from './commands/request.js';
export { type ShardReply, type SlotRun, scanShards } from './commands/shard-scan.js';
export {
  DATABASE_COUNT,
  databaseOfStored,
  isIdempotencyRecord,
  isStoredKey,
  keyOfStored,
  RoutingKeys,
  storedKeyOf,
} from './commands/stored-key.js';
export {
  ALL_SLOTS,
  nextCovered,
  SCOPE_BYTES,
  scopeOf,
  slotsInScope,
} from './commands/unit-scope.js';
export {
  asWoken,
  type CommandWait,
  decodeCommandWait,
  encodeCommandWait,
  isCommandWait,
  WAIT_KEYS_MAX,
  WOKEN_COMMAND,
} from './commands/wait.js';
export { waitBatch, waitIn } from './commands/wait-batch.js';
export { KEEP_CANCELLED, KEEP_DELETED, TIDY_COMMAND } from './commands/worker-commands.js';
export type { Crossing, ScriptWrites } from './compat/result-marks.js';
export { CodecError, unlessMalformed } from './errors.js';
export {
  ADDRESS_BYTES_MAX,
  ARGUMENT_HEAP_BYTES,
  argumentsMaxFor,
  BATCH_BYTES_TARGET,
  BATCH_OPS_MAX,
  CHANNEL_BYTES_MAX,
  CLIENT_NAME_BYTES_MAX,
  type DerivedLimits,
  deriveLimits,
  EDITABLE_BYTES_MIN,
  ENTRY_BYTES_FLOOR,
  ENTRY_OPS_MAX,
  INTEGER_MAX,
  KEY_BYTES_MAX,
  LARGE_VALUE_BYTES_MIN,
  LEASE_MS,
  LEASE_TAGS_MAX,
  LEASE_WAIT_MS,
  MESSAGE_BYTES_LIMIT,
  NODE_ID_BYTES_MAX,
  PAYLOAD_BYTES_DEFAULT,
  PAYLOAD_BYTES_LIMIT,
  PAYLOAD_COPIES,
  PAYLOAD_SLACK_BYTES,
  PREVIOUS_OPS_MAX,
  PRINCIPAL_BYTES_MAX,
  RECENCY_HINTS_MAX,
  SCANS_PER_BATCH_MAX,
  SHORT_KEY_BYTES_MAX,
  STALLING_BYTES_MIN,
  shardBytesMin,
  TAG_BYTES,
  TAG_LINK_BYTES,
  TAG_OVERHEAD_BYTES,
  TRANSACTION_CONDITIONS_MAX,
  TRANSACTION_OPS_MAX,
  TRANSACTION_VALUE_BYTES_MAX,
  transferMs,
  VALUE_BYTES_MAX_DEFAULT,
  VALUE_BYTES_MAX_LIMIT,
  VALUE_BYTES_MAX_MIN,
  WHOLE_VALUE_BYTES_MAX,
  wholeEntryLimitsMax,
  windowBytesFor,
} from './limits.js';
export { BASE_FORMAT, FeatureFormat } from './log/feature-formats.js';
export {
  FORMAT_VERSION,
  formatOfGroups,
  formatVersionOf,
} from './log/format.js';
export {
  decodeMovedKeys,
  type MovedKey,
  type MovedKeys,
  MovedKeysWriter,
} from './log/moved-keys.js';
export {
  ARRIVAL_COMMAND,
  COORDINATOR_KEY,
  compareSpans,
  isCoordinated,
  type ReadStamp,
  type SpanDecision,
  type SpanId,
  type SpanPrepare,
  type SpanStep,
  STAMP_COMMAND,
  type TagArrival,
} from './log/span.js';
export { type BatchSurveyor, surveyBatch } from './ops/batch-survey.js';
export {
  ALWAYS_STALE_MS,
  type CacheRead,
  cacheGet,
  HIDDEN_TAG,
  isNearSync,
  NEAR_PREFIXES_MAX,
  NEAR_USED_KEYS_MAX,
  type NearChange,
  type NearState,
  type NearSync,
  sourceIn,
  sourceTag,
} from './ops/cache-read.js';
export type {
  ClearPage,
  ClearRange,
} from './ops/clear.js';
export type {
  LeaseRequest,
  LeaseWait,
} from './ops/client-lease.js';
export {
  COUNT_MAX,
  COUNT_MIN,
  type Count,
  countFrom,
  countOfText,
  sumOfCounts,
} from './ops/counter.js';
export { DecodedOp } from './ops/decoded-op.js';
export { isClearedFunction, isFunctionTag } from './ops/function-tags.js';
export {
  decodeCacheRead,
  decodeClearPage,
  decodeClearRange,
  decodeCountPage,
  decodeLeaseRequest,
  decodeScanPage,
  decodeScanRange,
  decodeTransactionResult,
  decodeWatchPart,
  encodeClearPage,
  encodeClearRange,
  encodeCountPage,
  encodeLeaseRequest,
  encodeNearState,
  encodeStep,
} from './ops/gen/values.js';
export {
  hasAssumedStalePeriod,
  hasLoadMark,
  stalePeriodOf,
  withLoadMark,
  withoutHiddenTag,
} from './ops/hidden-tag.js';
export {
  BINDING_ELSEWHERE,
  bindingAnchor,
  decodeIdempotencyToken,
  encodeIdempotencyToken,
  fixedAnchor,
  type IdempotencyRecords,
  type IdempotencyToken,
  IdempotentWrite,
  idempotencyCharge,
  idempotencyErrors,
  idempotencyOwner,
  OP_RESULT_MARK,
  resultBytesMax,
} from './ops/idempotency.js';
export {
  countsAsData,
  overflowPool,
  poolOfRecord,
  poolOfRecordAt,
  RecordPool,
  resultOfRecord,
  withPool,
} from './ops/idempotency-pools.js';
export {
  countOf,
  decodeStep,
  type IncrementInput,
  isWide,
  type Step,
  stepError,
} from './ops/increment.js';
export {
  chargeOfTags,
  exceedsOldTagLimits,
  keyBytesOf,
  type OpRejection,
  tagsError,
  validateKey,
  weightOfTags,
} from './ops/key.js';
export { type KeySpan, keySpanOf, keyText } from './ops/key-span.js';
export { decodeTransaction, kindOfTag } from './ops/op-parser.js';
export {
  asLock,
  formatOf,
  isWrite,
  lockFlag,
  lockQuotaErrors,
  missedRead,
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
  type ProvidedFields,
  provided,
  type ReadKind,
  type ReadResult,
  returningPrevious,
  tagged,
  type WriteKind,
} from './ops/ops.js';
export {
  type DecodedOps,
  type DecodeOpsOptions,
  decodeOps,
  decodeOpsForApply,
  type RejectedOp,
} from './ops/ops-decoder.js';
export { encodedOpBytes, OpsEncoder } from './ops/ops-encoder.js';
export {
  type CountPage,
  encodeScanPage,
  type ScannedKey,
  type ScanPage,
  type ScanRange,
} from './ops/scan.js';
export { compareBytes, mergeScanPages } from './ops/scan-merge.js';
export {
  encodeTransaction,
  encodeTransactionResult,
  formatOfConditions,
  type KeyCondition,
  opWeight,
  type StepResult,
  type Transaction,
  type TransactionResult,
  transactionError,
} from './ops/transaction.js';
export { stepName } from './ops/transaction-reader.js';
export type { ChangeKind, GapReason, WatchPhase } from './ops/value-enums.js';
export {
  type Change,
  type ChangePosition,
  type ChangesQuery,
  changeBytes,
  clusterMarker,
  decodeChangesQuery,
  decodeWatchQuery,
  encodeWatchPart,
  encodeWatchQuery,
  type GroupPosition,
  positionsIn,
  positionsInCluster,
  positionsText,
  resumeToken,
  type WatchedRange,
  type WatchPart,
  type WatchQuery,
} from './ops/watch.js';
export {
  changeOfValue,
  hasAllValues,
  valuesPosition,
  withoutValuesPosition,
} from './ops/watch-values.js';
export { isWildcardTag, wildcardsOf, wildcardTag } from './ops/wildcard-tags.js';
export { CLIENT_FLAGS } from './session/client-flags.js';
export {
  decodeForwardRequest,
  decodeForwardResponse,
  encodeForwardRequest,
  encodeForwardResponse,
  type ForwardedWrite,
  type ForwardRequest,
  type ForwardResponse,
  forwardRequestPieces,
  type Origin,
} from './session/forward.js';
export { writeOpException } from './session/gen/bodies.js';
export { isLeadershipConfirmed } from './session/leadership.js';
export { LoadMeter, RESERVE_SHARE_MAX } from './session/load-meter.js';
export {
  decodeMixedResult,
  encodeMixedResult,
  type KeyEdit,
  mayMix,
  type TagEdit,
} from './session/mixed-batches.js';
export { MixedResultShortener, type OmittedValue } from './session/mixed-results.js';
export { exceptionFields, exceptionOf, withPayload } from './session/op-exception.js';
export { hintBytesMax } from './session/read-keys.js';
export {
  decodeSessionRequest,
  decodeSessionResponse,
  encodeSessionRequest,
  encodeSessionResponse,
  sessionRequestPieces,
  sessionResponsePieces,
} from './session/session-messages.js';
export { formatTraceparent, parseTraceparent, TRACEPARENT_BYTES } from './session/traceparent.js';
export { endpointOf, formatAddress, splitAddress } from './text/address.js';
export { didYouMean, misspelledOption } from './text/nearest.js';
export { quantity } from './text/quantity.js';
export { quoted } from './text/quoted.js';
export { quotedBytes } from './text/quoted-bytes.js';
export { isPrintable, printable, redactAddress, redactSecrets } from './text/safe-text.js';
export { decodeCaPem, decodePem, decodeText, lineAt, TextInputError } from './text/text-input.js';
export { checkYamlDepth, parseJson, yamlError } from './text/text-syntax.js';
export type {
  BatchEnvelope,
  ClientHello,
  CloseSession,
  ControlOp,
  Counted,
  EntryHeader,
  EntryPart,
  EntryPayload,
  GroupLeader,
  Limits,
  LoggedRejection,
  OpException,
  OpenSession,
  OpPayload,
  Previous,
  ReadBatch,
  ReadResponse,
  RoundPremises,
  SeenKey,
  ServerHello,
  SessionCall,
  SessionCallResponse,
  SessionRequest,
  SessionResponse,
  ShardChoice,
  SlotStep,
  StateDigest,
  TargetShard,
  TermReport,
  TermsRequest,
  TermsResponse,
  WriteBatch,
  WriteResponse,
} from './types.js';
export { allocate, ownedBytes, pushed } from './wire/memory.js';
export { joinPieces, type Pieces, piecesBytes } from './wire/pieces.js';
export { createRequestReader } from './wire/request-reader.js';
export { isUtf8, isWellFormed, textAt, utf8Bytes, writeUtf8 } from './wire/utf8.js';
export { createPieceWriter, createReader, createWriter } from './wire/wire.js';
export { seenOnce, UINT32_MAX, type WireReader } from './wire/wire-reader.js';
export type { WireWriter } from './wire/wire-writer.js';
