/**
 * One simulation run. The safety phase injects faults. The liveness phase heals them all, and the
 * cluster must then elect leaders, serve requests and converge within fixed time limits, and keep
 * serving while some links stay broken.
 */
import { type AccessPolicy, openPolicy, type Settings } from '@cashe/codec';
import type { Founder } from '@cashe/server/simulation';
import { checkExactlyOnce } from '../checker/exactly-once.js';
import { History } from '../checker/history.js';
import { checkLinearizability, linearizabilityLimits } from '../checker/linearizability.js';
import type { BlockingClient } from '../clients/blocking-client.js';
import { type CallRecord, describe } from '../clients/call-record.js';
import { Operator } from '../clients/operator.js';
import { Network } from '../environment/network.js';
import { SeededRandom } from '../environment/random.js';
import { VirtualTime } from '../environment/virtual-time.js';
import { BrokenLinks } from '../invariants/broken-links.js';
import { checkNotCommitted } from '../invariants/call-check.js';
import { Groups } from '../invariants/groups.js';
import {
  checkLeaderStability,
  haveAcknowledged,
  missingEntries,
} from '../invariants/leader-stability.js';
import { watchService } from '../invariants/service-check.js';
import { LeaderTransferNemesis } from '../nemesis/leader-transfer-nemesis.js';
import { MembershipNemesis } from '../nemesis/membership-nemesis.js';
import { Nemesis } from '../nemesis/nemesis.js';
import { OperatorNemesis } from '../nemesis/operator-nemesis.js';
import { type FetchEvent, Traps } from '../nemesis/traps.js';
import { currentLeader, replicaName, runningMembers } from '../node/members.js';
import { SimNode } from '../node/sim-node.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from './failure.js';
import { namesOf, RunClients } from './run-clients.js';
import { plannedSwarm, type RunPlan } from './run-plan.js';
import type { RunStats } from './run-stats.js';
import type { Swarm } from './swarm.js';
import { type Delays, INSTANT } from './swarm-timing.js';
import { settingsOf } from './swarm-workload.js';
import type { World } from './world.js';

/**
 * After healing, each group must have a leader with a committed entry of its term within this time.
 */
const LEADER_WITHIN_MS = 5_000;
/** Extra time if the cluster has not bootstrapped yet: the timeout of a lost bootstrap request. */
const BOOTSTRAP_REQUEST_MS = 5_000;
/**
 * Deadline of the final test calls through each node. A follower can need this long to catch up
 * with the smallest replication window (two appends of 1 KiB).
 */
const RESPONSES_WITHIN_MS = 15_000;
const CONVERGENCE_WITHIN_MS = 20_000;
/**
 * The time limit for convergence restarts whenever the followers' total lag has shrunk by this many
 * entries.
 */
const CAUGHT_UP_ENTRIES_MIN = 500;
/** Time limit for membership to converge: lost members removed, joins and removals completed. */
const MEMBERS_WITHIN_MS = 30_000;
/**
 * Time limit for pending leader transfers to end. A transfer makes a single attempt, however long
 * its request's deadline is.
 */
const TRANSFERS_WITHIN_MS = 5_000;
/**
 * Time limit for watchers to catch up. It exceeds the timeout after which a watcher leaves a silent
 * node.
 */
const WATCHERS_WITHIN_MS = 20_000;
/**
 * Time limit for a client that blocked during the faults. It exceeds the deadline of a lost poll.
 */
const UNBLOCKED_WITHIN_MS = 10_000;
/** Time limit for waking a client in a healthy cluster. It is shorter than one poll. */
const WOKEN_WITHIN_MS = 3_000;
const BLOCK_MS = 100;
/** How often to evaluate a condition that inspects the whole cluster. */
const POLL_MS = 10;
/** Time limit for all pending calls to settle. Every call times out or is cancelled before that. */
const SETTLE_WITHIN_MS = 15_000;
/**
 * Search limit of the linearizability checker. A key that exceeds it is only counted as
 * inconclusive, since its calls were also checked against the log.
 */
const SEARCH_LIMITS = { ...linearizabilityLimits, configsMax: 20_000 };
/** Events between checks of all replicas, for each node and group. */
const CHECK_EVENTS = 24;
/** Events between full scans of all stores. */
const STORE_CHECK_EVENTS = 20_000;

export type Tracer = (atMs: number, line: string) => void;

export interface SimulationResult {
  readonly stats: RunStats;
  readonly digest: string;
}

