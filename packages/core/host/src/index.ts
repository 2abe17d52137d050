/**
 * @cashe/host: a node's main loop and all its decisions. Disks, sockets and clocks are injected.
 */
export {
  type AccessAudit,
  type AccessPorts,
  type AuditEvent,
  grantedText,
  noAudit,
} from './access/access-guard.js';
export { type Changes, differences } from './access/audited-changes.js';
export { ANONYMOUS, callerName, chargeOf, originAt, Quotas } from './access/quotas.js';
export { type SharedLimit, sharedLimits } from './access/shared-limits.js';
export type { ChangedKey, FeedPage, FeedPosition } from './caching/key-feed.js';
export { targetVoters } from './context/redundancy.js';
export type { ApplyObserver } from './context/replica-context.js';
export { omittedText } from './control/configuration-advice.js';
export {
  type ClusterConfiguration,
  mismatchError,
  planConfiguration,
  settingNotices,
} from './control/configuration-plan.js';
export { hashesOf } from './control/edit-history.js';
export { memoryBudgetError, type Room } from './control/memory-budget.js';
export { rejection } from './control/rejection.js';
export { type HostConfig, hostConfig } from './host-config.js';
export { Cluster } from './node/cluster.js';
export type { ClusterIdentity, ClusterPorts } from './node/cluster-ports.js';
export type { HostCondition, ReplicaCondition } from './node/condition.js';
export { ReplicaMap } from './node/replica-map.js';
export { PAUSE_MS_MAX } from './pauses/paused-peers.js';
export type { Pause } from './pauses/pauses.js';
export { type PlacementStep, planPlacement } from './placement/placement-plan.js';
export type { PlacementInput } from './placement/placement-view.js';
export { hostsOf } from './placement/replica-hosts.js';
export type {
  AdminCall,
  AdminResponse,
  CancelSignal,
  Clock,
  ConfigurationRequest,
  DigestDecision,
  DigestReport,
  EntryTrace,
  ForwardedCall,
  ForwardedResponse,
  ForwardingNode,
  GroupNotice,
  GroupState,
  Logger,
  MemberPart,
  MemberView,
  PauseMessage,
  PeerIdentity,
  PeerIntroduction,
  PeerMessage,
  ReplicaAddress,
  ReplicaPlace,
  Requester,
  Scheduler,
  SnapshotSink,
  SnapshotSource,
  TimerHandle,
  TracedAppend,
  Transport,
  TransportHandler,
} from './ports.js';
export type { ReadIndexRequest, ReadIndexResponse } from './read-index-messages.js';
export { rejectedRead } from './reads/reads.js';
export { bootReplica, readEntries } from './replica/boot.js';
export type { Backup, BackupResult } from './requests/backup.js';
export {
  type AdminCalls,
  byNode,
  type Calls,
  type DataCalls,
  type GroupView,
  type HealthView,
  type HelloView,
  type NodeView,
  type StatusCalls,
  type TopologyView,
} from './requests/calls.js';
export { notServed, rejectedRequest, transmissionOf } from './requests/forward-rejections.js';
export { readLocally } from './requests/local-reads.js';
export { NodeCalls } from './requests/node-calls.js';
export { restoreSnapshot } from './snapshot/restore.js';
export { verifySnapshot, writeSnapshot } from './snapshot/write.js';
export type {
  DataDirectory,
  DirectoryRecord,
  EntriesDone,
  GroupLog,
  GroupRecords,
  Pinning,
  SnapshotMarker,
  SnapshotReader,
  SnapshotStore,
  SnapshotWriter,
  StorageDone,
  Wal,
  WalError,
  WalErrorKind,
  WalState,
  WalStatus,
} from './storage-ports.js';
export { CHUNKS_PER_WRITE_MAX, emptyRecords } from './storage-ports.js';
export type { ActivityObserver } from './telemetry/activity.js';
export type { HostObserver, ReadConfirmation, SnapshotKind } from './telemetry/observer.js';
export { ProgressMeter } from './telemetry/progress.js';
export type { HostTracer, WriteTrace } from './telemetry/tracer.js';
export { SlotHistory } from './watch/slot-history.js';
export { createWatch, type ValuesWatchPorts } from './watch/values-watch.js';
export { DecodedEntries, type ReceivedEntry, takeDecoded } from './writes/received-entries.js';
