/** Creates a node's components, and opens and closes its ports. */

import { getHeapStatistics } from 'node:v8';
import { crc32 } from 'node:zlib';
import { FORMAT_VERSION } from '@cashe/codec';
import type { NodeFacts } from '@cashe/frontend';
import { realClock } from '@cashe/frontend/system';
import {
  type Cluster,
  type Logger,
  NodeCalls,
  type NodeView,
  ProgressMeter,
  settingNotices,
  type TimerHandle,
} from '@cashe/host';
import type { LuaEngine } from '@cashe/lua';
import { defaultRedisLimits } from '@cashe/port/options';
import { defaultGrpcLimits, type GrpcLimits } from '../config/grpc-limits.js';
import { ioThreadCount } from '../config/io-threads.js';
import { defaultBytesMax, type NodeMemory, nodeMemory } from '../config/memory.js';
import type { NodeOptions } from '../config/options.js';
import { GrpcServer } from '../frontends/grpc/grpc-server.js';
import { NodeConfiguration } from '../frontends/grpc/node-configuration.js';
import { ChangedKeys } from '../frontends/shared/changed-keys/changed-keys.js';
import { changedKeysPoll } from '../frontends/shared/changed-keys/poll.js';
import { CommandLog } from '../frontends/shared/command-log/command-log.js';
import { createDispatcher, type Dispatcher } from '../frontends/shared/dispatcher.js';
import type { Overview } from '../frontends/shared/overview/overview.js';
import { defaultSubscriptionLimits } from '../frontends/shared/subscriptions/limits.js';
import { Subscriptions } from '../frontends/shared/subscriptions/subscriptions.js';
import { type FileShare, fileShare, ShareWithReserve } from '../net/file-share.js';
import { type IoPool, ioPoolOf } from '../net/threads/pool.js';
import type { TlsMaterial } from '../net/tls-material.js';
import type { PubSub } from '../pubsub/pubsub.js';
import { PeerTransport } from '../rpc/index.js';
import { diskSpaceMeter } from '../system/disk-space.js';
import { mappingsMax } from '../system/memory-limits.js';
import { openFiles, openFilesMax } from '../system/open-files.js';
import { realScheduler } from '../system/real-time.js';
import { packageVersion } from '../system/version.js';
import type { Activity } from '../telemetry/activity/activity.js';
import { levelSetter } from '../telemetry/log.js';
import type { NodeSources } from '../telemetry/metrics/sources.js';
import { HEALTH_SAMPLE_MS, NodeHealth } from '../telemetry/node-health.js';
import { Resources } from '../telemetry/resources.js';
import { SATURATION_SAMPLE_MS, saturationCheck } from '../telemetry/saturation.js';
import type { Relay } from '../wire/relay.js';
import { AddressBook } from './address-book.js';
import { type GenesisTerms, genesisTerms } from './bootstrap/records.js';
import { Introductions } from './bootstrap/waiting-for-join.js';
import { type FileBudget, fileBudget } from './file-budget.js';
import { isRecovered } from './history/former-members.js';
import { MemoryLedger, ownMemory } from './memory-ledger.js';
import { NodeState } from './node-state.js';
import { Reachability } from './reachability.js';
import { ScriptReadiness } from './script-readiness.js';
import {
  warnAtStart,
  warnOfFewFiles,
  warnOfFewMappings,
  warnOfMissingMemory,
} from './start-warnings.js';
import { createAccess, type NodeAccess } from './wiring/access.js';
import { HttpPorts } from './wiring/http-ports.js';
import { createOverview } from './wiring/overview.js';
import { createPubSub } from './wiring/pubsub.js';
import type { RedisPort } from './wiring/redis.js';
import { createScriptEngine } from './wiring/scripts.js';
import type { Storage } from './wiring/storage.js';
import { Observation } from './wiring/telemetry.js';
import { peerLimits, portTls } from './wiring/tls.js';
import { type NodeTuning, storageSizes } from './wiring/tuning.js';

/** Resources that are opened before the node is constructed, and that the node closes. */
interface Owned {
  readonly storage: Storage;
  readonly material: TlsMaterial | undefined;
}

