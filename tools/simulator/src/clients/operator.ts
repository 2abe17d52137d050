/**
 * A simulated operator that repairs membership after all faults have healed. It removes members
 * that lost their data directory, restarts nodes that are down or stuck joining, and reports when
 * the cluster has converged.
 */
import { Code } from '@cashe/codec';
import type { RaftStatus } from '@cashe/raft';
import type { WatchedGroup } from '../invariants/groups.js';
import {
  currentLeader,
  hostsAt,
  type NodeRecord,
  nodeOf,
  recordsAt,
  replicaIdIn,
} from '../node/members.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import type { World } from '../run/world.js';
import { OPERATOR } from './principals.js';

const STEP_MS = 200;
/** Interval between restarts of a node that fails to join. */
const RESTART_MS = 4_000;
const CALL_MS = 4_000;
/**
 * If a node is still leaving after this long, assume that a cordoned node or a full shard blocks
 * it. The operator then uncordons nodes and enables eviction.
 */
const HELP_AFTER_MS = 10_000;

export class Operator {
  readonly #world: World;
  readonly #requested: Set<string> = new Set();
  readonly #beganMs: number;
  #hasSpare = false;
  readonly #startedMs: Map<string, number> = new Map();

  constructor(world: World) {
    this.#world = world;
    this.#beganMs = world.time.nowMs;
  }

