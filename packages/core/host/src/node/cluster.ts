/**
 * A cluster member: ties together the node's replicas, peers and admin logic. It depends only on
 * stable storage and ports, so the simulator runs exactly this code.
 */

import {
  commandLimitMs,
  type GroupLeader,
  isOpenPolicy,
  packSlots,
  type Settings,
  type StepProgress,
} from '@cashe/codec';
import type { SoftState } from '@cashe/raft';
import { GROUPS_MAX, type NodeRecord, retiredGroups } from '@cashe/store';
import { Admin } from '../admin/admin.js';
import type { ReplicaView } from '../context/replica-context.js';
import { Host } from '../loop/host.js';
import { DRAINED_REPORT_MS, DrainReporter } from '../membership/client-drain.js';
import { memberViews } from '../membership/member-views.js';
import { trackRecordedFormat } from '../membership/recorded-format.js';
import { GroupHeartbeats } from '../placement/group-heartbeats.js';
import { KeyLearner } from '../placement/key-learning.js';
import { LeaderRebalancer } from '../placement/leader-rebalancer.js';
import { hostsOf } from '../placement/replica-hosts.js';
import { SlotMigration } from '../placement/slot-migration.js';
import { HOLD_REPORT_MS, HoldReporter } from '../placement/split-holds.js';
import { splitLeaderTransfers } from '../placement/split-leaders.js';
import type { GroupNotice, PeerIntroduction, ReplicaAddress, ReplicaPlace } from '../ports.js';
import { HistoryMonitor } from '../replica/history-monitor.js';
import type { Replica } from '../replica/replica.js';
import { byNode, type GroupView, type HelloView, type TopologyView } from '../requests/calls.js';
import { DETOUR_STEP_MS, Detours } from '../requests/detours.js';
import { callLeader } from '../requests/leader-calls.js';
import { Leaderless } from '../requests/leaderless.js';
import { LeadershipLog } from '../telemetry/leadership-log.js';
import { groupsWith } from '../watch/slot-history.js';
import type { ClusterIdentity, ClusterPorts } from './cluster-ports.js';
import { type HostCondition, replicaCondition } from './condition.js';
import { groupConfig } from './group-config.js';
import { GroupLeaders } from './group-leaders.js';
import { HelloCache } from './hello-cache.js';
import { LocalReplicas } from './local-replicas.js';
import { Peers } from './peers.js';

/** Interval between leader rebalance checks, long enough for the previous transfer to settle. */
const LEADER_REBALANCE_TICKS = 200;
/**
 * Interval between checks for a replica that has lost log entries. It is shorter than a heartbeat
 * interval, so the loss is noticed before the leader can repair it.
 */
const HISTORY_CHECK_TICKS = 2;

export class Cluster {
  readonly host: Host;
  /** Returns the log format in this node's membership record, or 0 without one. */
  readonly recordedFormat: () => number;
  readonly #identity: ClusterIdentity;
  readonly #ports: ClusterPorts;
  readonly #peers: Peers;
  readonly #replicas: LocalReplicas;
  readonly #groupHeartbeats: GroupHeartbeats;
  readonly #leaders: GroupLeaders;
  readonly #admin: Admin;
  readonly #leadershipLog: LeadershipLog;
  readonly #migration: SlotMigration;
  readonly #history: HistoryMonitor;
  readonly #holds: HoldReporter;
  readonly #drain: DrainReporter | undefined;
  readonly #keyLearner: KeyLearner;
  readonly #hellos: HelloCache;
  readonly #rebalancer: LeaderRebalancer;
  #newLeaderAtMs = 0;
  readonly #detours: Detours;
  /** The groups whose local replica knows no leader, with the term in which that was reported. */
  readonly #leaderlessTerms = new Map<number, number>();
  /**
   * True while this node has joined but has not yet applied the meta group entry that admitted it.
   */
  #isNew = true;
  #serving = false;
  #ticks = 0;
  #groupsTendedAtMs = Number.NEGATIVE_INFINITY;
  #removed = false;