export class NodeServices {
  readonly state: NodeState = new NodeState();
  readonly options: NodeOptions;
  readonly log: Logger;
  readonly memory: NodeMemory;
  readonly ledger: MemoryLedger;
  /** Undefined without I/O threads. */
  readonly io: IoPool | undefined;
  readonly storage: Storage;
  /** Undefined without TLS. */
  readonly material: TlsMaterial | undefined;
  readonly calls: NodeCalls;
  readonly access: NodeAccess;
  readonly #dispatcher: Dispatcher;
  readonly #limits: GrpcLimits;
  readonly #files: FileBudget;
  /** All client ports share it. */
  readonly #clientFiles: FileShare;
  readonly grpc: GrpcServer;
  readonly transport: PeerTransport;
  readonly pubsub: PubSub;
  readonly subscriptions: Subscriptions;
  readonly scripts: LuaEngine;
  readonly commandLog: CommandLog;
  readonly addresses: AddressBook;
  readonly genesisTerms: GenesisTerms;
  readonly introductions: Introductions;
  readonly observation: Observation;
  readonly startProgress: ProgressMeter;
  readonly activity: Activity;
  readonly #health: NodeHealth;
  readonly #resources: Resources;
  readonly #reachability: Reachability;
  readonly #dialBackMs: number;
  #timers: readonly TimerHandle[] = [];
  readonly #facts: NodeFacts;
  readonly #overview: Overview;
  readonly #changedKeys: ChangedKeys;
  readonly #startedMs: number = realClock.nowMs();
  http: HttpPorts | undefined;
  redis: RedisPort | undefined;

