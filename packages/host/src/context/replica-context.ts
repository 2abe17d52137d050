/** The interfaces between a replica and its components, and between a replica and its node. */

import type { Bytes, Reply, UsedKey } from '@cashe/codec';
import type { KeyObserver } from '@cashe/commands';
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
import type { CommandPorts } from '../command-ports.js';
import type { HostConfig } from '../host-config.js';
import type { LongRuns } from '../pauses/long-runs.js';
import type { Pauses } from '../pauses/pauses.js';
import type { Clock, Logger, PeerMessage, Transport } from '../ports.js';
import type { SnapshotMarker } from '../storage-ports.js';
import type { ActivityObserver } from '../telemetry/activity.js';
import type { HostObserver } from '../telemetry/observer.js';
import type { HostTracer } from '../telemetry/tracer.js';
import type { ChangeFeed } from './change-feed.js';
import type { ClusterClock } from './cluster-clock.js';
import type { GroupCommit } from './group-commit.js';

/** The view of a replica that its components get. */
export interface ReplicaView {
  readonly group: number;
  readonly replicaId: ReplicaId;
  readonly raft: RaftCore;
  readonly store: StateMachine;
  readonly clusterClock: ClusterClock;
  readonly leads: boolean;
  /**
   * Whether the replica leads and has applied all entries of earlier terms, so that its state is
   * current.
   */
  readonly isSettled: boolean;
  readonly leaderId: ReplicaId;
  readonly term: number;
  /** How stale the replica's state may be. Undefined until it has caught up with a leader. */
  ageMs(): number | undefined;
  /** Called when every Raft Ready up to `number` is durable in the WAL. */
  durable(number: number): void;
}

/** Called for every applied entry. `result` is undefined for no-op and configuration entries. */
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
  readonly transport: Pick<Transport, 'sendSnapshot' | 'forward' | 'isConnected'>;
  readonly commit: GroupCommit;
  readonly pauses: Pick<Pauses, 'run' | 'deadlineClockMs' | 'unpausedClockMs' | 'holdDeadlines'>;
  readonly longRuns: LongRuns;
  readonly access: AccessPorts;
  readonly commands: CommandPorts;
  readonly random: () => number;
  /** Reports reasons to block automatic splits, as a bit set. */
  holdSplits(holds: number): void;
  /** Sends a call of two-phase commit. `done` gets undefined if it fails, possibly at once. */
  callLeader(
    group: number,
    call: Reply,
    timeoutMs: number,
    done: (response: Reply | undefined) => void,
  ): void;
  readonly keyObserver?: (() => KeyUseObserver | undefined) | undefined;
  readonly members: () => readonly NodeRecord[];
  /**
   * Whether to delay snapshots for new replicas, because a split is about to move the group's keys.
   */
  delaysNewReplicas(group: number): boolean;
  /** The key ranges being watched on this node's replica of `group`, with their recent changes. */
  watchedIn(group: number): readonly ChangeFeed[];
  /** Schedules an iteration of the host's main loop. */
  wake(): void;
  /**
   * Queues a message for another replica of the group. The main loop sends it with its next batch.
   */
  send(group: number, message: PeerMessage): void;
  /** Stops the group's replica, because its state cannot be trusted. */
  fail(group: number, error: Error): void;
  /** Stops the node, because the WAL has failed. */
  fatal(error: Error): void;
  /** Called when the known leader or this replica's role has changed. */
  onLeadership(replica: ReplicaView, state: SoftState): void;
  /** Called when the node records, the settings or the Raft configuration have changed. */
  onMembership(replica: ReplicaView): void;
  readonly onApplied: ApplyObserver | undefined;
  readonly observer?: HostObserver | undefined;
  readonly tracer?: HostTracer | undefined;
  readonly activity?: ActivityObserver | undefined;
}

/** The replica's snapshots: taking, sending, receiving. */
export interface ReplicaSnapshots {
  /** The index of the newest durable snapshot, or 0 if there is none. */
  readonly index: number;
  tick(): void;
  /** Sends `message.to` a snapshot at or above the index that the message names. */
  send(message: InstallSnapshotRequest): void;
  /** Called when the core accepts a received snapshot. Returns the marker to write to the WAL. */
  installed(meta: SnapshotMeta): SnapshotMarker;
  /**
   * Returns the state machine of the last installed snapshot. May be called only once per snapshot.
   */
  takeInstalled(): StateMachine;
}

export interface KeyUseObserver extends KeyObserver {
  readonly hasLearnedGroups: boolean;
  /** A command on these keys has run across shards. */
  spannedShards(keys: readonly UsedKey[]): void;
  /** Keeps a split from applying the learned group that has this key, if there is one. */
  withholdGroupOf(key: Bytes, database: number): void;
}
