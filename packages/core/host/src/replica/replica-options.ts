/** What a replica is built from. */
import type { RaftCore, ReplicaId } from '@cashe/raft';
import type { StateMachine } from '@cashe/store';
import type { ClusterClock } from '../context/cluster-clock.js';
import type { ReplicaContext } from '../context/replica-context.js';
import type { SnapshotPorts } from '../snapshot/snapshots.js';
import type { SnapshotMarker } from '../storage-ports.js';
import type { ChangeHistory } from '../watch/change-history.js';
import type { NewExecutor } from './executor-ports.js';
import type { LogStamp } from './log-stamp.js';
import type { ReplicaCallbacks } from './replica-callbacks.js';

export interface ReplicaOptions {
  readonly group: number;
  readonly replicaId: ReplicaId;
  readonly raft: RaftCore;
  readonly store: StateMachine;
  readonly clusterClock: ClusterClock;
  readonly stamp: LogStamp;
  readonly context: ReplicaContext & ReplicaCallbacks;
  readonly snapshotPorts: SnapshotPorts;
  /** The watch history rebuilt while replaying the log at startup. */
  readonly history?: ChangeHistory | undefined;
  /** The snapshot the state machine was restored from at boot. */
  readonly marker: SnapshotMarker | undefined;
  readonly snapshotBytes?: number;
  readonly newExecutor: NewExecutor | undefined;
}
