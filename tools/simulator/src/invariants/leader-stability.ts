/**
 * A leader that works stays in office (R3): whoever was away and comes back costs no election, nor
 * does a moment in which every node stands still (thesis sections 4.2.3 and 9.6). For a cluster in
 * order, without faults and load.
 */

import { currentLeader, replicaName } from '../node/members.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';
import type { WatchedGroup } from './groups.js';

/**
 * Longer than an election timeout of a machine that is not busy; no longer, since whoever lacks an
 * entry could not be elected anyway.
 */
const AWAY_MS = 400;
const BACK_MS = 200;

interface Disturbance {
  readonly what: string;
  /** Who answers nobody meanwhile, while others do. */
  readonly absent: SimulatedNode | undefined;
  begin(): void;
  end(): void;
}

/** No voter waits for its disk any more: until a slow sync ends it answers nobody in a new term. */
export function haveAcknowledged(nodes: readonly SimulatedNode[], group: number): boolean {
  const raft = currentLeader(nodes, group)?.replicaOf(group)?.raft;
  if (raft === undefined) return false;
  const { lastIndex, configuration } = raft.status();
  const others = raft.ablePeers().filter(({ learner, matchIndex }) => {
    return !learner && matchIndex === lastIndex;
  });
  return others.length === configuration.voters.length - 1;
}

/** Entries that the group's followers have yet to acknowledge, all together. */
export function missingEntries(nodes: readonly SimulatedNode[], group: number): number {
  const raft = currentLeader(nodes, group)?.replicaOf(group)?.raft;
  if (raft === undefined) return Number.POSITIVE_INFINITY;
  const { lastIndex, progress } = raft.status();
  return progress.reduce((sum, { matchIndex }) => sum + lastIndex - matchIndex, 0);
}

export async function checkSteadiness(
  world: World,
  pass: (ms: number) => Promise<void>,
): Promise<void> {
  const follower = followerOf(world);
  if (follower === undefined) return;
  for (const { what, absent, begin, end } of disturbances(world, follower)) {
    const led = world.groups.all.flatMap((watched) => leadershipOf(world, watched) ?? []);
    world.trace(() => what);
    begin();
    await pass(AWAY_MS);
    end();
    await pass(BACK_MS);
    for (const { leader, watched, term } of led) {
      const replica = leader.replicaOf(watched.group);
      if (replica?.leads === true && replica.term === term) continue;
      // It was moved to another node meanwhile.
      if (replica === undefined || replica.raft.status().removed) continue;
      // Whoever is away loses what it leads.
      if (absent === leader) continue;
      // An operator's call from before had still to be done, or leaders are being spread (R46).
      if (watched.canon.handedOverTerm > term) continue;
      const who = replicaName(leader.nodeId, watched.group);
      const text = `${who} loses term ${term} although it works: ${what}`;
      throw new SimulationFailure('liveness', text);
    }
  }
}

/** The voter that leads fewest groups, but never group 0. */
function followerOf(world: World): SimulatedNode | undefined {
  const { nodes, groups } = world;
  const leader = currentLeader(nodes);
  const { voters = [] } = leader?.replica?.raft.status().configuration ?? {};
  // Fewer cannot do without one of them.
  if (leader === undefined || voters.length < 3) return undefined;
  const led = (node: SimulatedNode): number => {
    return groups.all.filter(({ group }) => currentLeader(nodes, group) === node).length;
  };
  return nodes
    .filter((node) => node !== leader && voters.includes(node.replicaId))
    .sort((one, other) => led(one) - led(other))[0];
}

interface Leadership {
  readonly watched: WatchedGroup;
  readonly leader: SimulatedNode;
  readonly term: number;
}

function leadershipOf({ nodes }: World, watched: WatchedGroup): Leadership | undefined {
  const leader = currentLeader(nodes, watched.group);
  const replica = leader?.replicaOf(watched.group);
  if (leader === undefined || replica === undefined) return undefined;
  const { voters } = replica.raft.status().configuration;
  return voters.length < 3 ? undefined : { watched, leader, term: replica.term };
}

function disturbances(world: World, follower: SimulatedNode): readonly Disturbance[] {
  const { network, nodes } = world;
  const { nodeId } = follower;
  const running = nodes.filter(({ isUp }) => isUp);
  return [
    {
      what: `${nodeId} is cut off for a moment`,
      absent: follower,
      begin: () => {
        for (const other of nodes) {
          network.cut(other.nodeId, nodeId);
          network.cut(nodeId, other.nodeId);
        }
      },
      end: () => network.heal(),
    },
    {
      what: `${nodeId} stands still for a moment`,
      absent: follower,
      begin: () => follower.pause(),
      end: () => follower.resume(),
    },
    {
      what: 'all nodes stand still for a moment',
      absent: undefined,
      begin: () => {
        for (const node of running) node.pause();
      },
      end: () => {
        for (const node of running) node.resume();
      },
    },
  ];
}
