/**
 * A fault in which a node restarts from an older copy of its disk, as after the restore of a volume
 * snapshot.
 *
 * Raft can survive a rollback only if a peer still has what was lost. The copy is therefore
 * restored only when every other voter has the node's whole log, so the run must pass whatever
 * other faults occur. rollback.test.ts covers rollbacks that destroy one of only two
 * copies of an entry.
 */
import type { RaftStatus } from '@cashe/raft';
import type { SimulatedNode } from '../node/simulated-node.js';
import type { World } from '../run/world.js';
import { type FaultContext, startAgain } from './context.js';

const COPY_AGE_MS_MAX = 3_000;
const DOWN_MS_MAX = 500;

export function rollBack({ world, any: node, later }: FaultContext): boolean {
  // Skip runs with membership faults: losing a member permanently while another is rolled back
  // would leave no quorum.
  if (world.swarm.membershipFaults.length > 0 || !isIntact(node)) return false;
  const copied = statusesOf(node);
  const restore = node.copyDisk();
  startAgain(node);
  later(COPY_AGE_MS_MAX, () => {
    if (!isIntact(node)) return;
    const lost = statusesOf(node);
    node.kill();
    const isStillDown = node.alive();
    later(DOWN_MS_MAX, () => {
      if (isStillDown() && hasSameMembers(copied, lost) && isRedundant(world, node, lost)) {
        world.trace(() => `${node.nodeId} is rolled back to an older copy of its disk`);
        restore();
      }
      startAgain(node);
    });
  });
  return true;
}

type Statuses = ReadonlyMap<number, RaftStatus>;

function isIntact(node: SimulatedNode): boolean {
  return node.isUp && !node.isEnding && node.damagedBy === undefined;
}

function statusesOf(node: SimulatedNode): Statuses {
  const replicas = [...(node.cluster?.host.replicas.values() ?? [])];
  return new Map(replicas.map(({ group, raft }) => [group, raft.status()]));
}

function hasSameMembers(before: Statuses, after: Statuses): boolean {
  const members = (statuses: Statuses): string =>
    JSON.stringify([...statuses].map(([group, one]) => [group, one.replicaId, one.configuration]));
  return members(before) === members(after);
}

/** Whether every other voter has committed and synced the node's whole log, and knows its term. */
function isRedundant(world: World, node: SimulatedNode, lost: Statuses): boolean {
  return [...lost].every(([group, { configuration, replicaId, lastIndex, currentTerm }]) => {
    const others = configuration.voters.filter((id) => id !== replicaId);
    const holders = world.nodes.filter((other) => {
      const status = other === node ? undefined : other.replicaOf(group)?.raft.status();
      if (status === undefined || !others.includes(status.replicaId)) return false;
      const isCurrent = status.currentTerm >= currentTerm && status.leaderId !== 0;
      return isCurrent && Math.min(status.commitIndex, status.persistedIndex) >= lastIndex;
    });
    const isJoint = configuration.votersOutgoing.length > 0;
    return !isJoint && others.length > 0 && holders.length === others.length;
  });
}
