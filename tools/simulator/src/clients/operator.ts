/**
 * Who looks after the members once everything is healed (R26): removes those whose data directory
 * is lost, starts what is down or waits at a node that is no member, and says when all is in order.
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
/** A node that does not get in is started anew this often. */
const RESTART_MS = 4_000;
const CALL_MS = 4_000;
/** Whoever still leaves then waits for a cordoned node to take over what it has, or for room. */
const HELP_AFTER_MS = 10_000;

export class Operator {
  readonly #world: World;
  readonly #asked: Set<string> = new Set();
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

  /** Undefined when nothing is left to do, else what is. */
  unfinished(): string | undefined {
    const { nodes, groups } = this.#world;
    const leader = currentLeader(nodes);
    if (leader === undefined) return 'there is no leader';
    const { split } = leader.replica?.store.groups() ?? {};
    if (split !== undefined) return `group ${split.group} is being split`;
    const records = recordsAt(leader);
    for (const watched of groups.all) {
      const problem = this.#unfinishedIn(watched, hostsAt(leader, watched.group));
      if (problem !== undefined) return `${problem} (group ${watched.group})`;
    }
    // A group that is above its limits and may not evict moves to nobody (R48).
    const isTooFull = groups.all.some(({ group }) => isAboveLimits(nodes, group));
    if (groups.count > 1 && !isTooFull && !isEven(leader, records)) {
      return 'replicas are not spread evenly';
    }
    if (this.#isSplitDue(leader, records)) return 'there are fewer groups than nodes';
    const astray = nodes.find((node) => isAstray(node, records));
    return astray && `${astray.nodeId} is neither a member nor gone`;
  }

  /** The cluster has yet to split by itself (R41): what is checked later needs groups that stay. */
  #isSplitDue({ replica }: SimulatedNode, records: readonly NodeRecord[]): boolean {
    if (replica === undefined || this.#world.swarm.hostConfig.splitAfterMs === Infinity) {
      return false;
    }
    const { store } = replica;
    const bearers = records.filter(({ cordoned, leaving }) => !cordoned && !leaving).length;
    const groups = new Set(store.groups().slots).size;
    return bearers > Math.max(groups, store.settings().replicationFactor);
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
      return 'a membership change is under way';
    }
    const { voters, learners } = configuration;
    for (const record of records) {
      const { nodeId, replicaId } = record;
      if (record.leaving) return `${nodeId} is leaving`;
      if (!voters.includes(replicaId) && !learners.includes(replicaId)) return `${nodeId} is out`;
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
    return groups.isTold(ledger) ? undefined : 'it lacks settings or permissions';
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
    } else if (isLate && this.#isSplitDue(leader, records)) {
      // No group is split while replicas wait to move.
      this.#letEvict(leader);
    }
    for (const node of nodes) {
      if (node.isUp) this.#endIfCutOff(node, records);
      else if (!isGoneForGood(node, records)) this.#bringIn(node, leader, records);
    }
  }

  #remove(leader: SimulatedNode, nodeId: string): void {
    if (this.#asked.has(nodeId)) return;
    this.#asked.add(nodeId);
    const again = this.#world.time.after(2 * CALL_MS, () => this.#asked.delete(nodeId));
    const call = { kind: 'removeMember', nodeId, replace: true } as const;
    leader.calls?.admin(call, OPERATOR, CALL_MS, (answer) => {
      this.#world.trace(() => `operator removes ${nodeId}: ${JSON.stringify(answer)}`);
      this.#asked.delete(nodeId);
      again.cancel();
      const isLast = answer.result === 'refused' && answer.code === Code.INVALID_ARGUMENT;
      if (isLast) this.#addSpare(leader);
    });
  }

  /** As the status says to whoever waits for a node to leave. */
  #uncordon(leader: SimulatedNode, records: readonly NodeRecord[]): void {
    const nodeId = records.find(({ cordoned }) => cordoned)?.nodeId;
    if (nodeId === undefined) return;
    leader.calls?.admin({ kind: 'uncordonMember', nodeId }, OPERATOR, CALL_MS, () => {
      this.#world.trace(() => `operator takes the cordon of ${nodeId} back`);
    });
  }

  /** What is above its limits, and may not evict, moves to nobody (R48). */
  #letEvict(leader: SimulatedNode): void {
    const { groups, nodes } = this.#world;
    const isTooFull = groups.all.some(({ group }) => isAboveLimits(nodes, group));
    if (!isTooFull || leader.replica?.store.settings().eviction === 'lru') return;
    const call = { kind: 'changeSettings', changes: { eviction: 'lru' } } as const;
    leader.calls?.admin(call, OPERATOR, CALL_MS, () => {
      this.#world.trace(() => 'operator lets the cache evict');
    });
  }

  /** The lost node is the only one that does not leave: somebody else has to be there first. */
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
    if (node.isRunning) node.crash(() => true);
    node.joinThrough = leader.clientAddress;
    node.rejoin ||= node.isRetired;
    node.start();
  }

  /** Removed while away, and everybody it knows is gone too: nobody is left who could tell it. */
  #endIfCutOff(node: SimulatedNode, records: readonly NodeRecord[]): void {
    if (records.some(({ nodeUid }) => nodeUid === node.nodeUid)) return;
    const known = new Set(node.cluster?.members().map(({ nodeUid }) => nodeUid));
    if (records.some(({ nodeUid }) => known.has(nodeUid))) return;
    this.#world.trace(() => `operator ends ${node.nodeId}: nobody it knows is left`);
    node.wipe();
  }
}

function isAboveLimits(nodes: readonly SimulatedNode[], group: number): boolean {
  return currentLeader(nodes, group)?.replicaOf(group)?.store.isWithinLimits() === false;
}

/** What a cordoned member still does in a group that others could do (R46). */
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
 * Every node that gets any has its share (R46): none has a replica that another could take which
 * bears less by more than that replica and an eighth of it. Slots count once a group was split.
 */
function isEven({ replica }: SimulatedNode, records: readonly NodeRecord[]): boolean {
  if (replica === undefined) return true;
  const placed = replica.store.placement();
  const { later, slots } = replica.store.groups();
  const weigh = (group: number): number => {
    return later.length === 0 ? 1 : Math.max(1, slots.filter((one) => one === group).length);
  };
  const takers = records.filter(({ cordoned }) => !cordoned);
  const borne = takers.map(({ nodeUid }) => {
    const groups = placed.filter((one) => one.nodeUid === nodeUid).map(({ group }) => group);
    const weights = new Map(groups.map((group) => [group, weigh(group)]));
    return { weights, load: [...weights.values()].reduce((sum, weight) => sum + weight, 0) };
  });
  return borne.every((from) => {
    return [...from.weights].every(([group, weight]) => {
      return borne.every((to) => to.weights.has(group) || from.load - to.load <= (weight * 9) / 8);
    });
  });
}

/** Its directory is retired and nobody counts on it. */
function isGoneForGood(node: SimulatedNode, records: readonly NodeRecord[]): boolean {
  const isKnown = records.some(({ nodeUid }) => nodeUid === node.nodeUid);
  return node.isRetired && !node.isRunning && !isKnown;
}

function isAstray(node: SimulatedNode, records: readonly NodeRecord[]): boolean {
  const isMember = records.some(({ replicaId }) => replicaId === node.replicaId);
  if (node.isUp) return !isMember;
  return !isGoneForGood(node, records);
}
