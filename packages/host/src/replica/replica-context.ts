/** What the parts of a replica need of it, and what a replica needs of its node. */
import type {
  Entry,
  InstallSnapshotRequest,
  RaftCore,
  ReplicaId,
  SnapshotMeta,
  SoftState,
} from '@cashe/raft';
import type { AppliedEntry, NodeRecord, StateMachine } from '@cashe/store';
import type { AccessPorts } from '../access/access-guard.js';
import type { GroupCommit } from '../loop/group-commit.js';
import type { HostConfig } from '../loop/host-config.js';
import type { Clock, Logger, PeerMessage, Transport } from '../ports.js';
import type { SnapshotMarker } from '../storage-ports.js';
import type { HostObserver } from '../telemetry/observer.js';
import type { HostTracer } from '../telemetry/tracer.js';
import type { ChangeFeed } from '../watch/change-feed.js';
import type { ClusterClock } from './cluster-clock.js';

/** A replica as its parts see it. */
export interface ReplicaView {
  readonly group: number;
  readonly replicaId: ReplicaId;
  readonly raft: RaftCore;
  readonly store: StateMachine;
  readonly clusterClock: ClusterClock;
  readonly leads: boolean;
  /** It leads, and has applied all that was committed before it did: what it knows counts (R42). */
  readonly isSettled: boolean;
  readonly leaderId: ReplicaId;
  readonly term: number;
  /** Group commit made every Ready up to `number` durable. */
  durable(number: number): void;
}

/** Hears of every entry a replica applies; no result for one that carries nothing for it. */
export type ApplyObserver = (
  group: number,
  entry: Entry,
  result: AppliedEntry | undefined,
  store: StateMachine,
) => void;

export interface ReplicaContext {
  readonly config: HostConfig;
  readonly clock: Clock;
  readonly log: Logger;
  readonly transport: Pick<Transport, 'sendSnapshot' | 'forward'>;
  readonly commit: GroupCommit;
  readonly access: AccessPorts;
  readonly members: () => readonly NodeRecord[];
  /** What the group holds is about to go elsewhere: it is not worth copying now (R41). */
  putsOffNewReplicas(group: number): boolean;
  /** The watched ranges of this node's replica of another group. */
  watchedIn(group: number): readonly ChangeFeed[];
  /** Something changed that the next turn must look at. */
  wake(): void;
  /** To another replica of the group, at the end of the turn. */
  send(group: number, message: PeerMessage): void;
  /** The replica's state cannot be trusted (R49). */
  fail(group: number, error: Error): void;
  /** The log failed: the node must stop. */
  fatal(error: Error): void;
  /** The known leader or this replica's role changed. */
  onLeadership(replica: ReplicaView, state: SoftState): void;
  /** Nodes, settings or the configuration changed. */
  onMembership(replica: ReplicaView): void;
  readonly onApplied: ApplyObserver | undefined;
  readonly observer?: HostObserver | undefined;
  readonly tracer?: HostTracer | undefined;
}

/** The replica's snapshots: taking, sending, receiving. */
export interface ReplicaSnapshots {
  /** Index of the newest durable snapshot; 0: none. */
  readonly index: number;
  tick(): void;
  /** The core wants `to` to get a snapshot at or above the one the message names. */
  send(message: InstallSnapshotRequest): void;
  /** The core accepted an installed snapshot: where its bytes are, for the log. */
  installed(meta: SnapshotMeta): SnapshotMarker;
  /** The state machine of the snapshot that was installed last; once. */
  takeInstalled(): StateMachine;
}
