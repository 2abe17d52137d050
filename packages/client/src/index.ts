export { wildcardTag } from '@cashe/codec/api';
export type {
  ClientStatus,
  ClusterMismatch,
  ClusterTopology,
  LeaderStatus,
  MemberStatus,
  NodeStatus,
  ReplicaRole,
  ReplicaStatus,
  SlotRange,
  StatusEvent,
} from '@cashe/engine';
export {
  CasheError,
  type CasheErrorCode,
  type CasheErrorDetails,
  type CasheOutcome,
} from '@cashe/engine/api';
export { Cashe } from './api/cashe.js';
export { connect } from './api/connect.js';
export type { ConnectOptions } from './api/connect-options.js';
export type { Admin, AdminCallOptions } from './api/gen/admin.js';
// Exported through the entry points, so that a program's declarations can name the messages.
export type { GrpcServices } from './api/gen/grpc.js';
export type { Namespace } from './api/namespace.js';
export type { NamespaceOptions } from './api/options.js';
export type {
  GetForLoadOptions,
  GetForLoadResult,
  SetLoadedOptions,
} from './caching/load-tokens.js';
export type {
  ArgsOf,
  CachedExplanation,
  CachedFunction,
  CachedOptions,
  CachedPayoff,
  CachedStats,
  ChangeLog,
  DataSource,
  DataSourceOptions,
  ResultOf,
  Stamp,
  TrackedLoad,
} from './caching/options/cached-options.js';
export type {
  CachedNearOptions,
  CacheStats,
  GetOrSetManyOptions,
  GetOrSetOptions,
  Load,
  Loaded,
  LoadedMany,
  LoadedTtl,
  LoadOptions,
  Mismatch,
  NearOptions,
} from './caching/options/caching-options.js';
export type { CallOptions, ReadOptions } from './calls/options.js';
// Public signatures mention these helpers, so a program that exports a method needs them for its
// own declarations.
export type { HashOf, IfTyped, Stated, Untyped } from './calls/type-helpers.js';
export type { ValueFormat, ValueOf } from './calls/values.js';
export type {
  CommandArgument,
  Fields,
  Numeric,
  Pairs,
  QueuedCommand,
  Results,
  Text,
} from './commands/typed/arguments.js';
export type {
  CommandOptions,
  CommandReply,
  Commands,
  CommandTransactionOptions,
  Job,
  ScanIteratorOptions,
  Script,
  TransactionCommands,
  TypedScript,
} from './commands/typed/command-types.js';
export type {
  ConsumedEntry,
  ConsumeOptions,
  RetryOptions,
  StreamWorker,
  WorkOptions,
} from './commands/typed/consume-types.js';
export type { CommandReplies } from './commands/typed/gen/methods.js';
export {
  AutoSplit,
  Eviction,
  LogLevel,
  MemberRole,
  PipelineOrder,
  Reads,
  Role,
  SlotHash,
  TtlAfterRestart,
  Verb,
} from './grpc/gen/messages.js';
export {
  bytesCodec,
  jsonCodec,
  messagePackCodec,
  type PackingLibrary,
  textCodec,
} from './keys/codecs/codecs.js';
export type { CachedClass } from './keys/codecs/exact-json.js';
export { richJsonCodec } from './keys/codecs/rich-json.js';
export type {
  StandardIssue,
  StandardResult,
  StandardSchema,
  ValueCodec,
} from './keys/codecs/types.js';
export type {
  ClearOptions,
  Condition,
  CountOptions,
  DeleteEntry,
  DeleteManyOptions,
  DeleteOptions,
  DeleteResult,
  Entry,
  Expiry,
  FormatOption,
  GetOptions,
  IncrementOptions,
  IncrementResult,
  Previous,
  ReturnPrevious,
  ScannedEntry,
  ScanOptions,
  SetEntries,
  SetEntry,
  SetOptions,
  SetResult,
  Tagged,
  TagsOption,
  TouchOptions,
} from './keys/options.js';
export type {
  BranchResult,
  KeyCondition,
  TransactionOptions,
  TransactionRequest,
  TransactionResult,
  TransactionStep,
} from './keys/transaction.js';
export type { ElectOptions, Leadership, Lock, LockOptions, Registration } from './locks/options.js';
export type {
  ChannelNames,
  LiveMap,
  LiveOptions,
  SubscribeOptions,
  SubscribeTarget,
  Subscription,
  SubscriptionEvent,
  WatchEvent,
  Watching,
  WatchOptions,
} from './streams/options.js';
export type { CaList, TlsOptions } from './transport/tls-source.js';
export type { TokenSource } from './transport/token.js';