  private constructor(
    identity: ClusterIdentity,
    ports: ClusterPorts,
    host: Host,
    replicas: LocalReplicas,
  ) {
    this.#identity = identity;
    this.#keyLearner = new KeyLearner(
      () => this.#meta(),
      ports.clock,
      (call) => {
        ports.calls.admin(call, byNode(identity.nodeId), HOLD_REPORT_MS, () => undefined);
      },
    );
    this.#ports = ports;
    this.host = host;
    this.#replicas = replicas;
    this.recordedFormat = trackRecordedFormat(this.#meta(), identity.nodeUid);
    this.#hellos = new HelloCache(identity, ports.config.payloadBytesDefault);
    this.#peers = new Peers(identity, this.#meta().store.placement());
    this.#groupHeartbeats = new GroupHeartbeats({
      nowMs: () => ports.clock.nowMs(),
      self: identity.replicaId,
      others: () => this.#peers.otherMetaReplicas(),
      send: (notice) => ports.transport.send(0, notice),
      onReport: () => {
        if (this.#meta().leads) this.#admin.pace.notify();
      },
      onLeader: (group) => this.#onLeader(group),
      onConfiguration: () => ports.calls.topologyListeners.emit(undefined),
    });
    this.#leaders = new GroupLeaders({
      ...ports,
      identity,
      host,
      peers: this.#peers,
      heartbeats: this.#groupHeartbeats,
    });
    this.#detours = new Detours({
      transport: ports.transport,
      log: ports.log,
      others: () => (this.#removed ? [] : this.#peers.otherMetaReplicas()),
      reachesLeader: (group) => this.#leaders.reachesLeader(group),
    });
    this.#leadershipLog = new LeadershipLog(ports.log, ports.clock);
    this.#history = new HistoryMonitor(ports.log, (one) => this.#peers.byReplica(one)?.nodeId);
    const replicaOf = (group: number): Replica | undefined => host.replicas.get(group);
    this.#migration = new SlotMigration({
      clock: ports.clock,
      log: ports.log,
      freeBytes: ports.memory?.freeBytes,
      appliedBytes: () => replicas.appliedBytes,
      replicaOf,
    });
    this.#holds = new HoldReporter(this.#meta(), ports.clock, (holds) => {
      const call = { kind: 'holdSplits', holds } as const;
      ports.calls.admin(call, byNode(identity.nodeId), HOLD_REPORT_MS, () => undefined);
    });
    this.#drain =
      ports.clientDrain &&
      new DrainReporter(this.#meta(), ports.clock, ports.clientDrain, () => {
        const call = { kind: 'reportDrained', nodeId: identity.nodeId } as const;
        ports.calls.admin(call, byNode(identity.nodeId), DRAINED_REPORT_MS, () => undefined);
      });
    this.#rebalancer = new LeaderRebalancer({
      self: identity.replicaId,
      slowSyncTicks: ports.config.slowSyncMs / ports.config.tickMs,
      peers: this.#peers,
      replicaOf,
      leaderOf: (group) => this.#peers.byReplica(this.#leaders.leadership(group).address),
    });
    this.#admin = new Admin(
      {
        clock: ports.clock,
        log: ports.log,
        clusterId: identity.clusterId,
        genesisRecord: identity.genesisRecord,
        membershipMs: ports.config.membershipMs,
        splitAfterMs: ports.config.splitAfterMs,
        memory: ports.memory ?? {},
        drainMs: ports.clientDrain?.timeoutMs,
        tickMs: ports.config.tickMs,
        tlsOn: ports.access.tlsOn,
        settingsError: ports.settingsError,
        ownMemoryBudget: { nodeId: identity.nodeId, roomBytes: ports.roomBytes ?? 0 },
        otherMemoryBudgets: () => this.#peers.memoryBudgets(),
        genesis: { ...identity.genesis(0), formatVersion: identity.initialFormat },
        initialFactor: identity.genesis(0).settings.replicationFactor,
        wasBootstrappedOpen: isOpenPolicy(identity.genesis(0).access),
        get groupCount(): number {
          return metaOf(host).store.groups().count;
        },
        replicas: () => host.replicas.values(),
        reported: (group) => this.#groupHeartbeats.of(group),
        places: () => this.#activePlaces(),
        wake: () => host.wake(),
      },
      this.#meta(),
    );
  }

  /** Loads every replica from storage. Nothing runs until `start`. */
  static async load(identity: ClusterIdentity, given: ClusterPorts): Promise<Cluster> {
    const { groupCount, genesis } = identity;
    const { valueBytesMax } = genesis(0).settings;
    const ports = { ...given, config: groupConfig(given.config, groupCount, valueBytesMax) };
    let cluster: Cluster | undefined;
    const host: Host = new Host({
      ...ports,
      members: () => metaOf(host).store.nodes(),
      commandMsMax: () => commandLimitMs(metaOf(host).store.settings()),
      replicaId: identity.replicaId,
      peers: () => (cluster === undefined ? [] : cluster.#peers.others()),
      isKnown: (replica) => cluster?.knows(replica) === true,
      onOwnPause: (ms) => ports.calls.silence.setOwn(ms),
      onDeadlinesHeld: (ms) => ports.calls.silence.hold(ms),
      onPeerPause: () => cluster?.onPeerPause(),
      onPaused: (pause) => ports.calls.pauseListeners.emit(pause),
      onNotice: (notice) => cluster?.onNotice(notice),
      onTick: (ticks) => cluster?.onTick(ticks),
      isIdle: () => cluster?.isIdle === true,
      onTurn: () => cluster?.onTurn() === true,
    });
    const replicas = new LocalReplicas(identity, ports, host, {
      delaysNewReplicas: (group) => group === 0 && cluster?.delaysJoiningNodes === true,
      holdSplits: (holds) => ports.calls.holdSplits(holds),
      callLeader: (...call) => callLeader(ports.calls, ...call),
      executorOf: (group) => host.replicas.get(group)?.executor,
      keyObserver: () => (cluster === undefined ? undefined : cluster.#keyLearner),
      onLeadership: (replica, state) => cluster?.onLeadership(replica, state),
      onMembership: () => cluster?.onMembership(),
      watchedIn: (group) => host.replicas.get(group)?.changes.watched ?? [],
    });
    await replicas.load();
    cluster = new Cluster(identity, ports, host, replicas);
    return cluster;
  }

  /** Starts the node's main loop. The transport must already be attached. */
  start(): void {
    const { calls, clock, transport } = this.#ports;
    const groupCount = (): number => this.#knownGroupCount;
    calls.attach({
      nodeId: this.#identity.nodeId,
      initialGroupCount: this.#identity.groupCount,
      get groupCount(): number {
        return groupCount();
      },
      replicas: this.host.replicas,
      pauses: this.host.pauses,
      memory: this.host.context.nodeMemory,
      admin: this.#admin,
      guard: this.#meta().access,
      transport,
      leaderless: new Leaderless({
        nodeId: this.#identity.nodeId,
        nowMs: () => clock.nowMs(),
        placesOf: (group) =>
          this.#leaders.places(this.#meta().store).filter((place) => place.group === group),
        isConnected: (place) => transport.isConnected(place),
        hasMoved: () => this.#hasMoved(),
        rolledBack: (group) => this.host.replicas.get(group)?.raft.status().rolledBackVoters ?? [],
        mayView: (origin) => this.#meta().access.mayView(origin),
      }),
      detours: this.#detours,
      reachesLeader: (group) => this.#leaders.reachesLeader(group),
      reported: (group) => this.#groupHeartbeats.of(group),
      hello: () => this.hello(),
      groupsWith: (slot) =>
        groupsWith(this.#meta().store.groups(), this.#groupHeartbeats.groupCount, slot),
      holdSplits: (holds) => this.#holds.observe(holds),
      topology: () => this.topology(),
      leaders: () => this.leaders(),
      leaderOf: (group) => this.#leaders.remoteLeaderOf(group),
      serving: () => this.#serving,
      isNew: () => this.#isNew,
    });
    this.onMembership();
    this.host.start();
  }

  settings(): Settings {
    return this.#meta().store.settings();
  }

  members(): readonly NodeRecord[] {
    return this.#peers.all();
  }

  /**
   * Describes the problem while a local replica has lost log entries or has diverged. The text
   * completes the status message "this node waits for …".
   */
  get historyError(): string | undefined {
    return this.#history.waitingFor;
  }

  knows(replica: ReplicaAddress): boolean {
    return this.#peers.byReplica(replica) !== undefined;
  }

  get delaysJoiningNodes(): boolean {
    return this.#admin.delaysJoiningNodes;
  }

  /** Whether this node's peer address differs from the one in its membership record. */
  #hasMoved(): boolean {
    const { nodeUid, raftAddress } = this.#identity;
    const record = this.#peers.all().find((node) => node.nodeUid === nodeUid);
    return raftAddress !== undefined && record !== undefined && record.raftAddress !== raftAddress;
  }

  #meta(): Replica {
    return metaOf(this.host);
  }

  /** The number of groups in the meta group state that this node has applied. */
  get #groupCount(): number {
    return this.#meta().store.groups().count;
  }

  /**
   * The number of groups, including shards known only from their leaders' reports, in case this
   * node has not applied a split yet.
   */
  get #knownGroupCount(): number {
    return Math.max(this.#groupCount, this.#groupHeartbeats.groupCount);
  }

  // ---- views ----

  hello(): HelloView {
    const { store, replicaId } = this.#meta();
    return this.#hellos.of(store, replicaId);
  }

  topology(): TopologyView {
    const { clusterId } = this.#identity;
    const meta = this.#meta();
    return {
      clusterId,
      appliedIndex: meta.store.appliedIndex,
      groupCount: this.#groupCount,
      members: memberViews(meta, this.#isNew ? this.#peers.all() : undefined),
      leaders: this.leaders(),
      replicas: this.#activePlaces(),
      slots: packSlots(meta.store.groups().slots),
      keyGroups: meta.store.slots.keys.groups.routingText || undefined,
      usesRedisHash: meta.store.settings().slotHash === 'redis' || undefined,
      isResharding: meta.store.groups().split !== undefined,
    };
  }

  /**
   * Retired shards are not listed. The backup command of earlier releases notices a merge only by
   * the number of listed groups.
   */
  #activePlaces(): ReplicaPlace[] {
    const retired = retiredGroups(this.#meta().store.groups());
    return this.#leaders.places(this.#meta().store).filter(({ group }) => !retired.includes(group));
  }

  leaders(): GroupLeader[] {
    return Array.from({ length: this.#knownGroupCount }, (_, group) =>
      this.#leaders.leaderOf(group),
    );
  }

  #activeReplicas(): Replica[] {
    const retired = retiredGroups(this.#meta().store.groups());
    return [...this.host.replicas.values()].filter(({ group }) => !retired.includes(group));
  }

  groups(): GroupView[] {
    return this.#activeReplicas().map((replica) => ({
      group: replica.group,
      raft: replica.raft.status(),
      leader: this.#leaders.leaderOf(replica.group),
      digest: replica.store.digest(),
      snapshotIndex: replica.snapshotIndex,
      snapshots: replica.snapshots.history,
      libraries: replica.store.keyView(0).libraries,
      arriving: replica.snapshots.install.arriving,
      stats: { ...replica.store.stats(), entries: replica.store.keyCount() },
      hits: replica.lookups.hits,
      misses: replica.lookups.misses,
      crossSlots: replica.lookups.crossSlots,
      rejectedLoads: replica.caching.loads.rejectedCount,
      leaseHolders: replica.caching.leases.holderCount,
      watchedBytes: replica.changes.bytes,
      slots: replica.store.slots.count,
    }));
  }

  loadTokenBytes(): number {
    return this.host.context.loadMemory.bytes;
  }

  steps(): StepProgress[] {
    return this.#activeReplicas().flatMap(({ staleness }) => staleness.work ?? []);
  }

  /** The state that readiness checks evaluate. */
  condition(): HostCondition {
    const { config } = this.#ports;
    return {
      stalled: this.host.stalled,
      stallCount: this.host.stallCount,
      syncWaitingMs: this.host.commit.waitingMs(),
      tickMs: config.tickMs,
      log: this.#ports.wal.status(),
      replicas: this.#activeReplicas().map((one) => replicaCondition(one, config)),
      failures: this.host.failures,
      isNew: this.#isNew,
      historyError: this.historyError,
      placementWaits: this.#meta().leads ? this.#admin.waitsFor.length : 0,
    };
  }

  // ---- events ----

  onLeadership(replica: ReplicaView, state: SoftState): void {
    const { group } = replica;
    const { role, term } = state;
    const leader = this.#leaders.leaderOf(group).nodeId;
    // A voter that is cut off from its leader changes its role with every lost pre-vote and every
    // stall. Listeners would give up their calls each time, before a detour could return the
    // response. `leader` does not show the loss, because it may come from a shard's last report.
    const isLeaderless = state.leaderId === 0 || leader === '';
    const isNews = !isLeaderless || this.#leaderlessTerms.get(group) !== term;
    if (isLeaderless) this.#leaderlessTerms.set(group, term);
    else this.#leaderlessTerms.delete(group);
    this.#ports.observer?.leadership(group, state);
    if (isNews) {
      this.#leadershipLog.note({ group, role, term, leader });
      this.#onLeader(group);
    } else {
      this.#ports.calls.topologyListeners.emit(undefined);
    }
    if (role === 'leader') {
      this.#reportShard(replica);
      this.#updateReach();
    }
    this.#updateServing();
  }

  /** Transactions that one change of leader has sent back must not meet the next. */
  #yieldsToSpans(): boolean {
    const nowMs = this.#ports.clock.nowMs();
    const replicas = [...this.host.replicas.values()];
    return replicas.some(({ executor }) => nowMs < this.#newLeaderAtMs + executor.restMs(nowMs));
  }

  #onLeader(group: number): void {
    const leader = this.#leaders.leaderOf(group);
    if (leader.nodeId !== '') this.#newLeaderAtMs = this.#ports.clock.nowMs();
    this.#ports.calls.leaderListeners.emit(leader);
    this.#ports.calls.topologyListeners.emit(undefined);
  }

  /**
   * Handles a shard leader's status report. Only reports from other members are accepted, because
   * replicas are placed and deleted based on them.
   */
  onNotice(notice: GroupNotice): void {
    const { from, about } = notice;
    if (from === this.#identity.replicaId || !this.knows({ group: 0, replicaId: from })) return;
    if (about.group > 0 && about.group < GROUPS_MAX) this.#groupHeartbeats.receive(notice);
  }

  /**
   * Reports a shard that this node leads. The meta group needs no report, since every node has a
   * replica.
   */
  #reportShard({ group }: ReplicaView): void {
    const replica = this.host.replicas.get(group);
    if (group === 0 || !replica?.leads) return;
    this.#groupHeartbeats.report(replica, replica.leadership.demandMeter);
  }

  #updateReach(): void {
    this.#migration.updateReach(this.host.replicas.values(), (group) =>
      this.#groupHeartbeats.of(group),
    );
  }

  onMembership(): void {
    const meta = this.#meta();
    const { store } = meta;
    const nodes = store.nodes();
    // Until the log arrives, a joining node's store lists only the cluster's initial members. So
    // keep using the member list from the response to its join request.
    const knowsItself = nodes.some((node) => node.replicaId === this.#identity.replicaId);
    if (knowsItself) {
      this.#isNew = false;
      this.#peers.replace(nodes, store.placement());
      this.#replicas.follow(store);
    }
    for (const { group, raft } of this.host.replicas.values()) {
      const hosts = hostsOf(store, group).filter((node) => node.cordoned);
      raft.setCordoned(new Set(hosts.map((node) => node.replicaId)));
    }
    this.#ports.transport.setPeers(this.#peers.others());
    this.#updateReach();
    this.#admin.checkWaits();
    this.#ports.calls.topologyListeners.emit(undefined);
  }

  onPeerPause(): void {
    const leftMsOf = ({ nodeId }: { nodeId: string }): number =>
      this.host.pauses.pauseLeftMs(nodeId);
    // Two paused followers can hold up a commit, although their leader runs.
    const [, secondMs = 0] = this.#peers
      .others()
      .map(leftMsOf)
      .sort((a, b) => b - a);
    this.#ports.calls.silence.setPeers(Math.max(secondMs, ...this.leaders().map(leftMsOf)));
  }

  onPeerHello(peer: PeerIntroduction): void {
    this.#groupHeartbeats.repeat();
    if (this.#peers.introduce(peer)) this.#ports.transport.setPeers(this.#peers.others());
  }

  get isIdle(): boolean {
    return !this.#admin.hasWaits && this.#migration.isIdle;
  }

  onTick(ticks: number): void {
    this.#ticks += ticks;
    const isDue = (periodTicks: number): boolean => this.#ticks % periodTicks < ticks;
    this.#holds.tick();
    this.#drain?.tick();
    this.#keyLearner.tick();
    for (let left = ticks; left > 0; left--) this.#ports.pageMemory?.trim();
    this.#admin.tick();
    this.#leadershipLog.tick();
    this.#updateServing();
    if (isDue(HISTORY_CHECK_TICKS)) this.#history.check(this.host.replicas.values());
    if (this.#groupCount > 1) this.#tickGroups();
    if (isDue(Math.ceil(DETOUR_STEP_MS / this.#ports.config.tickMs))) this.#detours.step();
    if (isDue(this.#ports.config.electionTicksMax)) this.#askWhetherGone();
    if (isDue(LEADER_REBALANCE_TICKS) && !this.#yieldsToSpans()) {
      this.#rebalancer.evaluate(this.#meta().store);
    }
    const removed = this.#meta().raft.status().removed;
    if (!removed || this.#removed) return;
    this.#removed = true;
    this.#ports.log.warn('this node was removed from the cluster');
    this.#ports.onRemoved();
  }

  #tickGroups(): void {
    this.#replicas.tick();
    // By the clock, because a slow node drops ticks, and its reports would always be too old.
    const nowMs = this.#ports.clock.nowMs();
    if (nowMs - this.#groupsTendedAtMs < this.#ports.config.membershipMs) return;
    this.#groupsTendedAtMs = nowMs;
    this.#replicas.follow(this.#meta().store);
    for (const replica of this.host.replicas.values()) this.#reportShard(replica);
    this.#colocateSplitLeaders();
    this.#migration.tend([...this.host.replicas.values()], (group) =>
      this.#groupHeartbeats.of(group),
    );
  }

  /**
   * Moves the leaders of the shards in a split or merge to one node, which slot migration requires.
   */
  #colocateSplitLeaders(): void {
    const { store } = this.#meta();
    const { split } = store.groups();
    if (split === undefined) return;
    const { group } = split;
    const leading = this.host.replicas.get(group);
    const able = leading?.isSettled === true ? leading.raft.ablePeers() : [];
    const voters = able.filter(({ learner }) => !learner);
    const hosts = hostsOf(store, group);
    const others = voters.flatMap((voter) =>
      hosts.filter((one) => one.replicaId === voter.replicaId),
    );
    const { leaderId } = this.#leaders.leadership(group);
    const moves = splitLeaderTransfers({
      split,
      placement: store.placement(),
      selfUid: this.#identity.nodeUid,
      votersOf: (other) => this.#groupHeartbeats.of(other)?.configuration.voters,
      leaderUid: this.#peers.byReplica({ group, replicaId: leaderId })?.nodeUid,
      source: leading?.leads ? { slots: leading.store.slots.state, able: others } : undefined,
    });
    for (const move of moves) {
      const replica = this.host.replicas.get(move.group);
      if (replica?.leads === true) replica.raft.transferLeadership(move.to);
    }
  }

  /**
   * Advances slot migration at the end of each loop iteration. Returns true if there is more to do
   * immediately.
   */
  onTurn(): boolean {
    return this.#groupCount > 1 && this.#migration.step();
  }

  /**
   * Makes each leaderless replica ask its peers whether it has been removed from its group. It asks
   * all peers that this node knows, because the members in its own configuration may all have been
   * removed too.
   */
  #askWhetherGone(): void {
    const others = this.#peers.others().flatMap(({ replicas }) => replicas);
    for (const { group, raft } of this.host.replicas.values()) {
      if (raft.status().leaderId !== 0) continue;
      const members = others.filter((one) => one.group === group);
      raft.askWhetherGone(members.map(({ replicaId }) => replicaId));
    }
  }

  #updateServing(): void {
    const knowsCallers = !this.#isNew || isOpenPolicy(this.#meta().access.policy());
    const serving =
      knowsCallers && [...this.host.replicas.values()].some((one) => this.#serves(one));
    if (serving === this.#serving) return;
    this.#serving = serving;
    this.#ports.calls.servingListeners.emit(serving);
  }

  #serves(replica: Replica): boolean {
    const { leaderId, leaderSilentTicks, patienceTicks } = replica.raft.status();
    const hasContact = leaderSilentTicks <= this.#ports.config.electionTicksMax + patienceTicks;
    // A follower with a stalled disk is not ready, but a leader can still serve reads.
    const stalled = this.host.stalled && !replica.leads;
    return leaderId !== 0 && hasContact && !stalled && !this.#removed;
  }
}

function metaOf(host: Host): Replica {
  const meta = host.replicas.get(0);
  if (meta === undefined) throw new Error('this node has no replica of the meta group');
  return meta;
}