  start(): void {
    this.#world.time.after(STEP_MS, () => {
      const leader = currentLeader(this.#world.nodes);
      if (leader !== undefined) this.#step(leader, recordsAt(leader));
      this.start();
    });
  }

  /** Describes what has not converged yet, or returns undefined if everything has. */
  unfinished(): string | undefined {
    const { nodes, groups } = this.#world;
    const leader = currentLeader(nodes);
    if (leader === undefined) return 'there is no leader';
    const { split } = leader.replica?.store.groups() ?? {};
    if (split !== undefined) return `group ${split.group} is being split or merged`;
    if (leader.replica?.store.settings().nextKeyGroups) return 'the key groups are changing';
    const records = recordsAt(leader);
    for (const watched of groups.all) {
      const error = this.#unfinishedIn(watched, hostsAt(leader, watched.group));
      if (error !== undefined) return `${error} (group ${watched.group})`;
    }
    // A shard that is over its limits with eviction disabled cannot be rebalanced.
    const isTooFull = groups.all.some(({ group }) => isAboveLimits(nodes, group));
    if (groups.count > 1 && !isTooFull && !isEven(leader, records, nodes)) {
      return 'replicas are not balanced';
    }
    if (this.#isSplitDue(leader, records)) return 'there are fewer groups than nodes';
    if (this.#isMergeDue(leader, records)) return 'there are more shards than needed';
    const astray = nodes.find((node) => isAstray(node, records));
    return astray && `${astray.nodeId} is neither a running member nor removed`;
  }

  /** Whether an automatic split is still to come. The final checks need a stable set of shards. */
  #isSplitDue({ replica }: SimulatedNode, records: readonly NodeRecord[]): boolean {
    if (replica === undefined || this.#world.swarm.hostConfig.splitAfterMs === Infinity) {
      return false;
    }
    const { store } = replica;
    const bearers = records.filter(({ cordoned, leaving }) => !cordoned && !leaving).length;
    const { choice, slots } = store.groups();
    const { replicationFactor } = store.settings();
    return bearers > Math.max(new Set(slots).size, replicationFactor, choice?.nodesMax ?? 0);
  }

  /**
   * Whether an automatic merge is still to come. With more nodes than replicas, it is given up if
   * the data would not fit.
   */
  #isMergeDue({ cluster, replica }: SimulatedNode, records: readonly NodeRecord[]): boolean {
    if (replica === undefined || this.#world.swarm.hostConfig.splitAfterMs === Infinity) {
      return false;
    }
    const { choice, slots } = replica.store.groups();
    const isSmall = records.length <= replica.store.settings().replicationFactor;
    const wanted = Math.max(isSmall ? 1 : records.length, choice?.shardsMin ?? Infinity);
    return new Set(slots).size > wanted && (isSmall || cluster?.condition().placementWaits !== 0);
  }

  #unfinishedIn(
    { group, ledger }: WatchedGroup,
    records: readonly NodeRecord[],
  ): string | undefined {
    const { nodes, groups, settings } = this.#world;
    const status = currentLeader(nodes, group)?.replicaOf(group)?.raft.status();
    if (status === undefined) return 'there is no leader';
    const { configuration, configurationIndex, commitIndex } = status;
    if (configuration.votersOutgoing.length > 0 || configurationIndex > commitIndex) {
      return 'a membership change is in progress';
    }
    const { voters, learners } = configuration;
    for (const record of records) {
      const { nodeId, replicaId } = record;
      if (record.leaving) return `${nodeId} is leaving`;
      if (!voters.includes(replicaId) && !learners.includes(replicaId)) {
        return `${nodeId} is not in the Raft configuration`;
      }
      const node = nodeOf(record, nodes);
      if (node?.isUp !== true || replicaIdIn(node, group) !== replicaId) return `${nodeId} is down`;
    }
    const cordoned = cordonedError(status, records);
    if (cordoned !== undefined) return cordoned;
    const { replicationFactor } = ledger.settings;
    const votes = (record: NodeRecord): boolean => {
      return !record.cordoned || voters.includes(record.replicaId);
    };
    const most = Math.min(replicationFactor, records.filter(votes).length);
    if (voters.length < most - ((most + 1) % 2)) return `${voters.length} voters are too few`;
    const isLowered = replicationFactor !== settings.replicationFactor;
    if (isLowered && voters.length > replicationFactor)
      return `${voters.length} voters are too many`;
    return groups.isUpToDate(ledger) ? undefined : 'settings or access policy are out of date';
  }

  #step(leader: SimulatedNode, records: readonly NodeRecord[]): void {
    const { nodes } = this.#world;
    for (const record of records) {
      if (nodeOf(record, nodes) === undefined) this.#remove(leader, record.nodeId);
    }
    const isLate = this.#world.time.nowMs - this.#beganMs > HELP_AFTER_MS;
    if (isLate && records.some(({ leaving }) => leaving)) {
      this.#uncordon(leader, records);
      this.#letEvict(leader);
    } else if (isLate && (this.#isSplitDue(leader, records) || this.#isMergeDue(leader, records))) {
      // Splits and merges wait for replica moves, which a cordon or a full shard may block.
      this.#uncordon(leader, records);
      this.#letEvict(leader);
    }
    if (isLate && records.length === 1 && hasStrandedReplica(leader)) this.#addSpare(leader);
    if (isLate && lacksRoomForMove(leader, nodes)) this.#enableEviction(leader);
    for (const node of nodes) {
      if (node.isUp) this.#endIfCutOff(node, records);
      else if (!isPermanentlyRemoved(node, records)) this.#bringIn(node, leader, records);
    }
  }

  #remove(leader: SimulatedNode, nodeId: string): void {
    if (this.#requested.has(nodeId)) return;
    this.#requested.add(nodeId);
    const again = this.#world.time.after(2 * CALL_MS, () => this.#requested.delete(nodeId));
    const call = { kind: 'removeMember', nodeId, replace: true } as const;
    leader.calls?.admin(call, OPERATOR, CALL_MS, (response) => {
      this.#world.trace(() => `operator removes ${nodeId}: ${JSON.stringify(response)}`);
      this.#requested.delete(nodeId);
      again.cancel();
      const isLast = response.result === 'rejected' && response.code === Code.INVALID_ARGUMENT;
      if (isLast) this.#addSpare(leader);
    });
  }

  /**
   * Uncordons a node, so that it can take the replicas that wait for a node. The cluster status
   * advises real operators to do the same.
   */
  #uncordon(leader: SimulatedNode, records: readonly NodeRecord[]): void {
    const nodeId = records.find(({ cordoned }) => cordoned)?.nodeId;
    if (nodeId === undefined) return;
    leader.calls?.admin({ kind: 'uncordonMember', nodeId }, OPERATOR, CALL_MS, () => {
      this.#world.trace(() => `operator uncordons ${nodeId}`);
    });
  }

  /** Enables eviction, because a shard that is over its limits cannot move to another node. */
  #letEvict(leader: SimulatedNode): void {
    const { groups, nodes } = this.#world;
    if (groups.all.some(({ group }) => isAboveLimits(nodes, group))) this.#enableEviction(leader);
  }

  #enableEviction(leader: SimulatedNode): void {
    if (leader.replica?.store.settings().eviction === 'lru') return;
    const call = { kind: 'changeSettings', changes: { eviction: 'lru' } } as const;
    leader.calls?.admin(call, OPERATOR, CALL_MS, () => {
      this.#world.trace(() => 'operator enables eviction');
    });
  }

  /**
   * Adds one extra node to unblock a removal or a move. A member that lost its disk cannot be
   * removed while all other members are leaving, because no member would remain.
   */
  #addSpare(leader: SimulatedNode): void {
    if (this.#hasSpare) return;
    this.#hasSpare = true;
    const spare = this.#world.addNode();
    spare.joinThrough = leader.clientAddress;
    spare.start();
  }

  #bringIn(node: SimulatedNode, leader: SimulatedNode, records: readonly NodeRecord[]): void {
    const { time, trace } = this.#world;
    const other = records.find(({ nodeId }) => nodeId === node.nodeId);
    if (other !== undefined && other.nodeUid !== node.nodeUid && node.nodeUid !== '') return;
    if (time.nowMs - (this.#startedMs.get(node.nodeId) ?? -RESTART_MS) < RESTART_MS) return;
    this.#startedMs.set(node.nodeId, time.nowMs);
    trace.call(this.#world, () => `operator starts ${node.nodeId} through ${leader.nodeId}`);
    if (node.isRunning) node.kill();
    node.joinThrough = leader.clientAddress;
    node.rejoin ||= node.isRetired;
    node.start();
  }

  /**
   * Wipes a node that was removed while offline and whose known peers are all gone, since no peer
   * is left to notify it of its removal.
   */
  #endIfCutOff(node: SimulatedNode, records: readonly NodeRecord[]): void {
    if (records.some(({ nodeUid }) => nodeUid === node.nodeUid)) return;
    const known = new Set(node.cluster?.members().map(({ nodeUid }) => nodeUid));
    if (records.some(({ nodeUid }) => known.has(nodeUid))) return;
    this.#world.trace(() => `operator wipes ${node.nodeId}: all its known peers are gone`);
    node.wipe();
  }
}

