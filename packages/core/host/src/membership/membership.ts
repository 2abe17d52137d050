/** Reconciles a group's membership with the desired state. The leader takes one step at a time. */
import type { ReplicaId } from '@cashe/raft';
import type { NodeRecord } from '@cashe/store';
import type { ReplicaView } from '../context/replica-context.js';
import type { Logger } from '../ports.js';
import { type MembershipAction, planMembership } from './membership-plan.js';

interface MembershipTerms {
  readonly initialFactor: number;
  /** Replicas that must not leave this group yet. */
  readonly held: ReadonlySet<ReplicaId>;
  /** Replicas of which one must vote. */
  readonly colocated?: readonly ReplicaId[];
}

/**
 * The next membership change or leader transfer for the group that `replica` leads, or undefined if
 * there is none right now. A leader waits until it has applied the entries of earlier terms,
 * because until then its state is stale. Surplus voters are demoted only if the replication factor
 * has changed since bootstrap, so by default all initial members vote.
 */
export function nextMembershipStep(
  replica: ReplicaView<'changeMembership' | 'transferLeadership'>,
  nodes: readonly NodeRecord[],
  { initialFactor, held, colocated }: MembershipTerms,
): MembershipAction | undefined {
  if (!replica.isSettled) return undefined;
  const status = replica.raft.status();
  if (status.configurationIndex > status.commitIndex || status.transferTarget !== 0) {
    return undefined;
  }
  const caughtUp = replica.raft.ablePeers().filter(({ replicaId, state }) => {
    return state === 'replicate' && replica.raft.mayVote(replicaId);
  });
  const { replicationFactor } = replica.store.settings();
  return planMembership({
    self: replica.replicaId,
    nodes,
    configuration: status.configuration,
    replicationFactor,
    demotes: replicationFactor !== initialFactor,
    held,
    colocated,
    caughtUp: new Set([replica.replicaId, ...caughtUp.map((peer) => peer.replicaId)]),
  });
}

/** Starts a planned leader transfer or Raft configuration change. */
export function takeMembershipStep(
  replica: ReplicaView<'changeMembership' | 'transferLeadership'>,
  action: MembershipAction,
  log: Logger,
): void {
  const { group, raft } = replica;
  if (action.kind === 'transfer') {
    const result = raft.transferLeadership(action.to);
    if (result === 'started')
      log.info('transferring leadership before leaving', { group, ...action });
    return;
  }
  const result = raft.changeMembership(action.change, raft.status().configurationIndex);
  const isInProgress = result.kind === 'appended' || result.kind === 'asking';
  if (isInProgress) log.info('membership change', { group, ...action.change });
  else log.debug('membership change delayed', { group, ...action.change, ...result });
}
