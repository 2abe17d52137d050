export { Cashe } from './cashe.js';
export {
  bytesCodec,
  jsonCodec,
  messagePackCodec,
  type PackingLibrary,
  textCodec,
} from './codecs.js';
export { connect } from './connect.js';
export {
  CasheError,
  type CasheErrorCode,
  type CasheErrorDetails,
  type CasheOutcome,
  type ClientStatus,
  type ClusterTopology,
  type LeaderStatus,
  type MemberStatus,
  type NodeStatus,
  type ReplicaRole,
  type ReplicaStatus,
  type SlotRange,
  type StatusEvent,
} from './core/index.js';
export type { TlsOptions } from './grpc/tls-source.js';
export type { TokenSource } from './grpc/token.js';
export type { Namespace } from './namespace.js';
export {
  type NearCache,
  type NearCacheOptions,
  type NearCacheSource,
  nearCache,
} from './near-cache.js';
export type {
  CallOptions,
  ClearOptions,
  Condition,
  ConnectOptions,
  CountOptions,
  DeleteEntry,
  DeleteManyOptions,
  DeleteOptions,
  DeleteResult,
  ElectOptions,
  Entry,
  Expiry,
  GetOptions,
  GetOrSetOptions,
  IncrementOptions,
  IncrementResult,
  Leadership,
  Load,
  Loaded,
  Lock,
  LockOptions,
  NamespaceOptions,
  Previous,
  ReadOptions,
  ScannedEntry,
  ScanOptions,
  SetEntries,
  SetEntry,
  SetOptions,
  SetResult,
  Tagged,
  TouchOptions,
  ValueCodec,
  WatchEvent,
  Watching,
  WatchOptions,
} from './options.js';
export { richJsonCodec } from './rich-json.js';
export type { StandardIssue, StandardResult, StandardSchema } from './standard-schema.js';
export type {
  KeyCondition,
  TransactionOptions,
  TransactionRequest,
  TransactionResult,
  TransactionStep,
} from './transaction.js';
export type { ValueFormat, ValueOf } from './values.js';
