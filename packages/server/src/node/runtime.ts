/** A running node: wires its components together, enters the cluster, and shuts down. */
import { randomBytes } from 'node:crypto';
import { getHeapStatistics } from 'node:v8';
import { crc32 } from 'node:zlib';
import { FeatureFormat, FORMAT_VERSION, requestedSettingsError } from '@cashe/codec';
import {
  Cluster,
  type HostConfig,
  hostConfig,
  type Logger,
  NodeCalls,
  type NodeView,
  ProgressMeter,
} from '@cashe/host';
import type { LuaEngine } from '@cashe/lua';
import { PageMemory } from '@cashe/store';
import { defaultGrpcLimits, type GrpcLimits } from '../config/grpc-limits.js';
import { tailError } from '../config/limit-rules.js';
import { defaultBytesMax, type NodeMemory, nodeMemory, raisedBytesMax } from '../config/memory.js';
import type { ExitReason, NodeOptions, RunningNode } from '../config/options.js';
import { GrpcServer } from '../frontends/grpc/grpc-server.js';
import { NodeConfiguration } from '../frontends/grpc/node-configuration.js';
import type { RedisLimits } from '../frontends/redis/limits.js';
import { ChangedKeys } from '../frontends/shared/changed-keys/changed-keys.js';
import { changedKeysPoll } from '../frontends/shared/changed-keys/poll.js';
import { createDispatcher, type Dispatcher } from '../frontends/shared/dispatcher.js';
import type { Overview } from '../frontends/shared/overview/overview.js';
import { defaultSubscriptionLimits } from '../frontends/shared/subscriptions/limits.js';
import { Subscriptions } from '../frontends/shared/subscriptions/subscriptions.js';
import type { TlsMaterial } from '../net/tls-material.js';
import type { PubSub } from '../pubsub/pubsub.js';
import {
  configurationCodec,
  createTransport,
  type PeerHandler,
  type PeerTransport,
  type RecoveryNotice,
  type TransportLimits,
} from '../rpc/index.js';
import { realClock, realScheduler, turnScheduler } from '../system/real-time.js';
import type { Activity } from '../telemetry/activity/activity.js';
import { levelSetter } from '../telemetry/log.js';
import type { NodeSources } from '../telemetry/metrics/sources.js';
import type { Relay } from '../wire/relay.js';
import { AddressBook } from './address-book.js';
import {
  type Admission,
  type AdmissionContext,
  AdmissionError,
  clusterIdentity,
  type Pausing,
} from './bootstrap/admission.js';
import { admit, existingAdmission } from './bootstrap/admit.js';
import { BootstrapResponder, foundersHash } from './bootstrap/bootstrap.js';
import {
  isNewCluster,
  isRecovered,
  membershipAgeMs,
  notifyFormerMembers,
  secondClusterText,
} from './bootstrap/former-members.js';
import { contactAt, memberAt } from './bootstrap/member-client.js';
import { type GenesisTerms, genesisTerms } from './bootstrap/records.js';
import { Rediscovery } from './bootstrap/rediscovery.js';
import { checkSettings } from './bootstrap/settings-check.js';
import { Introductions } from './bootstrap/waiting-for-join.js';
import { describeFailure } from './failure.js';
import { leaveCluster, stepsOfMembers } from './leave.js';
import { keepRecordCurrent, transferLeaderships } from './membership.js';
import { LEDGER_CHECK_MS, MemoryLedger } from './memory-ledger.js';
import { ScriptReadiness } from './script-readiness.js';
import { warnAtStart, warnOfSmallHeap } from './start-warnings.js';
import { attemptStop } from './stop-steps.js';
import { createAccess, type NodeAccess } from './wiring/access.js';
import { HttpPorts } from './wiring/http-ports.js';
import { createOverview } from './wiring/overview.js';
import { createPubSub } from './wiring/pubsub.js';
import type { RedisPort } from './wiring/redis.js';
import { createScriptEngine } from './wiring/scripts.js';
import type { Storage, StorageSizes } from './wiring/storage.js';
import { Observation } from './wiring/telemetry.js';
import { loadMaterial, openStorage, peerLimits, portTls } from './wiring/tls.js';
import { hostSettings, storageSizes } from './wiring/tuning.js';

