/**
 * A lightweight cluster model that executes planPlacement's steps. Shard leaders change membership
 * one planMembership step at a time, learners catch up eventually, and reports arrive late. The
 * model throws on any unsafe step.
 */
import { type Configuration, isGone, type MembershipChange } from '@cashe/raft';
import { planMembership } from '../../src/membership/membership-plan.js';
import {
  type PlacementStep,
  type Plan,
  planPlacement,
} from '../../src/placement/placement-plan.js';
import type { PlacementInput } from '../../src/placement/placement-view.js';

type Mutable<Type> = { -readonly [Key in keyof Type]: Type[Key] };
type Replica = Mutable<PlacementInput['replicas'][number]>;
type Host = Mutable<PlacementInput['hosts'][number]>;

interface Group {
  configuration: Configuration;
  leader: number | undefined;
  readonly caughtUp: Set<number>;
  /** The cache limits that this shard has applied, which may lag behind the cluster's. */
  limits: Limits;
}

interface Limits {
  readonly groupsPerNode: number;
  readonly version: number;
}

interface Report {
  readonly leaderUid: string;
  readonly configuration: Configuration;
  readonly caughtUp: ReadonlySet<number>;
  readonly version: number;
}

interface WorldOptions {
  readonly nodes: number;
  readonly keyGroups: number;
  /** The slot count of each shard, as after splits. By default all shards weigh the same. */
  readonly slots?: readonly number[];
  readonly factor?: number;
  /** The zones of the initial members, assigned in turn. None by default. */
  readonly zones?: readonly string[];
  /** The probability that each possible event happens in a round. */
  readonly eventRate?: number;
  readonly seed?: number;
}

export class PlacementWorld {
  readonly hosts: Host[] = [];
  replicas: Replica[] = [];
  readonly groups: Map<number, Group> = new Map();
  readonly steps: PlacementStep[] = [];
  factor: number;
  limits: Limits;
  readonly #reports: Map<number, Report> = new Map();
  readonly #slots: Map<number, number> | undefined;
  readonly #eventRate: number;
  #random: number;
  #nodes = 0;
  /**
   * Set by `fill`: the `groupsPerNode` at which the shards were filled. A higher value lowers the
   * limits below their data size. 0 if they are not full.
   */
  #filledFor = 0;
  #replicaId = 0;

