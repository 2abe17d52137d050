/** Checks that whatever gives a sleeping node work also wakes it. */
import type { Cluster } from '@cashe/host';

/** Describes the work that waits for the node's timer, or returns undefined. */
export function sleepFault({ host }: Cluster): string | undefined {
  if (!host.isAsleep) return undefined;
  if (!host.commit.idle) return 'sleeps with an unfinished disk write';
  for (const { group, hasRequests, raft, store } of host.replicas.values()) {
    const { commitIndex, leaderId, transferTarget } = raft.status();
    const work =
      (hasRequests && 'requests') ||
      (raft.hasReady() && 'output') ||
      (store.appliedIndex < commitIndex && 'entries to apply') ||
      (leaderId === 0 && 'no leader') ||
      (transferTarget !== 0 && 'a leader transfer');
    if (work) return `sleeps although group ${group} has ${work}`;
  }
  return undefined;
}