export class Simulation implements World {
  readonly time: VirtualTime = new VirtualTime();
  readonly random: SeededRandom;
  readonly swarm: Swarm;
  delays: Delays;
  readonly network: Network;
  readonly traps: Traps = new Traps();
  readonly fetchTraps: Traps<FetchEvent> = new Traps();
  readonly history: History = new History();
  readonly nodes: SimNode[] = [];
  readonly founders: readonly Founder[];
  readonly settings: Settings;
  readonly access: AccessPolicy = openPolicy;
  readonly #skipFaults: ReadonlySet<number>;
  #faultCount = 0;
  readonly #nemesis: Nemesis;
  readonly #membership: MembershipNemesis;
  readonly #operators: OperatorNemesis;
  readonly #transfers: LeaderTransferNemesis;
  readonly groups: Groups;
  #clients: RunClients | undefined;
  #undecided = 0;
  #nextCheck = 0;
  readonly #tracer: Tracer | undefined;
  #failure: SimulationFailure | undefined;
  #stepped: SimulatedNode | undefined;

  constructor(plan: RunPlan, tracer: Tracer | undefined) {
    this.#tracer = tracer;
    this.random = new SeededRandom(plan.seed);
    this.#skipFaults = plan.skipFaults;
    this.swarm = plannedSwarm(this.random.fork(), plan);
    this.delays = this.swarm.delays;
    this.network = new Network(this.time, this.random.fork(), this.swarm.network);
    const { nodeCount } = this.swarm;
    for (let index = 0; index < nodeCount; index += 1) this.addNode();
    this.founders = this.nodes.map(({ nodeId, clientAddress, raftAddress }) => {
      return { id: nodeId, client: clientAddress, raft: raftAddress };
    });
    const { keyGroups, redisHash, replicationFactor } = this.swarm;
    const slotHash = redisHash === 'at bootstrap' ? 'redis' : 'murmur3';
    const initial = { ...settingsOf(this.swarm, replicationFactor), keyGroups, slotHash } as const;
    // A transaction over several slots would hold the automatic splits of a single shard.
    this.settings = this.swarm.spanClients > 0 ? { ...initial, autoSplit: 'on' } : initial;
    const { settings, access } = this;
    const { shardCount } = this.swarm;
    const genesis = { groupCount: shardCount === 1 ? 1 : shardCount + 1, settings, access };
    this.groups = new Groups(genesis, nodeCount, this.history);
    this.groups.ttlCheck.clockErrorMs = () => {
      return this.nodes.reduce((sum, { clock }) => sum + clock.errorMs(), 0);
    };
    this.groups.ttlCheck.wallErrorMs = () => {
      if (settings.ttlAfterRestart === 'reset') return 0;
      return this.nodes.reduce((sum, { clock }) => sum + clock.wallErrorMs, 0);
    };
    // Create the fault injectors before the clients. Both fork `random`, and this order keeps the
    // faults the same when a replay uses fewer clients.
    this.#nemesis = new Nemesis(this, namesOf(this));
    this.#membership = new MembershipNemesis(this);
    this.#operators = new OperatorNemesis(this);
    this.#transfers = new LeaderTransferNemesis(this);
    this.trace(() => `swarm ${JSON.stringify(this.swarm)}`);
  }

