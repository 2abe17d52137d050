/** Measures the progress of replica rebalancing, for display to operators. */

import { type PlacementInput, PlacementView } from './placement-view.js';
import { PlannedPlacement } from './planned-placement.js';

interface ReplicaProgress {
  readonly replicasInPlace: number;
  readonly replicasWanted: number;
}

/**
 * Limit on the future moves that are simulated. A replica whose move lies beyond it is counted as
 * already in place.
 */
const MOVES_AHEAD_MAX = 1_000;

/** Whether the node is due to get replicas but has not caught up yet. */
export function isJoining(
  { cordoned, isAble, leaving, nodeUid }: PlacementInput['hosts'][number],
  { replicas }: PlacementInput,
): boolean {
  if (isAble || leaving || cordoned) return false;
  return !replicas.some((replica) => replica.nodeUid === nodeUid);
}

/**
 * Counts the replicas that are already on the node where the final plan wants them. The plan
 * includes nodes that have just joined, so the count only grows while the cluster is otherwise
 * unchanged.
 */
export function replicaProgress(input: PlacementInput): ReplicaProgress {
  const hosts = input.hosts.map((host) => {
    return isJoining(host, input) ? { ...host, isAble: true } : host;
  });
  const view = new PlacementView({ ...input, hosts });
  const planned = new PlannedPlacement(view);
  for (let ahead = 0; ahead < MOVES_AHEAD_MAX; ahead++) {
    const move = planned.next();
    if (move === undefined) break;
    planned.carryOut(move);
  }
  let replicasInPlace = 0;
  for (const [group, { observed, replicas }] of view.groups.entries()) {
    if (observed === undefined) continue;
    const { configuration, caughtUp } = observed;
    const inPlace = replicas.filter(({ host, leaving, replicaId }) => {
      const isIn =
        configuration.voters.includes(replicaId) ||
        (configuration.learners.includes(replicaId) && caughtUp.has(replicaId));
      const stays = !leaving && view.hosts[host]?.leaving === false;
      return isIn && stays && planned.has(group, host);
    });
    replicasInPlace += Math.min(inPlace.length, view.wanted);
  }
  return { replicasInPlace, replicasWanted: view.groups.length * view.wanted };
}
