/**
 * A slow run. Some nodes become slow and stay so, and the cluster must still do its work: serve
 * writes, keep a leader, replace it, and finish one more task. Each time limit is in proportion to
 * the slowness.
 */
import { type AdminCall, hostConfig } from '@cashe/host';
import { Arrivals, type CallType, type Way } from '../clients/arrivals.js';
import { OPERATOR } from '../clients/principals.js';
import type { SeededRandom } from '../environment/random.js';
import { commitMsOf, drawSlowness, makeSlow, type Slowness } from '../nemesis/slowness.js';
import { currentLeader, recordsAt } from '../node/members.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from './failure.js';
import type { Result, Simulation } from './recovery.js';
import { type Swarm, withLargeBlocks } from './swarm.js';

const TASKS = ['transfer', 'join', 'remove', 'compact', 'split', 'span', 'gathered'] as const;

const WAYS: readonly Way[] = ['sdk', 'proxy'];

export interface SlowRun {
  /** One for each node. A node that joins is like the first. */
  readonly slowness: readonly Slowness[];
  /** Whether the nodes are slow already when they bootstrap the cluster. */
  readonly isSlowAtStart?: boolean;
  /** How the leader and the rest of the largest minority fail for a while, if they do. */
  readonly failure?: 'crash' | 'cut' | undefined;
  readonly task?: (typeof TASKS)[number];
}

/** A step may take this long, plus the time of so many commits. */
const STEP_MS = 10_000;
const FAILOVER_COMMITS = 20;
const TASK_COMMITS = 100;
/** A leader that has been in office for so many commits has outlasted every kind of timeout. */
const TERM_COMMITS = 5;
/** The leader that the slowness surprises, one that learns its extent, and one that stays. */
const LEADERS_MAX = 3;
/** A leader waits for twice as long as its election took, in which two syncs may follow another. */
const ALONE_COMMITS = 6;
/** The longest timeout that a node grants a call. */
const CALL_MS = 60_000;
const GAP_MS_MIN = 50;
/** So many calls arrive in the time of one commit. */
const CALLS_PER_COMMIT = 2;

export function slowSwarm(random: SeededRandom, steady: Swarm): Swarm {
  const nodeCount = random.pick([3, 3, 5]);
  return {
    ...withLargeBlocks(steady),
    nodeCount,
    replicationFactor: nodeCount,
    shardCount: random.pick([1, 2]),
    hasRealTimeouts: true,
    hostConfig: {
      ...steady.hostConfig,
      splitAfterMs: Infinity,
      // A few writes cause a snapshot, and a node that joins needs one.
      snapshotTriggerBytes: 2_048,
      followerLogBytesMax: 0,
      tailBytesMax: 16 * 1024,
      applyLagBytesMax: 4 * 1024,
    },
  };
}

export function runSlow(simulation: Simulation): Promise<Result> {
  const random = simulation.random.fork();
  const { nodeCount, shardCount } = simulation.swarm;
  const tasks = TASKS.filter((task) => shardCount > 1 || (task !== 'span' && task !== 'gathered'));
  return checkSlowCluster(simulation, {
    slowness: drawSlowness(random, nodeCount),
    isSlowAtStart: random.chance(0.2),
    failure: random.pick(['crash', 'cut'] as const),
    task: random.pick(tasks),
  });
}

export function checkSlowCluster(simulation: Simulation, run: SlowRun): Promise<Result> {
  return new SlowCluster(simulation, run).check();
}

class SlowCluster {
  readonly #world: Simulation;
  readonly #run: SlowRun;
  readonly #random: SeededRandom;
  readonly #arrivals: Arrivals;
  readonly #commitMs: number;
  /** The type of the calls that keep arriving. */
  #type: CallType | undefined = 'set';

  constructor(world: Simulation, run: SlowRun) {
    this.#world = world;
    this.#run = run;
    this.#random = world.random.fork();
    this.#commitMs = commitMsOf(run.slowness);
    const traffic = { perSecond: 0, timeoutsMs: [CALL_MS], scriptMs: 0, sdkCount: 1 };
    this.#arrivals = new Arrivals(world, { ...traffic, types: ['set'], ways: WAYS });
  }

