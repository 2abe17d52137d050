/**
 * What group 0 has recorded of the replicas and what the groups say of themselves, by place in a
 * list: nodes by their uid, groups by their number.
 */
import type { Configuration, ReplicaId } from '@cashe/raft';

interface PlacedReplica {
  readonly group: number;
  readonly nodeUid: string;
  readonly replicaId: ReplicaId;
  readonly leaving: boolean;
}

interface PlannedHost {
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly leaving: boolean;
  readonly cordoned: boolean;
  /** Empty: not told, and so like no other's. */
  readonly zone: string;
  /** It answers, and has caught up in group 0: it may be given replicas. */
  readonly isAble: boolean;
}

/** What a group's leader said last; absent: nobody leads, or it has not told lately. */
interface ObservedGroup {
  readonly leaderUid: string;
  /** The committed one. */
  readonly configuration: Configuration;
  /** Members that answer and could serve if they led (R45). */
  readonly caughtUp: ReadonlySet<ReplicaId>;
  /** It has the newest settings, and its content fits its share of the limits. */
  readonly isWithinLimits: boolean;
}

export interface PlacementInput {
  /** All that have a record. A record outlives the node's replicas. */
  readonly hosts: readonly PlannedHost[];
  readonly replicas: readonly PlacedReplica[];
  readonly groups: ReadonlyMap<number, ObservedGroup>;
  readonly groupCount: number;
  readonly replicationFactor: number;
  /**
   * Groups of keys a node has to have room for, as the limits in force assume (R48); where groups
   * were split, slots of them.
   */
  readonly groupsPerNode: number;
  /** Of each group; undefined: no group was split, and all count the same. */
  readonly slots?: ReadonlyMap<number, number> | undefined;
  /** The group whose slots are on their way to others; nothing is evened out meanwhile. */
  readonly splitting?: number | undefined;
}

interface HostedReplica {
  readonly host: number;
  readonly replicaId: ReplicaId;
  readonly leaving: boolean;
}

interface GroupView {
  readonly number: number;
  readonly replicas: HostedReplica[];
  readonly observed: ObservedGroup | undefined;
  /** What it takes of `groupsPerNode`. */
  readonly weight: number;
  /** What a node bears with it: its weight, but something even while its slots have yet to come. */
  readonly load: number;
  /** It is not yet what was decided last, or nobody says what it is. */
  isChanging: boolean;
}

/**
 * The fuller of two nodes must bear less after a move by this part of what is copied. Groups that
 * are meant to be equal differ by a slot, and that is no reason to move one.
 */
const WORTH_MOVING = 1 / 8;

/** Whether a replica of this load is to go to a node that bears so much less than its own. */
export function evensOut(difference: number, load: number): boolean {
  return difference - load > load * WORTH_MOVING;
}

export class PlacementView {
  readonly hosts: readonly PlannedHost[];
  /** Per node: the first one of its zone. */
  readonly zones: readonly number[];
  readonly groups: readonly GroupView[];
  /** Replicas that each group is to have: on every node while there are no more. */
  readonly wanted: number;
  readonly isSmall: boolean;
  readonly groupsPerNode: number;
  readonly splitting: number | undefined;
  /** What the replicas on each node take of `groupsPerNode`, those that leave included. */
  readonly hosted: number[];
  /** What each node bears, without the replicas that leave. */
  readonly load: number[];
  /** Nodes that may be given replicas. */
  readonly receivers: ReadonlySet<number>;
  /** Nodes that a replica is on its way to. */
  readonly receiving: ReadonlySet<number>;
  /** Nodes that may be given one at once. */
  readonly free: readonly number[];

  constructor(input: PlacementInput) {
    this.hosts = [...input.hosts].sort((a, b) => (a.nodeUid < b.nodeUid ? -1 : 1));
    this.zones = this.hosts.map(({ zone }, at) => {
      return zone === '' ? at : this.hosts.findIndex((other) => other.zone === zone);
    });
    const staying = this.hosts.filter(({ leaving }) => !leaving).length;
    this.wanted = Math.min(input.replicationFactor, staying);
    this.isSmall = staying <= input.replicationFactor;
    this.groupsPerNode = input.groupsPerNode;
    this.splitting = input.splitting;
    this.hosted = this.hosts.map(() => 0);
    this.load = this.hosts.map(() => 0);
    this.groups = Array.from({ length: input.groupCount - 1 }, (_, at) => {
      const observed = input.groups.get(at + 1);
      const weight = input.slots === undefined ? 1 : (input.slots.get(at + 1) ?? 0);
      const load = Math.max(1, weight);
      return { number: at + 1, replicas: [], observed, weight, load, isChanging: true };
    });
    this.receivers = new Set(
      [...this.hosts.entries()].flatMap(([at, { isAble, cordoned, leaving }]) => {
        return isAble && !cordoned && !leaving ? [at] : [];
      }),
    );
    const places = new Map(this.hosts.map(({ nodeUid }, at) => [nodeUid, at]));
    for (const { group, nodeUid, replicaId, leaving } of input.replicas) {
      const host = places.get(nodeUid);
      if (host === undefined) continue;
      this.groups[group - 1]?.replicas.push({ host, replicaId, leaving });
      this.hosted[host]! += this.groups[group - 1]?.weight ?? 0;
      if (!leaving) this.load[host]! += this.groups[group - 1]?.load ?? 1;
    }
    const receiving = new Set<number>();
    for (const group of this.groups) group.isChanging = isChanging(group, receiving);
    this.receiving = new Set([...receiving].filter((host) => this.hosts[host]!.isAble));
    this.free = [...this.receivers].filter((host) => !receiving.has(host));
  }

  replicaOn(group: number, host: number): HostedReplica | undefined {
    return this.groups[group]?.replicas.find((replica) => replica.host === host);
  }

  /**
   * Whether those that stay have a quorum that answers when the replica on `host` goes and none
   * comes for it: without one the group could not even be repaired.
   */
  canDoWithout(group: number, host: number): boolean {
    const { replicas, observed } = this.groups[group]!;
    const voters = observed?.configuration.voters ?? [];
    const others = replicas.filter((replica) => replica.host !== host && !replica.leaving);
    const isAble = (replica: HostedReplica): boolean => this.hosts[replica.host]!.isAble;
    const voting = others.filter(({ replicaId }) => voters.includes(replicaId));
    // A learner takes over from the last voter.
    if (voting.length === 0) return others.some(isAble);
    return voting.filter(isAble).length > voting.length / 2;
  }

  /**
   * A node that will not answer again: it is silent, and was told to leave. Its replicas are of no
   * use to their groups, which need not finish another change before they lose them, and may not be
   * able to.
   */
  isLost(host: number): boolean {
    const { leaving, isAble } = this.hosts[host] ?? {};
    return leaving === true && isAble === false;
  }
}

/** Adds to `receiving` where its replicas are on their way to. */
function isChanging({ replicas, observed }: GroupView, receiving: Set<number>): boolean {
  if (observed === undefined) return true;
  const { configuration, caughtUp } = observed;
  const { voters, votersOutgoing, learners } = configuration;
  let isSettled = votersOutgoing.length === 0;
  for (const { host, replicaId, leaving } of replicas) {
    if (leaving) isSettled = false;
    else if (!voters.includes(replicaId)) {
      isSettled &&= learners.includes(replicaId);
      if (!caughtUp.has(replicaId)) receiving.add(host);
    }
  }
  return !isSettled;
}
