/**
 * A node restarts from an older copy of its disk, as after the restore of a volume snapshot.
 *
 * Raft cannot survive a rollback that no running peer witnesses. So the copy is restored only once
 * every other voter holds all that the node had: whatever other faults do to the witnesses, no
 * check may then fail. The scripted scenarios cover rollbacks that lose the only other copy.
 */
import type { RaftStatus } from '@cashe/raft';
import type { SimulatedNode } from '../node/simulated-node.js';
import type { World } from '../run/world.js';
import { type FaultContext, startAgain } from './context.js';

const COPY_AGE_MS_MAX = 3_000;
const DOWN_MS_MAX = 500;

export function rollBack({ world, any: node, later }: FaultContext): boolean {
  // Losing a member permanently while another is rolled back leaves no quorum.
  if (world.swarm.membershipFaults.length > 0 || !isIntact(node)) return false;
  const copied = statusesOf(node);
  const restore = node.copyDisk();
  startAgain(node);
  later(COPY_AGE_MS_MAX, () => {
    if (!isIntact(node)) return;
    const lost = statusesOf(node);
    node.crash(() => true);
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