  async run(): Promise<SimulationResult> {
    for (const node of this.nodes) node.start();
    const nemesis = this.#nemesis;
    const clients = new RunClients(this);
    this.#clients = clients;
    clients.start();
    nemesis.start();
    this.#membership.start();
    this.#operators.start();
    this.#transfers.start();
    if (this.swarm.isServiceChecked) watchService(this);
    await this.pass(this.swarm.safetyMs);
    this.trace(() => 'everything is healed');
    this.#membership.stop();
    this.#operators.stop();
    this.#transfers.stop();
    nemesis.heal();
    this.delays = INSTANT.delays;
    const operator = new Operator(this);
    operator.start();
    clients.stop();
    const leaderMs =
      LEADER_WITHIN_MS + (this.groups.meta.canon.hasLeaders ? 0 : BOOTSTRAP_REQUEST_MS);
    await this.poll(() => this.#hasLeaders(), leaderMs, 'a leader');
    await this.until(() => clients.openCalls === 0, SETTLE_WITHIN_MS, 'responses to all calls');
    await this.#untilInOrder(operator);
    const haveEnded = (): boolean => !this.#transfers.isInFlight();
    await this.until(haveEnded, TRANSFERS_WITHIN_MS, 'the end of all transfers');
    const haveWritten = (): boolean => {
      return this.groups.all.every(({ group }) => haveAcknowledged(this.nodes, group));
    };
    const what = 'the acknowledgements of all voters';
    await this.#whileCloser(haveWritten, CONVERGENCE_WITHIN_MS, () => what);
    await this.#wakeBlocked(clients.blocking);
    await checkLeaderStability(this, (ms) => this.pass(ms));
    await this.#probe(clients);
    await this.#probeOverBrokenLinks(clients);
    await this.until(clients.watchersCaughtUp(), WATCHERS_WITHIN_MS, 'watchers catching up');
    clients.stopWatching();
    await this.verify(clients.records);
    return this.result();
  }

  result(): SimulationResult {
    return { stats: this.stats(), digest: this.#digest() };
  }

  /**
   * Waits for the cluster to converge. Automatic splits and merges run one at a time with replica
   * moves in between. So do the moves of a change of the key groups, of which each pair of shards
   * can have one. Each such step renews the time limit, but only so often.
   */
  async #untilInOrder(operator: Operator): Promise<void> {
    const inOrder = (): boolean => operator.unfinished() === undefined;
    const what = (): string => `membership convergence: ${operator.unfinished()}`;
    const shards = (): number => this.groups.all.filter(({ ledger }) => ledger.hasSlots).length;
    const keyMoves = (): number =>
      Math.max(...this.nodes.map(({ replica }) => replica?.store.slots.keys.moves.count ?? 0));
    const { count } = this.groups;
    for (let left = 2 * (this.nodes.length + count) + count ** 2; !inOrder(); left -= 1) {
      const [shardsBefore, movesBefore] = [shards(), keyMoves()];
      const hasChanged = (): boolean =>
        left > 0 && (shards() !== shardsBefore || keyMoves() > movesBefore);
      await this.#whileCloser(() => inOrder() || hasChanged(), MEMBERS_WITHIN_MS, what);
    }
  }

  /**
   * Like `until`, but renews the time limit while followers are catching up. With one entry per
   * message and a reordering network, catching up is slow.
   */
  async #whileCloser(done: () => boolean, withinMs: number, what: () => string): Promise<void> {
    const missing = (): number => {
      return this.groups.all.reduce((sum, { group }) => sum + missingEntries(this.nodes, group), 0);
    };
    while (!done()) {
      const enough = missing() - CAUGHT_UP_ENTRIES_MIN;
      await this.poll(() => done() || missing() < enough, withinMs, what);
    }
  }

