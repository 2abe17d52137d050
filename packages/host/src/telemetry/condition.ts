/** How a node is doing, read when somebody asks: for readiness checks and metrics. */
import type { HostConfig } from '../loop/host-config.js';
import type { Replica } from '../replica/replica.js';
import type { WalStatus } from '../storage-ports.js';

export interface ReplicaCondition {
  readonly group: number;
  readonly leads: boolean;
  readonly leaderKnown: boolean;
  /** Time since the leader was last heard from; 0 on the leader itself. */
  readonly leaderSilentMs: number;
  /** A leader that was silent for longer counts as lost; it grows on a busy machine (R7). */
  readonly electionMsMax: number;
  /** Entries committed as this replica knows it and not applied yet. */
  readonly applyLagEntries: number;
  /** How old the state is (R24); undefined until a leader was heard. */
  readonly ageMs: number | undefined;
}

export interface HostCondition {
  /** The disk is too slow or too full to take proposals (R9). */
  readonly stalled: boolean;
  /** How long the write in flight has waited for its sync. */
  readonly syncWaitingMs: number;
  readonly tickMs: number;
  readonly log: WalStatus;
  readonly replicas: readonly ReplicaCondition[];
  /** Why a group has no replica here that runs, by group (R49). */
  readonly failures: ReadonlyMap<number, string>;
  /** It has joined, and has yet to get the state of group 0. */
  readonly isNew: boolean;
  /** Set while a replica here is rolled back or has diverged; completes "this node waits for". */
  readonly historyError?: string | undefined;
  /** Known to the leader of group 0: what is still to come until each node has its share (R46). */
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
  };
}
