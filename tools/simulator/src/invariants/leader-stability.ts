/**
 * Checks that a healthy leader is not disrupted: neither a returning follower, nor a brief pause of
 * all nodes, nor an announced one may cause an election (Raft thesis, sections 4.2.3 and 9.6).
 * Requires a converged cluster with no faults and no load.
 */

import { currentLeader, replicaName } from '../node/members.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';
import type { WatchedGroup } from './groups.js';

/**
 * How long the nodes are paused or partitioned: just above the election timeout on an idle machine.
 * A longer absence would test less, because a follower that misses an entry cannot win an election
 * anyway.
 */
const AWAY_MS = 400;
const BACK_MS = 200;

interface Disturbance {
  readonly what: string;
  /** The node that is unreachable while the others keep running, if any. */
  readonly absent: SimulatedNode | undefined;
  begin(): void;
  end(): void;
}

/**
 * Whether all voters have acknowledged the whole log. The stability check waits for this, because a
 * voter that is still in a slow fsync may fail to respond, which could cause a legitimate election.
 */
export function haveAcknowledged(nodes: readonly SimulatedNode[], group: number): boolean {
  const raft = currentLeader(nodes, group)?.replicaOf(group)?.raft;
  if (raft === undefined) return false;
  const { lastIndex, configuration } = raft.status();
  const others = raft.ablePeers().filter(({ learner, matchIndex }) => {
    return !learner && matchIndex === lastIndex;
  });
  return others.length === configuration.voters.length - 1;
}

/** Total number of entries that the group's followers have not acknowledged yet. */
export function missingEntries(nodes: readonly SimulatedNode[], group: number): number {
  const raft = currentLeader(nodes, group)?.replicaOf(group)?.raft;
  if (raft === undefined) return Number.POSITIVE_INFINITY;
  const { lastIndex, progress } = raft.status();
  return progress.reduce((sum, { matchIndex }) => sum + lastIndex - matchIndex, 0);
}

export async function checkLeaderStability(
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
      // The replica has moved to another node.
      if (replica === undefined || replica.raft.status().removed) continue;
      // The node that this check paused or partitioned is expected to lose its leaderships.
      if (absent === leader) continue;
      // A leader transfer is legitimate: an earlier admin request or leader rebalancing caused it.
      if (watched.canon.transferTerm > term) continue;
      const who = replicaName(leader.nodeId, watched.group);
      const text = `${who} was healthy but lost leadership of term ${term}: ${what}`;
      throw new SimulationFailure('liveness', text);
    }
  }
}

/** The voter that leads the fewest groups, excluding the leader of the meta group. */
function followerOf(world: World): SimulatedNode | undefined {
  const { nodes, groups } = world;
  const leader = currentLeader(nodes);
  const { voters = [] } = leader?.replica?.raft.status().configuration ?? {};
  // With fewer than three voters, losing one loses the quorum.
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
      what: `${nodeId} is briefly partitioned`,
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
      what: `${nodeId} is briefly paused`,
      absent: follower,
      begin: () => follower.pause(),
      end: () => follower.resume(),
    },
    {
      what: 'all nodes are briefly paused',
      absent: undefined,
      begin: () => {
        for (const node of running) node.pause();
      },
      end: () => {
        for (const node of running) node.resume();
      },
    },
    {
      what: 'the leader of the meta group announces a pause',
      absent: undefined,
      begin: () => {
        const leader = currentLeader(nodes);
        const request = { reason: 'transfer', msMax: 2 * AWAY_MS } as const;
        leader?.enter(() => leader.calls?.pause(request, () => leader.work(AWAY_MS)));
      },
      end: () => undefined,
    },
  ];
}
