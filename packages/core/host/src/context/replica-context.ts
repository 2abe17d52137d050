/** The interfaces between a replica and its components, and between a replica and its node. */

import type { Entry, InstallSnapshotRequest, RaftCore, ReplicaId, SnapshotMeta } from '@cashe/raft';
import type { AppliedEntry, NodeRecord, StateMachine } from '@cashe/store';
import type { AccessPorts } from '../access/access-guard.js';
import type { HostConfig } from '../host-config.js';
import type { NodeMemory } from '../node-memory.js';
import type { LongRuns } from '../pauses/long-runs.js';
import type { Pauses } from '../pauses/pauses.js';
import type { Clock, Logger, PeerMessage, Transport } from '../ports.js';
import type { SnapshotMarker } from '../storage-ports.js';
import type { ActivityObserver } from '../telemetry/activity.js';
import type { HostObserver } from '../telemetry/observer.js';
import type { HostTracer } from '../telemetry/tracer.js';
import type { ClusterClock } from './cluster-clock.js';
import type { GroupCommit } from './group-commit.js';
import type { LoadMemory } from './load-memory.js';

/** The members of the Raft core that every part may use. They change nothing. */
type RaftQuery = 'ablePeers' | 'hasVote' | 'isThrottled' | 'mayVote' | 'status';

/** The members of the store that every part may use. They change no replicated state. */
type StoreQuery =
  | 'accessRevision'
  | 'admitRound'
  | 'appliedIndex'
  | 'changingKeys'
  | 'groups'
  | 'hasLeaseMark'
  | 'hints'
  | 'isWithinLimits'
  | 'keyView'
  | 'revision'
  | 'settings'
  | 'settingsRevision'
  | 'slots'
  | 'slotsNeeded'
  | 'spans'
  | 'stats';

export type StoreView<Call extends keyof StateMachine = never> = Pick<
  StateMachine,
  StoreQuery | Call
>;

/** What a part sees of its replica. The parameters name the further members that it needs. */
export interface ReplicaView<
  RaftCall extends keyof RaftCore = never,
  StoreCall extends keyof StateMachine = never,
> {
  readonly group: number;
  readonly replicaId: ReplicaId;
  readonly raft: Pick<RaftCore, RaftQuery | RaftCall>;
  readonly store: StoreView<StoreCall>;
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
}

/** Called for every applied entry. `result` is undefined for no-op and configuration entries. */
export type ApplyObserver = (
  group: number,
  entry: Entry,
  result: AppliedEntry | undefined,
  store: StateMachine,
) => void;

/** The node's services. Each part of a replica picks those that it needs. */
export interface ReplicaContext {
  readonly config: HostConfig;
  readonly clock: Clock;
  readonly log: Logger;
  readonly transport: Pick<Transport, 'sendSnapshot' | 'forward' | 'isConnected'>;
  readonly commit: GroupCommit;
  readonly pauses: Pick<Pauses, 'run' | 'deadlineClockMs' | 'unpausedClockMs' | 'holdDeadlines'>;
  readonly longRuns: LongRuns;
  readonly loadMemory: LoadMemory;
  readonly nodeMemory: NodeMemory;
  readonly access: AccessPorts;
  readonly random: () => number;
  readonly members: () => readonly NodeRecord[];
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