  constructor(options: NodeOptions, log: Logger, tuning: NodeTuning, owned: Owned) {
    const { storage, material } = owned;
    this.options = options;
    this.log = log;
    this.storage = storage;
    this.startProgress = new ProgressMeter(realClock, log);
    this.material = material;
    const memory = tuning.memory ?? nodeMemory(options.memoryBytes);
    this.memory = memory;
    const count = ioThreadCount(options.ioThreads, memory.bytes);
    this.#files = fileBudget({
      filesMax: openFilesMax() ?? Number.POSITIVE_INFINITY,
      openFiles: openFiles() ?? 0,
      memoryBytes: memory.bytes,
      ioThreads: count,
      sizes: storageSizes(options.raft, tuning.storage),
    });
    this.#clientFiles = fileShare(this.#files.clients);
    this.io = ioPoolOf({ count, log });
    this.ledger = new MemoryLedger(
      memory.bytes,
      ownMemory(() => this.io?.collectGarbage()),
    );
    this.genesisTerms = genesisTerms(options, defaultBytesMax(memory, options.raft.tailBytesMax));
    this.addresses = new AddressBook(
      options,
      storage.nodeUid,
      memory.bytes,
      () => this.state.cluster?.recordedFormat() ?? 0,
    );
    this.calls = new NodeCalls({
      clock: realClock,
      scheduler: realScheduler,
      crc32: (bytes) => crc32(bytes),
      status: () => this.status(),
    });
    const sources: NodeSources = {
      view: () => this.status(),
      condition: () => this.state.cluster?.condition(),
      peers: () => this.transport.peers(),
      drops: () => ({ ...this.transport.drops() }),
      load: () => this.grpc.load(),
      httpConnections: () => [
        ...(this.http?.connections() ?? []),
        ...(this.redis ? [{ port: 'redis', count: this.redis.server.connectionCount }] : []),
      ],
      conflicts: () =>
        (this.state.conflicts?.current() ?? []).flatMap(({ kind, text }) =>
          kind === 'foreign' ? text : [],
        ),
      isConfigurationPending: () => this.state.isConfigurationPending,
      certificate: () => material,
      unreachable: () => this.#reachability.problem,
      ending: () => (this.state.exit?.kind === 'stopped' ? 'draining' : this.state.exit?.kind),
    };
    this.#health = new NodeHealth(sources, this.calls, log);
    this.#resources = new Resources({
      statfs: diskSpaceMeter(options.dataDir),
      recentWrites: () => this.state.cluster?.host.commit.recentWrites(),
      certificate: material,
      configurationNotices: () => {
        const actual = this.state.waitingFor === '' ? this.state.cluster?.settings() : undefined;
        return actual ? settingNotices(options.id, options.settings, actual) : [];
      },
    });
    void this.#resources.sample();
    this.observation = new Observation(options.id, options.http, sources);
    const { reporters, tracing } = this.observation;
    this.access = createAccess(options, this.calls, log, reporters);
    const { authenticator } = this.access;
    const configuration = new NodeConfiguration(
      { ...defaultGrpcLimits, ...options.limits, ...tuning.api },
      { level: options.log.level, set: levelSetter(log) },
      options.raft.payloadBytesDefault,
    );
    const { limits } = configuration;
    this.#limits = limits;
    this.#dispatcher = createDispatcher({
      calls: this.calls,
      limits,
      ignoreIdempotencyKeys: options.ignoreIdempotencyKeys,
      freeBytes: () => this.ledger.freeBytes(),
      makeRoom: (bytes) => this.ledger.makeRoom(bytes),
      io: this.io,
      authenticator,
      log,
      reporters,
      tracing,
    });
    const tls = portTls(options.tls, material);
    const relay: Relay = (...args) => this.transport.relay(...args);
    const cluster = (): Cluster | undefined => this.state.cluster;
    const { activity, overview } = createOverview({
      calls: this.calls,
      clients: this.#dispatcher.clients,
      relay,
      cluster,
      log,
    });
    this.activity = activity;
    this.#overview = overview;
    this.#changedKeys = new ChangedKeys(this.calls, changedKeysPoll(this.calls, relay));
    const dispatcher = this.#dispatcher;
    const transportLimits = { ...peerLimits(options.limits), ...tuning.transport };
    this.transport = new PeerTransport({
      identity: this.addresses,
      scheduler: realScheduler,
      logger: log,
      tls: material,
      limits: transportLimits,
      files: fileShare(this.#files.peers),
      peerRoutes: options.peerRoutes,
      isPaused: (nodeId) => this.state.cluster?.host.pauses.isPaused(nodeId) === true,
      random: Math.random,
    });
    this.#dialBackMs = transportLimits.dialBackMs;
    this.#reachability = new Reachability({
      log,
      host: () => this.state.cluster?.host,
      connectedPeers: () => this.transport.connectedPeers(),
      dialBack: (nodeUid) => this.transport.dialBack(nodeUid),
    });
    this.pubsub = createPubSub({
      network: this.transport.pubsub,
      calls: this.calls,
      access: this.access.ports,
      log,
      eventFlags: () => this.state.cluster?.settings().notifyKeyspaceEvents ?? 0,
    });
    const subscriptions = new Subscriptions({
      dispatcher,
      pubsub: this.pubsub,
      scheduler: realScheduler,
      limits: defaultSubscriptionLimits,
    });
    this.subscriptions = subscriptions;
    const served = { dispatcher, subscriptions, relay, overview };
    const electionMs = options.raft.electionMsMax;
    this.grpc = new GrpcServer({
      ...served,
      electionMs,
      cutOffCalls: options.cutOffCalls,
      configuration,
      log,
      tls,
      io: this.io,
      files: new ShareWithReserve(this.#clientFiles, fileShare(this.#files.admins)),
    });
    this.scripts = createScriptEngine(log, memory.bytes, this.pubsub, () => this.redis);
    const scripts = new ScriptReadiness({ calls: this.calls, relay, log, engine: this.scripts });
    const slowMs = tuning.redis?.slowMs ?? defaultRedisLimits.slowMs;
    const { longCommands } = activity.clients;
    this.commandLog = new CommandLog({ calls: this.calls, relay, slowMs, longCommands });
    const serveRelayed = this.commandLog.serving(scripts.serving(this.grpc.serveRelayed));
    this.transport.serveRelayed((call, origin, from, sink) => {
      if (call.$case === 'clientNote' && this.redis) this.redis.notes.serve(call.value, sink);
      else serveRelayed(call, origin, from, sink);
    });
    this.#facts = {
      version: packageVersion(),
      memoryBytes: memory.bytes,
      ioThreads: count,
      configFile: options.configFile ?? '',
      condition: sources.condition,
      peers: sources.peers,
      luaBytes: () => this.scripts.heapBytes,
    };
    this.introductions = new Introductions(this.addresses);
    this.transport.serveIntroductions(this.introductions);
  }

  async bind(): Promise<void> {
    const plans = this.addresses.plans();
    const raftPort = await this.transport.bind(plans.raft.addresses);
    const clientPort = await this.grpc.bind(plans.client.addresses);
    await this.addresses.bound(clientPort, raftPort);
    this.log.info('listening', {
      client: this.addresses.clientAddress,
      clientScope: plans.client.reason,
      raft: this.addresses.raftAddress,
      raftScope: plans.raft.reason,
      ...(this.options.ioThreads !== undefined && { ioThreads: this.io?.count ?? 0 }),
    });
    warnAtStart(this.log, this.options.insecure, process.versions.node);
    warnOfMissingMemory(this.log, this.options.memoryBytes, nodeMemory().bytes);
    const heapBytesMax = Math.min(getHeapStatistics().heap_size_limit, this.memory.bytes);
    warnOfFewMappings(this.log, heapBytesMax, mappingsMax());
    warnOfFewFiles(this.log, this.#files, this.#limits.connectionsMax);
    this.#timers = [
      realScheduler.every(HEALTH_SAMPLE_MS, () => this.#health.sample()),
      realScheduler.every(HEALTH_SAMPLE_MS, () => void this.#resources.sample()),
      realScheduler.every(this.#dialBackMs, () => void this.#reachability.check()),
      realScheduler.every(SATURATION_SAMPLE_MS, saturationCheck(this.log, this.io?.count ?? 0)),
    ];
    this.http = await HttpPorts.open({
      files: { clients: this.#clientFiles, metrics: fileShare(this.#files.metrics) },
      options: this.options,
      log: this.log,
      dispatcher: this.#dispatcher,
      subscriptions: this.subscriptions,
      transport: this.transport,
      overview: this.#overview,
      changedKeys: this.#changedKeys,
      pubsub: this.pubsub,
      redis: () => this.redis,
      facts: this.#facts,
      observation: this.observation,
      material: this.material,
      genesisRecord: () => this.state.admission?.genesis.bytes,
      signal: this.state.stopping.signal,
    });
  }

  async bindRedis(tuning: NodeTuning['redis']): Promise<void> {
    const { clusterListen, listen } = this.options.redis;
    if (listen === undefined && clusterListen === undefined) return;
    const { openRedisPort } = await import('./wiring/redis.js');
    this.redis = await openRedisPort({
      options: this.options,
      clientAddress: this.addresses.clientAddress,
      log: this.log,
      dispatcher: this.#dispatcher,
      relay: (...args) => this.transport.relay(...args),
      material: this.material,
      pubsub: this.pubsub,
      changedKeys: this.#changedKeys,
      commandLog: this.commandLog,
      facts: this.#facts,
      io: this.io,
      files: this.#clientFiles,
      portLimits: this.#limits,
      tuning,
      isRecovered: () =>
        this.state.admission !== undefined &&
        isRecovered(this.state.admission, this.calls.topology().appliedIndex),
    });
  }

  status(): NodeView {
    const { members: records, replicas } = this.calls.topology();
    // Prefer the addresses from peer handshakes. The replicated membership records can be stale,
    // because updating them needs a leader.
    const peers = this.state.cluster?.members() ?? [];
    const members = records.map((record) => {
      const { clientAddress, raftAddress } =
        peers.find((one) => one.nodeUid === record.nodeUid) ?? record;
      return { ...record, clientAddress, raftAddress };
    });
    const { formatVersionMax } = this.addresses;
    const split = this.state.conflicts?.current().find(({ kind }) => kind === 'split');
    const view: NodeView = {
      clusterId: this.state.admission?.genesis.clusterId ?? '',
      nodeId: this.options.id,
      nodeUid: this.storage.nodeUid,
      clientAddress: this.addresses.clientAddress,
      raftAddress: this.addresses.raftAddress,
      redisAddress: this.redis?.address,
      redisCluster: this.redis?.cluster?.status(),
      formatVersionMax,
      releaseFormatVersion: formatVersionMax < FORMAT_VERSION ? FORMAT_VERSION : undefined,
      waitingFor:
        this.state.cluster?.historyError ??
        (split && `an operator: ${split.text.slice(0, -1)}`) ??
        this.state.waitingFor,
      steps: this.state.cluster?.steps() ?? [this.startProgress.current ?? []].flat(),
      groups: this.state.cluster?.groups() ?? [],
      loadTokenBytes: this.state.cluster?.loadTokenBytes() ?? 0,
      members,
      replicas,
      settings: this.state.cluster?.settings(),
      uptimeMs: Math.round(realClock.nowMs() - this.#startedMs),
      health: () => this.#health.of(view, realClock.wallMs()),
      resources: () => this.#resources.of(view, realClock.wallMs()),
    };
    return view;
  }

  async closePorts(graceMs: number): Promise<void> {
    for (const timer of this.#timers) timer.cancel();
    this.grpc.forceClose();
    this.redis?.close();
    this.subscriptions.close();
    this.pubsub.close();
    await Promise.all([this.transport.stop(graceMs), this.io?.close()]);
    await this.http?.close();
    this.observation.close();
    this.activity.stop();
  }
}