/** Overrides of internal limits and timers, for tests and benchmarks. */
export interface NodeTuning {
  readonly host?: Partial<HostConfig>;
  readonly storage?: Partial<StorageSizes>;
  readonly transport?: Partial<TransportLimits>;
  readonly api?: Partial<GrpcLimits>;
  readonly redis?: Partial<RedisLimits>;
  readonly memory?: NodeMemory;
  /** How often certificate files are checked for changes. */
  readonly certificatePollMs?: number;
}

/** Resources that are opened before the node is constructed, and that the node closes. */
interface Owned {
  readonly storage: Storage;
  readonly material: TlsMaterial | undefined;
}

/** The grace period for peer connections to close at shutdown. */
const PEER_GRACE_MS = 500;
/** The timeout of the RPC that tells a former member where its recovered cluster runs. */
const NOTICE_MS = 5_000;

export class NodeRuntime implements RunningNode {
  readonly id: string;
  readonly closed: Promise<ExitReason>;
  isLeaving = false;
  readonly ready: Promise<void>;
  readonly #options: NodeOptions;
  readonly #log: Logger;
  readonly #config: HostConfig;
  readonly #memory: NodeMemory;
  readonly #ledger: MemoryLedger;
  readonly #storage: Storage;
  /** Undefined without TLS. */
  readonly #material: TlsMaterial | undefined;
  readonly #calls: NodeCalls;
  readonly #access: NodeAccess;
  readonly #dispatcher: Dispatcher;
  readonly #limits: GrpcLimits;
  readonly #grpc: GrpcServer;
  readonly #transport: PeerTransport;
  readonly #pubsub: PubSub;
  readonly #subscriptions: Subscriptions;
  readonly #scripts: LuaEngine;
  readonly #addresses: AddressBook;
  readonly #genesisTerms: GenesisTerms;
  readonly #introductions: Introductions;
  readonly #observation: Observation;
  readonly #startProgress: ProgressMeter;
  readonly #activity: Activity;
  readonly #overview: Overview;
  readonly #changedKeys: ChangedKeys;
  readonly #stopping: AbortController = new AbortController();
  readonly #pausing: Pausing = {
    signal: this.#stopping.signal,
    scheduler: realScheduler,
    random: Math.random,
  };
  readonly #startedMs: number = realClock.nowMs();
  #resolveClosed: (reason: ExitReason) => void = () => undefined;
  #resolveReady: () => void = () => undefined;
  #waitingFor = 'startup to finish';
  #admission: Admission | undefined;
  #cluster: Cluster | undefined;
  #ending: Promise<void> | undefined;
  #exit: ExitReason | undefined;
  #http: HttpPorts | undefined;
  #redis: RedisPort | undefined;
  #rediscovery: Rediscovery | undefined;
  #hasReportedRecovery = false;

  private constructor(options: NodeOptions, log: Logger, tuning: NodeTuning, owned: Owned) {
    const { storage, material } = owned;
    this.id = options.id;
    this.#options = options;
    this.#log = log;
    this.#config = hostConfig({ ...hostSettings(options.raft), ...tuning.host });
    this.#storage = storage;
    this.#startProgress = new ProgressMeter(realClock, log);
    this.#material = material;
    this.closed = new Promise((resolve) => {
      this.#resolveClosed = resolve;
    });
    this.ready = new Promise((resolve) => {
      this.#resolveReady = resolve;
    });
    const memory = tuning.memory ?? nodeMemory();
    this.#memory = memory;
    this.#ledger = new MemoryLedger(memory.bytes);
    this.#genesisTerms = genesisTerms(options, defaultBytesMax(memory, options.raft.tailBytesMax));
    this.#addresses = new AddressBook(options, storage.nodeUid, memory.bytes);
    this.#calls = new NodeCalls({
      clock: realClock,
      scheduler: realScheduler,
      crc32: (bytes) => crc32(bytes),
      status: () => this.#status(),
    });
    const sources: NodeSources = {
      view: () => this.#status(),
      condition: () => this.#cluster?.condition(),
      peers: () => this.#transport.peers(),
      drops: () => ({ ...this.#transport.drops() }),
      load: () => this.#grpc.load(),
      httpConnections: () => [
        ...(this.#http?.connections() ?? []),
        ...(this.#redis ? [{ port: 'redis', count: this.#redis.server.connectionCount }] : []),
      ],
      certificate: () => material,
      ending: () => (this.#exit?.kind === 'stopped' ? 'draining' : this.#exit?.kind),
    };
    this.#observation = new Observation(options.id, options.http, sources);
    const { reporters, tracing } = this.#observation;
    this.#access = createAccess(options, this.#calls, log, reporters);
    const { authenticator } = this.#access;
    const configuration = new NodeConfiguration(
      { ...defaultGrpcLimits, ...options.limits, ...tuning.api },
      { level: options.log.level, set: levelSetter(log) },
      options.raft.payloadBytesDefault,
    );
    const { limits } = configuration;
    this.#limits = limits;
    this.#dispatcher = createDispatcher({
      calls: this.#calls,
      limits,
      freeBytes: () => this.#ledger.freeBytes(),
      makeRoom: (bytes) => this.#ledger.makeRoom(bytes),
      authenticator,
      log,
      reporters,
      tracing,
    });
    const tls = portTls(options.tls, material);
    const relay: Relay = (...args) => this.#transport.relay(...args);
    const cluster = (): Cluster | undefined => this.#cluster;
    const { activity, overview } = createOverview({
      calls: this.#calls,
      sources,
      relay,
      cluster,
      log,
    });
    this.#activity = activity;
    this.#overview = overview;
    this.#changedKeys = new ChangedKeys(this.#calls, changedKeysPoll(this.#calls, relay));
    const dispatcher = this.#dispatcher;
    this.#transport = createTransport({
      identity: this.#addresses,
      scheduler: realScheduler,
      logger: log,
      tls: material,
      limits: { ...peerLimits(options.limits), ...tuning.transport },
      peerRoutes: options.peerRoutes,
      isPaused: (nodeId) => this.#cluster?.host.pauses.isPaused(nodeId) === true,
      random: Math.random,
    });
    this.#pubsub = createPubSub({
      network: this.#transport.pubsub,
      calls: this.#calls,
      access: this.#access.ports,
      log,
      eventFlags: () => this.#cluster?.settings().notifyKeyspaceEvents ?? 0,
    });
    const subscriptions = new Subscriptions({
      dispatcher,
      pubsub: this.#pubsub,
      scheduler: realScheduler,
      limits: defaultSubscriptionLimits,
    });
    this.#subscriptions = subscriptions;
    const served = { dispatcher, subscriptions, relay, overview };
    this.#grpc = new GrpcServer({ ...served, configuration, log, tls });
    this.#scripts = createScriptEngine(log, memory.bytes, this.#pubsub, () => this.#redis);
    const scripts = new ScriptReadiness({ calls: this.#calls, relay, log, engine: this.#scripts });
    this.#transport.serveRelayed(scripts.serving(this.#grpc.serveRelayed));
    this.#introductions = new Introductions(this.#addresses);
    this.#transport.serveIntroductions(this.#introductions);
  }

  /** Resolves once the ports are bound. The node enters its cluster in the background. */
  static async start(options: NodeOptions, log: Logger, tuning: NodeTuning): Promise<NodeRuntime> {
    const sizes = storageSizes(options.raft, tuning.storage);
    const material = await loadMaterial(options, log, tuning.certificatePollMs);
    const storage = await openStorage(options.dataDir, sizes, material);
    let node: NodeRuntime | undefined;
    try {
      const admission = existingAdmission(options, storage);
      node = new NodeRuntime(options, log, tuning, { storage, material });
      await node.#bind();
      await node.#bindRedis(tuning.redis);
      void node.#enter(admission);
      return node;
    } catch (error) {
      if (node !== undefined) await node.#closePorts(0);
      await storage.close();
      material?.close();
      throw error;
    }
  }

  get clientAddress(): string {
    return this.#addresses.clientAddress;
  }

  get raftAddress(): string {
    return this.#addresses.raftAddress;
  }

  get restAddress(): string | undefined {
    return this.#http?.restAddress;
  }

  get metricsAddress(): string | undefined {
    return this.#http?.metricsAddress;
  }

  get redisAddress(): string | undefined {
    return this.#redis?.address;
  }

  async #bind(): Promise<void> {
    const plans = this.#addresses.plans();
    const raftPort = await this.#transport.bind(plans.raft.addresses);
    const clientPort = await this.#grpc.bind(plans.client.addresses);
    await this.#addresses.bound(clientPort, raftPort);
    this.#log.info('listening', {
      client: this.clientAddress,
      clientScope: plans.client.reason,
      raft: this.raftAddress,
      raftScope: plans.raft.reason,
    });
    warnAtStart(this.#log, this.#options.insecure, process.versions.node);
    this.#http = await HttpPorts.open({
      options: this.#options,
      log: this.#log,
      dispatcher: this.#dispatcher,
      subscriptions: this.#subscriptions,
      transport: this.#transport,
      overview: this.#overview,
      changedKeys: this.#changedKeys,
      pubsub: this.#pubsub,
      redis: () => this.#redis,
      observation: this.#observation,
      material: this.#material,
      genesisRecord: () => this.#admission?.genesis.bytes,
      signal: this.#stopping.signal,
    });
  }

  async #bindRedis(tuning: NodeTuning['redis']): Promise<void> {
    const { listen } = this.#options.redis;
    if (listen === undefined) return;
    const { openRedisPort } = await import('./wiring/redis.js');
    this.#redis = await openRedisPort({
      options: this.#options,
      listen,
      clientAddress: this.clientAddress,
      log: this.#log,
      dispatcher: this.#dispatcher,
      relay: (...args) => this.#transport.relay(...args),
      material: this.#material,
      pubsub: this.#pubsub,
      changedKeys: this.#changedKeys,
      portLimits: this.#limits,
      tuning,
    });
  }

  // ---- Startup ----

  async #enter(existing: Admission | undefined): Promise<void> {
    try {
      const admission = existing ?? (await this.#admit());
      if (admission === undefined || this.#stopping.signal.aborted) return;
      this.#introductions.belongsTo(admission.genesis.clusterId);
      await this.#startCluster(admission);
      this.#lookForPeers(admission, existing === undefined);
    } catch (error) {
      this.#fail(error as Error);
    }
  }

  #admit(): Promise<Admission | undefined> {
    this.#storage.prepareLog();
    const { nodeId, nodeUid, clientAddress, raftAddress, roomBytes, zone } = this.#addresses;
    const context: AdmissionContext = {
      nodeId,
      nodeUid,
      clientAddress,
      raftAddress,
      roomBytes,
      zone,
      waitFor: (what) => this.#waitFor(what),
      ...this.#pausing,
    };
    const transport = this.#transport;
    return admit(this.#options, context, this.#storage, {
      terms: this.#genesisTerms,
      randomBytes,
      serveBootstrapRequests: (handler) => transport.serveBootstrapRequests(handler),
      serveWaiting: this.#options.waitForJoin
        ? (waiting) => this.#introductions.waits(waiting)
        : undefined,
      queryInitialMember: (address, request, ms) =>
        transport.queryInitialMember(this.#addresses.routeTo(address), request, ms),
      dial: (address) => memberAt(address, this.#material),
    });
  }

  #waitFor(what: string): void {
    if (what === this.#waitingFor) return;
    this.#waitingFor = what;
    this.#log.info('waiting', { for: what });
  }

  async #startCluster(admission: Admission): Promise<void> {
    const { genesis, identity } = admission;
    const unfit = tailError(this.#options.raft, genesis.settings.valueBytesMax);
    if (unfit !== undefined) throw new AdmissionError(unfit);
    this.#waitFor('its log to be replayed');
    const checks = realScheduler.every(LEDGER_CHECK_MS, () => this.#ledger.check());
    void this.closed.then(() => checks.cancel());
    const startProgress = this.#startProgress;
    this.#storage.onProgress = (done, total) =>
      startProgress.report(0, { step: 'checking its log', done, total });
    const openLog = await this.#storage.log(admission);
    const { nodeUid } = this.#storage;
    const own = { ...clusterIdentity(admission, nodeUid), raftAddress: this.raftAddress };
    const cluster = await Cluster.load(own, {
      ...openLog,
      startProgress,
      config: this.#config,
      clock: realClock,
      scheduler: turnScheduler(),
      pageMemory: new PageMemory(),
      log: this.#log,
      ...this.#observation.clusterPorts(this.#transport),
      activity: this.#activity.traffic,
      configurationCodec,
      calls: this.#calls,
      access: this.#access.ports,
      commands: {
        pubsub: this.#pubsub,
        scripts: this.#scripts,
        freeBytes: () => this.#ledger.freeBytes(),
        makeRoom: (bytes) => this.#ledger.makeRoom(bytes),
      },
      settingsError: requestedSettingsError,
      roomBytes: this.#addresses.roomBytes,
      random: Math.random,
      fatal: (error) => this.#fail(error),
      onRemoved: () => void this.#end('removed'),
    });
    if (this.#stopping.signal.aborted) return;
    this.#admission = admission;
    this.#cluster = cluster;
    this.#transport.attach({
      clusterId: genesis.clusterId,
      get settingsHash(): number {
        return cluster.hello().settingsHash;
      },
      handler: this.#peerHandler(cluster),
    });
    const { founders = [] } = this.#options;
    const hash = foundersHash(founders, this.#genesisTerms);
    this.#transport.serveBootstrapRequests(
      new BootstrapResponder(this.#addresses, genesis, hash, (notice) =>
        this.#onRecovery(notice, genesis.clusterId),
      ),
    );
    this.#watchServing();
    const checkHeap = (): void =>
      warnOfSmallHeap(this.#log, cluster.settings().bytesMax, getHeapStatistics().heap_size_limit);
    void this.ready.then(checkHeap, () => undefined);
    checkSettings(this.#calls, this.#options, this.#pausing, this.#log, this.#suggestion());
    cluster.start();
    this.#activity.start();
    keepRecordCurrent(this.#calls, this.#addresses, this.#log, this.#pausing, cluster);
    const { clusterId } = genesis;
    this.#log.info('member of a cluster', { clusterId, replicaId: identity.replicaId });
  }

  /**
   * Starts looking for peers whose addresses have changed. After `cashe recover`, also starts
   * notifying the former members.
   */
  #lookForPeers(admission: Admission, isNewMember: boolean): void {
    const cluster = this.#cluster;
    if (cluster === undefined) return;
    const { clusterId } = admission.genesis;
    const { join, founders = [] } = this.#options;
    const others = founders.filter(({ id }) => id !== this.id);
    this.#rediscovery = new Rediscovery({
      clusterId,
      seeds: join === undefined ? others.map(({ client }) => client) : [join],
      log: this.#log,
      pausing: this.#pausing,
      send: (address) => contactAt(address, this.#material, this.#stopping.signal),
      records: () => this.#calls.topology().members,
      unreachable: () => {
        const lost = this.#transport.peers().filter(({ connected }) => !connected);
        return cluster.members().filter(({ nodeId }) => lost.some((one) => one.nodeId === nodeId));
      },
      introduce: (peer) => cluster.onPeerHello(peer),
    });
    this.#rediscovery.run(isNewMember).catch((error: Error) => this.#fail(error));
    if (!isRecovered(admission, this.#calls.topology().appliedIndex)) return;
    const { nodeId, nodeUid, clientAddress } = this.#addresses;
    notifyFormerMembers(admission, {
      log: this.#log,
      pausing: this.#pausing,
      members: () => cluster.members(),
      notify: (member) => {
        const recovery = { clusterId, clientAddress, toNodeId: member.nodeId };
        const request = { nodeId, nodeUid, foundersHash: '', genesis: undefined, recovery };
        const address = this.#options.peerRoutes.get(member.nodeId) ?? member.raftAddress;
        return this.#transport.queryInitialMember(address, request, NOTICE_MS);
      },
    });
  }

  /**
   * Handles a notice that `cashe recover` has restarted a cluster to which this node used to
   * belong. If this node has since entered a different cluster, that may be a mistake: the node
   * stops if that cluster is new, and otherwise logs an error.
   */
  #onRecovery(notice: RecoveryNotice, clusterId: string): void {
    if (notice.clusterId === clusterId || this.#hasReportedRecovery) return;
    this.#hasReportedRecovery = true;
    const { groups, uptimeMs } = this.#status();
    const text = secondClusterText(notice, clusterId);
    // The time since joining comes from the wall clock, which can be set back, so use at least the
    // uptime.
    const ageMs = Math.max(uptimeMs, membershipAgeMs(this.#options.dataDir));
    if (isNewCluster(groups, ageMs)) this.#fail(new AdmissionError(text));
    else this.#log.error(text);
  }

  #watchServing(): void {
    this.#waitFor('a leader');
    this.#calls.onServing((serving) => {
      this.#waitingFor = serving ? '' : 'a leader';
      if (serving) this.#resolveReady();
      this.#log.info(serving ? 'serving' : 'not serving: timed out waiting for a leader');
    });
  }

  /** For a cluster that an earlier release sized, maps `cache.max_bytes` to a higher one or 0. */
  #suggestion(): ((bytesMax: number) => number) | undefined {
    const format = this.#admission?.genesis.formatVersion;
    if (format === undefined || format >= FeatureFormat.fullMemory) return undefined;
    return (bytesMax) => raisedBytesMax(this.#memory, this.#options.raft.tailBytesMax, bytesMax);
  }

  #peerHandler(cluster: Cluster): PeerHandler {
    const { host } = cluster;
    return {
      onMessage: this.#observation.received(host),
      onUnreachable: (replica) => host.unreachable(replica),
      onRefused: (replica) => host.connectionRefused(replica),
      onConnected: () => host.connected(),
      onSnapshot: (group, message, bytes) => host.receiveSnapshot(group, message, bytes),
      onForwarded: this.#observation.forwarded(this.#calls),
      onPeerHello: (peer) => cluster.onPeerHello(peer),
      onForeignCluster: (clusterId) => this.#onForeignCluster(clusterId),
      onDuplicate: (reason) => {
        if (this.#ending !== undefined) return;
        const remedy = 'to add a node, start it on an empty data directory with an id of its own';
        this.#fail(new AdmissionError(`${reason}; ${remedy}`));
      },
    };
  }

  /**
   * Called when another cluster contacts this node as one of its members. If this node is a
   * single-node cluster, it stops: it has probably lost its data directory and bootstrapped by
   * mistake.
   */
  #onForeignCluster(clusterId: string): void {
    const founders = this.#admission?.genesis.founders.length ?? 0;
    if (founders !== 1 || this.#calls.topology().members.length !== 1) return;
    this.#fail(
      new AdmissionError(
        `cluster ${clusterId} counts this node as a member; ` +
          'remove it there and start with --leaderaddr',
      ),
    );
  }

  #status(): NodeView {
    const { members: records, replicas } = this.#calls.topology();
    // Prefer the addresses from peer handshakes. The replicated membership records can be stale,
    // because updating them needs a leader.
    const peers = this.#cluster?.members() ?? [];
    const members = records.map((record) => {
      const { clientAddress, raftAddress } =
        peers.find((one) => one.nodeUid === record.nodeUid) ?? record;
      return { ...record, clientAddress, raftAddress };
    });
    return {
      clusterId: this.#admission?.genesis.clusterId ?? '',
      nodeId: this.id,
      nodeUid: this.#storage.nodeUid,
      clientAddress: this.clientAddress,
      raftAddress: this.raftAddress,
      redisAddress: this.redisAddress,
      formatVersionMax: FORMAT_VERSION,
      waitingFor: this.#cluster?.historyError ?? this.#rediscovery?.waitingFor ?? this.#waitingFor,
      steps: this.#cluster?.steps() ?? [this.#startProgress.current ?? []].flat(),
      groups: this.#cluster?.groups() ?? [],
      members,
      replicas,
      settings: this.#cluster?.settings(),
      suggestedBytesMax: this.#suggestion()?.(this.#cluster?.settings().bytesMax ?? 0) ?? 0,
      uptimeMs: Math.round(realClock.nowMs() - this.#startedMs),
    };
  }

  // ---- Shutdown ----

  async stop(): Promise<void> {
    if (this.#options.leaveOnExit && this.#cluster !== undefined && this.#ending === undefined) {
      try {
        await this.leave();
        return;
      } catch (error) {
        this.#log.warn('could not leave the cluster: stopping while still a member', {
          error: (error as Error).message,
        });
      }
    }
    await this.#end('stopped');
  }

  async leave(): Promise<void> {
    const relay: Relay = (...args) => this.#transport.relay(...args);
    this.isLeaving = true;
    try {
      await leaveCluster(this.#calls, this.id, this.closed, () =>
        stepsOfMembers(this.#calls, relay),
      );
    } finally {
      this.isLeaving = false;
    }
    await this.#end('removed');
  }

  #fail(error: Error): void {
    const { line: message, trace } = describeFailure(error);
    this.#log.error('the node must stop', { error: message, trace });
    void this.#end({ kind: 'failed', message });
  }

  #end(reason: 'stopped' | 'removed' | ExitReason): Promise<void> {
    this.#ending ??= this.#shutDown(typeof reason === 'string' ? { kind: reason } : reason);
    return this.#ending;
  }

  async #shutDown(reason: ExitReason): Promise<void> {
    const failed = reason.kind === 'failed';
    this.#exit = reason;
    const drainMs = failed ? 0 : this.#options.drainMs;
    const deadlineMs = realClock.nowMs() + drainMs;
    this.#stopping.abort();
    // Report NOT_SERVING so that clients move away, but keep serving during leader transfer.
    this.#grpc.announceStop();
    if (!failed && this.#cluster !== undefined) {
      const isConnected = this.#transport.isConnected.bind(this.#transport);
      await transferLeaderships(this.#cluster.host, { isConnected, deadlineMs, log: this.#log });
    }
    // Every step runs even if an earlier step fails, so `closed` always resolves.
    this.#http?.stopAccepting();
    this.#subscriptions.close();
    const leftMs = (): number => Math.max(0, deadlineMs - realClock.nowMs());
    await attemptStop(this.#log, 'calls', async () => {
      // Drain Redis connections first. Their commands run in sessions that the node keeps on behalf
      // of clients, and draining gRPC closes those sessions.
      if (this.#redis !== undefined) await this.#redis.server.drain(leftMs());
      await this.#grpc.drain(leftMs());
    });
    await attemptStop(this.#log, 'replicas', () => this.#stopHost(reason));
    await attemptStop(this.#log, 'ports', () => this.#closePorts(PEER_GRACE_MS));
    await attemptStop(this.#log, 'storage', () => this.#storage.close());
    this.#material?.close();
    this.#access.close();
    this.#log.info('stopped', { reason: reason.kind });
    this.#resolveClosed(reason);
  }

  /**
   * Stops the Raft loop and waits for the last WAL write. If the node was removed from the cluster,
   * also records that in its data directory.
   */
  async #stopHost(reason: ExitReason): Promise<void> {
    const cluster = this.#cluster;
    if (cluster === undefined) return;
    this.#calls.stop();
    cluster.host.stop();
    await lastWrite(cluster);
    if (reason.kind !== 'removed' || this.#admission === undefined) return;
    const { identity } = this.#admission;
    await this.#storage.bury({ ...identity, members: cluster.members() });
    this.#log.info('removed from the cluster: tombstone written');
  }

  async #closePorts(graceMs: number): Promise<void> {
    this.#grpc.forceClose();
    this.#redis?.close();
    this.#subscriptions.close();
    this.#pubsub.close();
    await this.#transport.stop(graceMs);
    await this.#http?.close();
    this.#observation.close();
    this.#activity.stop();
  }
}

/** How long shutdown waits for the WAL write in flight. */
const LAST_WRITE_MS = 5_000;

/** Waits for the WAL write in flight after the host has stopped. Rejects on a timeout. */
function lastWrite(cluster: Cluster): Promise<void> {
  return new Promise((resolve, reject) => {
    const late = new Error(`the disk has not responded for ${LAST_WRITE_MS} ms`);
    const timer = realScheduler.after(LAST_WRITE_MS, () => reject(late));
    cluster.host.commit.whenIdle(() => {
      timer.cancel();
      resolve();
    });
  });
}