/** A move whose destination has left waits for another node, as the cluster's status says. */
function hasStrandedReplica({ replica }: SimulatedNode): boolean {
  return replica?.store.placement().some(({ leaving }) => leaving) === true;
}

/**
 * A merge or a move of keys needs one node with both shards. So it waits while the target's data
 * fits on none of the source's nodes.
 */
function lacksRoomForMove(leader: SimulatedNode, nodes: readonly SimulatedNode[]): boolean {
  const store = leader.replica?.store;
  const split = store?.groups().split;
  if (store === undefined || split === undefined) return false;
  const { entriesMax, bytesMax } = store.settings();
  const exceeds = (groups: ReadonlySet<number>, field: 'entries' | 'bytes', max: number) => {
    const stats = [...groups].map((one) =>
      currentLeader(nodes, one)?.replicaOf(one)?.store.stats(),
    );
    return max > 0 && stats.reduce((sum, one) => sum + (one?.[field] ?? 0), 0) > max;
  };
  return hostsAt(leader, split.group).every(({ nodeUid }) => {
    const hosted = store.placement().filter((one) => one.nodeUid === nodeUid);
    const groups = new Set([...hosted, ...split.parts].map(({ group }) => group));
    return exceeds(groups, 'entries', entriesMax) || exceeds(groups, 'bytes', bytesMax);
  });
}

function isAboveLimits(nodes: readonly SimulatedNode[], group: number): boolean {
  return currentLeader(nodes, group)?.replicaOf(group)?.store.isWithinLimits() === false;
}

/** Reports a cordoned member that still leads or votes although another member could take over. */
function cordonedError(
  { configuration, replicaId }: Pick<RaftStatus, 'configuration' | 'replicaId'>,
  records: readonly NodeRecord[],
): string | undefined {
  const { learners, voters } = configuration;
  const others = records.filter(({ cordoned }) => !cordoned).map((record) => record.replicaId);
  const hasSpare = learners.some((id) => others.includes(id));
  for (const { cordoned, nodeId, replicaId: id } of records) {
    if (!cordoned) continue;
    const leads = id === replicaId && voters.some((voter) => others.includes(voter));
    if (leads) return `${nodeId} leads though it is cordoned`;
    if (hasSpare && voters.includes(id)) return `${nodeId} votes though it is cordoned`;
  }
  return undefined;
}

/**
 * Whether replicas are balanced across the uncordoned nodes. Every replica weighs 1 until the
 * cluster's first split, merge or plan of budgets. From then on, every replica weighs its shard's
 * memory budget, which is the number of its slots unless it lends or borrows memory. A node's load
 * is the total weight of its replicas. The cluster is unbalanced if node A has a replica of a group
 * that node B lacks, and A's load exceeds B's by more than 9/8 of that replica's weight.
 */
function isEven(
  { replica }: SimulatedNode,
  records: readonly NodeRecord[],
  nodes: readonly SimulatedNode[],
): boolean {
  if (replica === undefined) return true;
  const placed = replica.store.placement();
  const { later, moves, slots: owners } = replica.store.groups();
  const { shardBudgets } = replica.store.settings();
  const weigh = (group: number): number => {
    if (later.length === 0 && moves === undefined && shardBudgets === '') return 1;
    const slots = currentLeader(nodes, group)?.replicaOf(group)?.store.slots;
    return Math.max(1, slots?.state.grant?.slots ?? slots?.count ?? 0);
  };
  const takers = records.filter(({ cordoned }) => !cordoned);
  const borne = takers.map(({ nodeUid }) => {
    const groups = placed.filter((one) => one.nodeUid === nodeUid).map(({ group }) => group);
    const weights = new Map(groups.map((group) => [group, weigh(group)]));
    return { weights, load: [...weights.values()].reduce((sum, weight) => sum + weight, 0) };
  });
  return borne.every((from) => {
    return [...from.weights].every(([group, weight]) => {
      // Retired shards are not rebalanced.
      if (!owners.includes(group)) return true;
      return borne.every((to) => to.weights.has(group) || from.load - to.load <= (weight * 9) / 8);
    });
  });
}

/**
 * Whether the node has stopped, its data directory is marked as removed, and it is no longer in the
 * member list.
 */
function isPermanentlyRemoved(node: SimulatedNode, records: readonly NodeRecord[]): boolean {
  const isKnown = records.some(({ nodeUid }) => nodeUid === node.nodeUid);
  return node.isRetired && !node.isRunning && !isKnown;
}

function isAstray(node: SimulatedNode, records: readonly NodeRecord[]): boolean {
  const isMember = records.some(({ replicaId }) => replicaId === node.replicaId);
  if (node.isUp) return !isMember;
  return !isPermanentlyRemoved(node, records);
}