  /** Starts as at bootstrap, with every shard on every node. */
  constructor(options: WorldOptions) {
    const { nodes, keyGroups, factor = 3, eventRate = 1, seed = 1, zones = [''] } = options;
    this.factor = factor;
    this.#eventRate = eventRate;
    this.#random = seed * 2 + 1;
    const { slots } = options;
    const numbers = Array.from({ length: keyGroups }, (_, at) => at + 1);
    this.#slots = slots && new Map(numbers.map((one, at) => [one, slots[at % slots.length]!]));
    this.limits = { groupsPerNode: this.#weigh(numbers.map((group) => ({ group }))), version: 0 };
    for (let node = 0; node < nodes; node++) this.join(zones[node % zones.length]);
    for (const number of numbers) {
      const voters = this.hosts.map(({ nodeUid }) => this.#addReplica(number, nodeUid));
      this.groups.set(number, {
        configuration: configurationOf(voters, [], this.#replicaId),
        leader: voters[number % voters.length],
        caughtUp: new Set(voters),
        limits: this.limits,
      });
    }
  }

  join(zone = ''): Host {
    this.#nodes += 1;
    const name = String(this.#nodes).padStart(3, '0');
    const host = {
      nodeId: `node${name}`,
      nodeUid: `uid${name}`,
      leaving: false,
      cordoned: false,
      zone,
      isAble: true,
    };
    this.hosts.push(host);
    return host;
  }

  get input(): PlacementInput {
    const { hosts, replicas, factor, limits } = this;
    const reported = [...this.#reports].map(([group, { version, ...report }]) => {
      const isWithinLimits = version === limits.version && this.#fits(limits);
      return [group, { ...report, isWithinLimits }] as const;
    });
    return {
      hosts,
      replicas,
      groups: new Map(reported),
      groupCount: this.groups.size + 1,
      replicationFactor: factor,
      groupsPerNode: limits.groupsPerNode,
      slots: this.#slots,
    };
  }

  weightOf(group: number): number {
    return this.#slots?.get(group) ?? 1;
  }

  #weigh(replicas: readonly Pick<Replica, 'group'>[]): number {
    return replicas.reduce((total, { group }) => total + this.weightOf(group), 0);
  }

  /**
   * Instantly moves half of a shard's slots to a new shard on the same nodes. Call it only when no
   * replica is moving.
   */
  halve(group: number): void {
    const number = this.groups.size + 1;
    const slots = this.weightOf(group);
    this.#slots?.set(group, Math.ceil(slots / 2)).set(number, Math.floor(slots / 2));
    const own = this.replicas.filter((replica) => replica.group === group);
    const voters = own.map(({ nodeUid }) => this.#addReplica(number, nodeUid));
    this.groups.set(number, {
      configuration: configurationOf(voters, [], this.#replicaId),
      leader: voters[0],
      caughtUp: new Set(voters),
      limits: this.limits,
    });
  }

  /** From now on every shard is full and evicts nothing. */
  fill(): void {
    this.#filledFor = this.limits.groupsPerNode;
  }

  #fits({ groupsPerNode }: Limits): boolean {
    return this.#filledFor === 0 || groupsPerNode <= this.#filledFor;
  }

  /** The load of each node that is not leaving, in replicas or slots. */
  loads(): number[] {
    const staying = this.hosts.filter(({ leaving }) => !leaving);
    return staying.map(({ nodeUid }) => {
      return this.#weigh(this.replicas.filter((one) => one.nodeUid === nodeUid && !one.leaving));
    });
  }

  /** Runs until the planner has no steps and nothing to wait for. */
  settle(roundsMax: number): void {
    let plan: Plan = { waitsFor: [] };
    for (let round = 0; round < roundsMax; round++) {
      plan = this.round();
      if (plan.step === undefined && plan.waitsFor.length === 0) return;
    }
    throw new Error(`not settled after ${roundsMax} rounds: ${JSON.stringify(plan)}`);
  }

  round(): Plan {
    this.turn();
    return this.act();
  }

  /** Gives each shard a chance to take a membership step and to report its state to the planner. */
  turn(): void {
    for (const [number, group] of this.groups) {
      if (this.#happens()) this.#turn(number, group);
      if (this.#happens()) this.#report(number, group);
    }
  }

  act(): Plan {
    const plan = planPlacement(this.input);
    if (plan.step !== undefined) this.carryOut(plan.step);
    for (const [at, { leaving, nodeUid }] of [...this.hosts.entries()].reverse()) {
      const isEmpty = !this.replicas.some((replica) => replica.nodeUid === nodeUid);
      if (leaving && isEmpty) this.hosts.splice(at, 1);
    }
    this.#checkOffers();
    return plan;
  }

  carryOut(step: PlacementStep): void {
    this.steps.push(step);
    if (step.kind === 'share') {
      const { groupsPerNode } = step;
      this.limits = { groupsPerNode, version: this.limits.version + 1 };
      return;
    }
    if (step.kind === 'drop') {
      const group = this.groups.get(step.group);
      if (group === undefined || !isGone(group.configuration, step.replicaId)) {
        throw new Error(`replica ${step.replicaId} is dropped while its group has it`);
      }
      this.replicas = this.replicas.filter(({ replicaId }) => replicaId !== step.replicaId);
      return;
    }
    const before = this.#measure();
    const leaves = step.kind === 'withdraw' ? step.replicaId : step.leaves;
    if (leaves !== 0) this.#leave(leaves);
    if (step.kind === 'place') this.#place(step.group, step.nodeUid);
    const after = this.#measure();
    const first = after.findIndex((value, at) => value !== before[at]);
    if (first < 0 || after[first]! > before[first]!) {
      throw new Error(`${JSON.stringify(step)} leads from ${before} to ${after}`);
    }
  }

  /**
   * Measures the distance from the ideal placement. Every step must lower it lexicographically,
   * which proves that the planner terminates.
   */
  #measure(): number[] {
    const staying = new Set(
      this.hosts.filter(({ leaving }) => !leaving).map(({ nodeUid }) => nodeUid),
    );
    const wanted = Math.min(this.factor, staying.size);
    const replicas = this.replicas.filter(({ leaving }) => !leaving);
    const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);
    const counts = [...this.groups.keys()].map((group) => {
      return replicas.filter((replica) => replica.group === group).length;
    });
    return [
      replicas.filter(({ nodeUid }) => !staying.has(nodeUid)).length,
      sum(counts.map((count) => Math.max(0, wanted - count))),
      sum(counts.map((count) => Math.max(0, count - wanted))),
      this.sharing(),
      sum(this.loads().map((load) => load * load)),
    ];
  }

  /** Counts the pairs of replicas that belong to the same shard and are in the same zone. */
  sharing(): number {
    const zoneOf = new Map(
      this.hosts.flatMap(({ nodeUid, zone, leaving }) => {
        return leaving || zone === '' ? [] : [[nodeUid, zone] as const];
      }),
    );
    const wanted = this.replicas.filter(({ nodeUid, leaving }) => !leaving && zoneOf.has(nodeUid));
    const pairs = wanted.flatMap((one, at) => {
      return wanted.slice(0, at).filter((other) => {
        return other.group === one.group && zoneOf.get(other.nodeUid) === zoneOf.get(one.nodeUid);
      });
    });
    return pairs.length;
  }

  #leave(id: number): void {
    const replica = this.replicas.find(({ replicaId }) => replicaId === id);
    if (replica === undefined || replica.leaving) throw new Error(`replica ${id} left before`);
    replica.leaving = true;
  }

  #place(group: number, nodeUid: string): void {
    const there = this.replicas.filter((replica) => replica.nodeUid === nodeUid);
    const host = this.hosts.find((one) => one.nodeUid === nodeUid);
    if (host === undefined || host.cordoned || host.leaving || !host.isAble) {
      throw new Error(`${nodeUid} must not be given a replica`);
    }
    if (there.some((replica) => replica.group === group)) {
      throw new Error(`group ${group} is on ${nodeUid} twice`);
    }
    if (this.#weigh([...there, { group }]) > this.limits.groupsPerNode) {
      throw new Error(`${nodeUid} has no room`);
    }
    this.#addReplica(group, nodeUid);
  }

  #addReplica(group: number, nodeUid: string): number {
    this.#replicaId += 1;
    this.replicas.push({ group, nodeUid, replicaId: this.#replicaId, leaving: false });
    return this.#replicaId;
  }

  /** Checks that the limits of all shards on a node never add up to more than its capacity. */
  #checkOffers(): void {
    for (const { nodeUid } of this.hosts) {
      const there = this.replicas.filter((replica) => replica.nodeUid === nodeUid);
      const parts = there.map(({ group }) => {
        return this.weightOf(group) / (this.groups.get(group)?.limits.groupsPerNode ?? 0);
      });
      const sum = parts.reduce((total, part) => total + part, 0);
      if (sum > 1.000_001) throw new Error(`${nodeUid} holds ${sum} times what it offers`);
    }
  }

  #isResponsive(id: number): boolean {
    const replica = this.replicas.find(({ replicaId }) => replicaId === id);
    return this.hosts.some(({ nodeUid, isAble }) => isAble && nodeUid === replica?.nodeUid);
  }

