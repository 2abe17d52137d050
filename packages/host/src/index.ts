/** @cashe/host: what a node decides, turn by turn; disks, sockets and clocks are given to it. */
export {
  type AccessAudit,
  type AccessPorts,
  type AccessRefusal,
  type AuditEvent,
  noAudit,
} from './access-guard.js';
export { type Changes, differences } from './audited-changes.js';
export type { Backup, BackupAnswer } from './backup.js';
export { bootReplica } from './boot.js';
export {
  byNode,
  type Calls,
  type GroupView,
  type HelloView,
  type NodeView,
  type TopologyView,
} from './calls.js';
export { Cluster } from './cluster.js';
export type { ClusterIdentity, ClusterPorts } from './cluster-ports.js';
export type { HostCondition, ReplicaCondition } from './condition.js';
export { type HostConfig, hostConfig } from './host-config.js';
export { hostsOf } from './hosts.js';
export { NodeCalls } from './node-calls.js';
export { notServed, transmissionOf } from './not-served.js';
export type { HostObserver, SnapshotKind } from './observer.js';
export { knowZones } from './older-members.js';
export { type PlacementStep, planPlacement } from './placement-plan.js';
export type { PlacementInput } from './placement-view.js';
export type {
  AdminAnswer,
  AdminCall,
  Asker,
  Clock,
  Digest,
  DigestReport,
  DigestVerdict,
  EntryTrace,
  ForwardedAnswer,
  ForwardedCall,
  ForwardingNode,
  GroupNotice,
  GroupState,
  LeaveSignal,
  Logger,
  MemberPart,
  MemberView,
  MoveProgress,
  PeerIdentity,
  PeerIntroduction,
  PeerMessage,
  ReplicaAddress,
  ReplicaPlace,
  Scheduler,
  SnapshotSink,
  SnapshotSource,
  TimerHandle,
  TracedAppend,
  Transport,
  TransportHandler,
} from './ports.js';
export { DecodedEntries, type ReceivedEntry, takeDecoded } from './received-entries.js';
export type { ApplyObserver } from './replica-context.js';
export { ReplicaMap } from './replica-map.js';
export { restoreSnapshot } from './restore.js';
export { type Room, roomProblem } from './rooms.js';
export { type SharedBound, sharedBounds } from './shared-bounds.js';
export { ANONYMOUS, callerName, originAt, Shares } from './shares.js';
export { verifySnapshot, writeSnapshot } from './snapshot-writing.js';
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
export type { HostTracer, WriteTrace } from './tracer.js';
export { Watch, type WatchSink } from './watch.js';
