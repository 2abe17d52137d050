/** How far the cluster has come towards where every node has its share, for people who wait. */

import { type PlacementInput, PlacementView } from './placement-view.js';
import { PlannedPlacement } from './planned-placement.js';

interface ReplicaProgress {
  readonly replicasInPlace: number;
  readonly replicasWanted: number;
}

/** A bound for the time that it takes: beyond it a replica may count that is still to move. */
const MOVES_AHEAD_MAX = 1_000;

/** Who is to have a share, and gets none before it has caught up. */
export function isJoining(
  { cordoned, isAble, leaving, nodeUid }: PlacementInput['hosts'][number],
  { replicas }: PlacementInput,
): boolean {
  if (isAble || leaving || cordoned) return false;
  return !replicas.some((replica) => replica.nodeUid === nodeUid);
}

/**
 * By where the replicas will be when all is done, also on nodes that have just joined. So the count
 * only grows while nothing else happens, though moves begin one after the other.
 */
export function replicaProgress(input: PlacementInput): ReplicaProgress {
  const hosts = input.hosts.map((host) => {
    return isJoining(host, input) ? { ...host, isAble: true } : host;
  });
  const view = new PlacementView({ ...input, hosts });
  const sketch = new PlannedPlacement(view);
  for (let ahead = 0; ahead < MOVES_AHEAD_MAX; ahead++) {
    const move = sketch.next();
    if (move === undefined) break;
    sketch.carryOut(move);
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
      return isIn && stays && sketch.has(group, host);
    });
    replicasInPlace += Math.min(inPlace.length, view.wanted);
  }
  return { replicasInPlace, replicasWanted: view.groups.length * view.wanted };
}