  #serving(caughtUp: ReadonlySet<number>): Set<number> {
    return new Set([...caughtUp].filter((id) => this.#isResponsive(id)));
  }

  hasQuorum({ voters, votersOutgoing }: Configuration): boolean {
    return [voters, votersOutgoing].every((half) => {
      const responding = half.filter((id) => this.#isResponsive(id));
      return half.length === 0 || responding.length > half.length / 2;
    });
  }

  #turn(number: number, group: Group): void {
    const { configuration, caughtUp } = group;
    const { voters, votersOutgoing, learners } = configuration;
    const able = this.hasQuorum(configuration) ? voters.filter((id) => this.#isResponsive(id)) : [];
    if (!able.includes(group.leader ?? 0)) group.leader = able[0];
    if (group.leader === undefined) return;
    group.limits = this.limits;
    for (const id of learners) if (this.#isResponsive(id) && this.#happens()) caughtUp.add(id);
    if (votersOutgoing.length > 0) {
      group.configuration = { ...configuration, votersOutgoing: [] };
      return;
    }
    const action = planMembership({
      self: group.leader,
      nodes: this.replicas
        .filter((replica) => replica.group === number)
        .map((replica) => {
          const host = this.hosts.find(({ nodeUid }) => nodeUid === replica.nodeUid);
          return { ...replica, cordoned: host?.cordoned === true, zone: host?.zone ?? '' };
        }),
      configuration,
      replicationFactor: this.factor,
      demotes: true,
      held: new Set(),
      caughtUp: this.#serving(caughtUp),
    });
    if (action?.kind === 'transfer') group.leader = action.to;
    if (action?.kind !== 'change') return;
    group.configuration = changed(configuration, action.change);
    if (!this.hasQuorum(group.configuration)) throw new Error(`group ${number} lost its quorum`);
  }

  #report(number: number, { leader, configuration, limits, ...group }: Group): void {
    const leading = this.replicas.find(({ replicaId }) => replicaId === leader);
    if (leading === undefined) this.#reports.delete(number);
    else {
      const { version } = limits;
      const caughtUp = this.#serving(group.caughtUp);
      const leaderUid = leading.nodeUid;
      this.#reports.set(number, { leaderUid, configuration, caughtUp, version });
    }
  }

  #happens(): boolean {
    this.#random ^= this.#random << 13;
    this.#random ^= this.#random >>> 17;
    this.#random ^= this.#random << 5;
    return (this.#random >>> 0) / 2 ** 32 < this.#eventRate;
  }
}

function configurationOf(
  voters: readonly number[],
  learners: readonly number[],
  replicaIdMax: number,
): Configuration {
  return { voters, votersOutgoing: [], learners, replicaIdMax };
}

function changed(current: Configuration, change: MembershipChange): Configuration {
  const { voters, learners, replicaIdMax } = current;
  switch (change.kind) {
    case 'addLearner':
      return configurationOf(voters, [...learners, change.replicaId], change.replicaId);
    case 'removeLearner': {
      const left = learners.filter((id) => id !== change.replicaId);
      return configurationOf(voters, left, replicaIdMax);
    }
    case 'removeVoter': {
      const left = voters.filter((id) => id !== change.replicaId);
      return configurationOf(left, learners, replicaIdMax);
    }
    case 'joint':
      return {
        ...configurationOf(change.voters, change.learners, replicaIdMax),
        votersOutgoing: voters,
      };
  }
}
