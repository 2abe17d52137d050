/** The node's health, computed on demand for readiness checks and metrics. */
import type { HostConfig } from '../host-config.js';
import type { Replica } from '../replica/replica.js';
import type { WalStatus } from '../storage-ports.js';

export interface ReplicaCondition {
  readonly group: number;
  readonly leads: boolean;
  readonly leaderKnown: boolean;
  /** Time since the leader was last heard from; 0 on the leader itself. */
  readonly leaderSilentMs: number;
  /** The current maximum election timeout. It adapts upwards on a busy machine. */
  readonly electionMsMax: number;
  /** Entries that this replica knows are committed but has not applied yet. */
  readonly applyLagEntries: number;
  /** The staleness of the replica's state. Undefined until it has caught up with a leader. */
  readonly ageMs: number | undefined;
  /** The recent share of reads or of writes, whichever is higher, that it is too busy to serve. */
  readonly overload: number;
  /** The ops that have missed their deadline under overload. */
  readonly shedOps: number;
}

export interface HostCondition {
  /** Whether the disk is too slow or too full to accept proposals. */
  readonly stalled: boolean;
  /** How often it has stalled since the node started. */
  readonly stallCount: number;
  /** How long the write in flight has waited for its sync. */
  readonly syncWaitingMs: number;
  readonly tickMs: number;
  readonly log: WalStatus;
  readonly replicas: readonly ReplicaCondition[];
  /** The error that stopped each failed replica, by group. */
  readonly failures: ReadonlyMap<number, string>;
  /** Whether the node has joined but not yet received the meta group's state. */
  readonly isNew: boolean;
  /**
   * Describes the problem while a local replica has lost log entries or has diverged. The text
   * completes the status message "this node waits for …".
   */
  readonly historyError?: string | undefined;
  /** The number of pending rebalancing tasks. Always 0 except on the meta group's leader. */
  readonly placementWaits: number;
}

export function replicaCondition(
  replica: Replica,
  { tickMs, electionTicksMax }: Pick<HostConfig, 'tickMs' | 'electionTicksMax'>,
): ReplicaCondition {
  const { commitIndex, appliedIndex, leaderId, ...silence } = replica.raft.status();
  return {
    group: replica.group,
    leads: replica.leads,
    leaderKnown: leaderId !== 0,
    leaderSilentMs: silence.leaderSilentTicks * tickMs,
    electionMsMax: (electionTicksMax + silence.patienceTicks) * tickMs,
    applyLagEntries: commitIndex - appliedIndex,
    ageMs: replica.ageMs(),
    overload: Math.max(replica.writeShedder.overload, replica.reads.shedder.overload),
    shedOps: replica.writeShedder.shedOps + replica.reads.shedder.shedOps,
  };
}