  async check(): Promise<Result> {
    const world = this.#world;
    const { failure, isSlowAtStart, slowness, task } = this.#run;
    world.trace(() => `slow run ${JSON.stringify(this.#run)}`);
    for (const node of world.nodes) node.start();
    if (!isSlowAtStart) await this.#leader();
    for (const [at, node] of world.nodes.entries()) this.#makeSlow(node, slowness[at]);
    await this.#leader();
    this.#keepCalling();
    await this.#keepsLeader();
    await this.#served('set', 'on slow nodes');
    if (failure !== undefined) await this.#failOver(failure);
    if (task !== undefined) await this.#do(task);
    await this.#served('set', 'at the end');

    this.#type = undefined;
    const { calls } = this.#arrivals;
    const last = calls.length - 1;
    await this.#until(() => calls[last]?.outcome !== undefined, 'the last call');
    await this.#until(() => world.hasConverged(), 'convergence');
    await world.verify(this.#arrivals.records);
    const { digest, stats } = world.result();
    return { digest, stats: { ...stats, calls: calls.length } };
  }

  #makeSlow(node: SimulatedNode, slowness: Slowness = {}): void {
    makeSlow(this.#world, node, slowness);
    node.slowQuorumTicks = (ALONE_COMMITS * this.#commitMs) / hostConfig({}).tickMs;
  }

  #keepCalling(): void {
    if (this.#type === undefined) return;
    this.#arrivals.arrive(this.#type);
    const gapMs = this.#random.between(0, (2 * this.#commitMs) / CALLS_PER_COMMIT);
    this.#world.time.after(Math.max(gapMs, GAP_MS_MIN), () => this.#keepCalling());
  }

  /** Writes may also succeed in the short terms of leaders that keep stepping down. */
  async #keepsLeader(): Promise<void> {
    const { nodes, time } = this.#world;
    let [term, sinceMs]: [number | undefined, number] = [undefined, time.nowMs];
    const terms = new Set<number>();
    const hasLasted = (): boolean => {
      const now = currentLeader(nodes)?.replica?.term;
      if (now === undefined || now !== term) [term, sinceMs] = [now, time.nowMs];
      for (const { replica } of nodes) if (replica?.leads) terms.add(replica.term);
      return time.nowMs - sinceMs >= TERM_COMMITS * this.#commitMs;
    };
    await this.#until(hasLasted, 'a leader that stays in office', FAILOVER_COMMITS);
    if (terms.size > LEADERS_MAX) {
      throw new SimulationFailure('liveness', `slow nodes had leaders in ${terms.size} terms`);
    }
  }

  /** Leaves a bare majority, so that the election needs each of its nodes. */
  async #failOver(failure: 'crash' | 'cut'): Promise<void> {
    const { groups, network, nodes } = this.#world;
    const leader = await this.#leader(groups.count - 1);
    const failed = nodes.length > 3 ? [leader, this.#other(leader)] : [leader];
    for (const node of failed) {
      this.#world.trace(() => `${failure} of ${node.nodeId}`);
      if (failure === 'crash') node.crash(() => false);
      for (const { nodeId } of failure === 'cut' ? nodes : []) {
        network.cut(node.nodeId, nodeId);
        network.cut(nodeId, node.nodeId);
      }
    }
    const rest = nodes.filter((node) => !failed.includes(node));
    const haveLeaders = (): boolean => groups.all.every(({ group }) => currentLeader(rest, group));
    await this.#until(haveLeaders, `leaders after a ${failure}`, FAILOVER_COMMITS);
    await this.#served('set', `after a ${failure}`);
    network.heal();
    for (const node of failed) node.start();
    await this.#until(() => failed.every(({ isUp }) => isUp), 'the restart');
  }

  async #do(task: NonNullable<SlowRun['task']>): Promise<void> {
    const world = this.#world;
    const leader = await this.#leader();
    const other = this.#other(leader);
    const { nodeId } = other;
    const meta = (): SimulatedNode['replica'] => currentLeader(world.nodes)?.replica;
    switch (task) {
      case 'transfer':
        // Healthy nodes rightly replace a leader that stalls for longer than any election timeout.
        if ((this.#run.slowness[world.nodes.indexOf(other)]?.waitMs ?? 0) >= 2_000) return;
        return this.#admin({ kind: 'transferLeadership', group: 0, nodeId });
      case 'remove':
        await this.#remove(other);
        return this.#until(() => other.isRetired, `the exit of ${nodeId}`);
      case 'join':
        return this.#join(leader, other);
      case 'compact': {
        const group = world.groups.count - 1;
        const index = world.groups.at(group)?.canon.commitIndexMax ?? 0;
        const isDone = (node: SimulatedNode): boolean =>
          (node.replicaOf(group)?.snapshotIndex ?? 0) > index;
        return this.#until(
          () => world.nodes.every(isDone),
          'a snapshot on every node',
          3 * TASK_COMMITS,
        );
      }
      case 'split': {
        const shards = (): number => new Set(meta()?.store.groups().slots).size;
        const before = shards();
        const call = { kind: 'splitGroup', group: world.groups.count - 1, into: 2 } as const;
        await this.#admin(call, () => meta()?.store.groups().split !== undefined);
        const isSplit = (): boolean => shards() > before && !meta()?.store.groups().split;
        return this.#until(isSplit, 'the end of the split', 10 * TASK_COMMITS);
      }
      case 'span':
        return this.#served('mset', 'across shards');
      case 'gathered':
        return this.#served('spanScript', 'across shards');
    }
  }

  /** A new node takes over the votes of `leaving`. */
  async #join(through: SimulatedNode, leaving: SimulatedNode): Promise<void> {
    const world = this.#world;
    const node = world.addNode();
    this.#makeSlow(node, this.#run.slowness[0]);
    node.joinThrough = through.clientAddress;
    node.start();
    await this.#until(() => node.isUp && recordsAt(node).length > 0, `${node.nodeId} to join`);
    await this.#remove(leaving);
    const votes = (): boolean =>
      world.groups.all.every((one) => node.replicaOf(one.group)?.raft.hasVote);
    await this.#until(
      () => votes() && leaving.isRetired,
      `${node.nodeId} to vote`,
      3 * TASK_COMMITS,
    );
  }

  /** A removal goes on after its call has timed out, and a repeat then finds no such member. */
  #remove(node: SimulatedNode): Promise<void> {
    const call = { kind: 'removeMember', nodeId: node.nodeId, replace: false } as const;
    return this.#admin(call, () => node.isRetired);
  }

  /** Repeats the call until it succeeds or has had its effect, as an operator would. */
  async #admin(call: AdminCall, hasBegun = (): boolean => false): Promise<void> {
    let isOver = false;
    const send = (): void => {
      if (isOver) return;
      const { nodes, time } = this.#world;
      const node = currentLeader(nodes) ?? this.#random.pick(nodes);
      const again = (): void => void time.after(this.#commitMs, send);
      if (node.calls === undefined) again();
      node.enter(() =>
        node.calls?.admin(call, OPERATOR, CALL_MS, (response) => {
          this.#world.trace(() => `${call.kind}: ${JSON.stringify(response)}`);
          if (response.result === 'rejected') again();
          else isOver = true;
        }),
      );
    };
    send();
    await this.#until(() => isOver || hasBegun(), call.kind);
    isOver = true;
  }

  /** Waits until several calls that begin from now on have succeeded, in each way. */
  async #served(type: CallType, when: string): Promise<void> {
    const { calls } = this.#arrivals;
    const first = calls.length;
    this.#type = type;
    const commits = type === 'set' ? 2 * FAILOVER_COMMITS : TASK_COMMITS;
    const isServed = (way: Way): boolean =>
      calls.slice(first).filter((call) => call.way === way && call.outcome === 'committed')
        .length >= 4;
    await this.#until(() => WAYS.every(isServed), `calls of ${type} ${when}`, commits);
  }

  async #leader(group = 0): Promise<SimulatedNode> {
    const find = (): SimulatedNode | undefined => currentLeader(this.#world.nodes, group);
    await this.#until(() => find() !== undefined, 'a leader');
    return find() as SimulatedNode;
  }

  #other(than: SimulatedNode): SimulatedNode {
    return this.#random.pick(this.#world.nodes.filter((node) => node !== than));
  }

  async #until(done: () => boolean, what: string, commits: number = TASK_COMMITS): Promise<void> {
    const { time } = this.#world;
    const startMs = time.nowMs;
    await this.#world.poll(done, STEP_MS + commits * this.#commitMs, what);
    const taken = ((time.nowMs - startMs) / this.#commitMs).toFixed(1);
    this.#world.trace(() => `waited as long as ${taken} commits for ${what}`);
  }
}