  /** Checks that a push wakes the clients that are still blocked, and then ones that block now. */
  async #wakeBlocked(clients: readonly BlockingClient[]): Promise<void> {
    if (clients.length === 0) return;
    const areServed = (): boolean => clients.every(({ isServed }) => isServed);
    for (const client of clients) client.push();
    await this.until(areServed, UNBLOCKED_WITHIN_MS, 'elements for the blocked clients');
    for (const client of clients) client.blockAlone();
    await this.pass(BLOCK_MS);
    for (const client of clients) client.push();
    await this.until(areServed, WOKEN_WITHIN_MS, 'the wake-up of blocked clients');
    for (const client of clients) client.leave();
  }

  /** Like `until`, for a condition that is too costly to evaluate after every event. */
  poll(done: () => boolean, withinMs: number, what: string | (() => string)): Promise<void> {
    let nextMs = 0;
    const isDone = (): boolean => {
      if (this.time.nowMs < nextMs) return false;
      nextMs = this.time.nowMs + POLL_MS;
      return done();
    };
    return this.until(isDone, withinMs, what);
  }

  #checkStores(): void {
    const { blockingClients, commandClients, spanClients } = this.swarm;
    this.groups.checkStores(this.nodes, blockingClients + commandClients + spanClients > 0);
  }

  /** Final checks: all replicas must converge and the whole client history must be valid. */
  async verify(records: readonly CallRecord[]): Promise<void> {
    const hasConverged = (): boolean => this.hasConverged();
    await this.#whileCloser(hasConverged, CONVERGENCE_WITHIN_MS, () => 'convergence');
    this.groups.checkReplicas(this.nodes);
    this.#checkStores();
    this.groups.checkDeleted();
    checkNotCommitted(records, this.groups);
    this.#checkHistory();
    this.groups.spans.check();
  }

  /** Statistics of the run so far. */
  stats(): RunStats {
    const records = this.#clients?.records ?? [];
    return {
      virtualMs: this.time.nowMs,
      events: this.time.events,
      calls: records.length,
      unknown: records.filter(({ outcome }) => outcome === 'unknown').length,
      staleResponses: this.groups.staleResponses,
      elections: this.groups.elections,
      faultCount: this.#faultCount,
      faults: new Map<string, number>([
        ...this.#nemesis.counts,
        ...this.#membership.counts,
        ...this.#operators.counts,
        ...this.#transfers.counts,
      ]),
      sharding: this.groups.coverage.counts,
      undecided: this.#undecided,
    };
  }

  addNode(): SimNode {
    const node = new SimNode(this, this.nodes.length);
    this.nodes.push(node);
    return node;
  }

  stepped(node: SimulatedNode): void {
    this.#stepped = node;
  }

  nextFault(): number | undefined {
    this.#faultCount += 1;
    return this.#skipFaults.has(this.#faultCount) ? undefined : this.#faultCount;
  }

  fail(failure: SimulationFailure): void {
    this.#failure ??= failure;
  }

  trace(line: () => string): void {
    this.#tracer?.(this.time.nowMs, line());
  }

  /** Advances the simulation by `ms`. */
  async pass(ms: number): Promise<void> {
    let isOver = false;
    this.time.after(ms, () => {
      isOver = true;
    });
    await this.until(() => isOver, ms + 1, 'time to pass');
  }

  /** Runs until `done` returns true. Fails the run if that takes longer than `withinMs`. */
  async until(done: () => boolean, withinMs: number, what: string | (() => string)): Promise<void> {
    const endMs = this.time.nowMs + withinMs;
    while (!done()) {
      if (!this.time.step() || this.time.nowMs > endMs) {
        this.#traceReplicas();
        const missing = typeof what === 'string' ? what : what();
        throw new SimulationFailure(
          'liveness',
          `timed out after ${withinMs} ms waiting for ${missing}`,
        );
      }
      // Nodes use promises only while starting or leaving, and so does the SDK's driver. Drain them
      // before the next event, so that the run stays deterministic.
      if (this.#clients?.takeSettled() || this.nodes.some(({ isBooting }) => isBooting)) {
        await new Promise<void>((resolve) => setImmediate(resolve));
      }
      if (this.#stepped !== undefined) this.groups.stepped(this.#stepped);
      this.#stepped = undefined;
      if (this.time.events >= this.#nextCheck) {
        this.#nextCheck = this.time.events + CHECK_EVENTS * this.nodes.length * this.groups.count;
        this.groups.checkReplicas(this.nodes);
      }
      if (this.time.events % STORE_CHECK_EVENTS === 0) this.#checkStores();
      if (this.#failure !== undefined) throw this.#failure;
    }
  }

  #traceReplicas(): void {
    for (const node of this.nodes) {
      const { stalled } = node.cluster?.host ?? {};
      for (const { group } of this.groups.all) {
        const view = { stalled, ...node.replicaOf(group)?.raft.status() };
        this.trace(() => `${replicaName(node.nodeId, group)} ${JSON.stringify(view)}`);
      }
    }
  }

  #hasLeaders(): boolean {
    return this.groups.all.every(({ group }) => currentLeader(this.nodes, group) !== undefined);
  }

  async #probe(clients: RunClients): Promise<void> {
    const members = runningMembers(this.nodes);
    const probe = clients.probe(members, RESPONSES_WITHIN_MS);
    const withinMs = 3 * members.length * RESPONSES_WITHIN_MS;
    await this.until(() => probe.isDone(), withinMs, 'probe responses from every node');
    const rejected = probe.rejected();
    if (rejected !== undefined) throw new SimulationFailure('liveness', describe(rejected));
  }

  async #probeOverBrokenLinks(clients: RunClients): Promise<void> {
    const links = new BrokenLinks(this);
    if (!links.isPossible) return;
    await links.cut(clients.resumeSpans());
    clients.stop();
    await this.until(() => clients.openCalls === 0, SETTLE_WITHIN_MS, 'responses to all calls');
    await this.#probe(clients);
    await links.heal();
  }

  hasConverged(): boolean {
    const members = runningMembers(this.nodes);
    return this.groups.all.every(({ group }) => {
      const last = currentLeader(members, group)?.replicaOf(group)?.raft.status().lastIndex;
      return members.every((node) => {
        const replica = node.replicaOf(group);
        if (replica === undefined) return group > 0;
        if (replica.store.spans.prepared !== undefined) return false;
        return replica.store.appliedIndex === last && replica.raft.status().lastIndex === last;
      });
    });
  }

  #checkHistory(): void {
    // Sets with an unknown outcome that never reached the log can be left out of the search.
    const ops = this.history.ops.filter(({ key, kind, outcome, value }) => {
      if (kind !== 'set' || outcome !== 'unknown') return true;
      return this.groups.ledgerOf(key).setOf(value ?? '') !== undefined;
    });
    for (const result of [checkLinearizability(ops, SEARCH_LIMITS), checkExactlyOnce(ops)]) {
      if (result.kind === 'violation') throw new SimulationFailure('safety', result.text);
      if (result.kind === 'inconclusive') this.#undecided += result.keys.length;
    }
  }

  #digest(): string {
    for (const { group } of this.groups.all) {
      const digest = currentLeader(this.nodes, group)?.replicaOf(group)?.store.digest();
      this.time.note(digest?.high ?? 0);
      this.time.note(digest?.low ?? 0);
    }
    return this.time.hash.toString(16).padStart(8, '0');
  }
}
