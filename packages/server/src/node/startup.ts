/** Takes a node with open ports into its cluster, and stops it if that is the wrong one. */

import { randomBytes } from 'node:crypto';
import { getHeapStatistics } from 'node:v8';
import { requestedSettingsError } from '@cashe/codec';
import { redisExecutors } from '@cashe/execution';
import { realClock, sha256Of } from '@cashe/frontend/system';
import { byNode, Cluster, type HostConfig, type PeerIntroduction } from '@cashe/host';
import { PageMemory } from '@cashe/store';
import { tailError } from '../config/limit-rules.js';
import { safeguardsAfter } from '../config/safeguards.js';
import { configurationCodec, type PeerHandler, shownName } from '../rpc/index.js';
import { realScheduler, turnScheduler } from '../system/real-time.js';
import {
  type Admission,
  type AdmissionContext,
  AdmissionError,
  clusterIdentity,
  type Pausing,
  pause,
} from './bootstrap/admission.js';
import { admit } from './bootstrap/admit.js';
import { StartingConfiguration } from './bootstrap/apply-configuration.js';
import { BootstrapResponder } from './bootstrap/bootstrap.js';
import { foundersHash } from './bootstrap/configuration-hashes.js';
import { queryLeader } from './bootstrap/leader-query.js';
import { contactAt, memberAt } from './bootstrap/member-client.js';
import { Rediscovery } from './bootstrap/rediscovery.js';
import { HistoryWatch } from './history/history-watch.js';
import { RecoveredShards } from './history/recovered-shards.js';
import { keepRecordCurrent } from './membership.js';
import type { NodeState } from './node-state.js';
import type { NodeServices } from './services.js';
import { drainBeforeRemoval } from './shutdown.js';
import { warnOfSmallHeap } from './start-warnings.js';

const PEER_WAIT_STEP_MS = 100;

interface Lifecycle {
  readonly ready: Promise<void>;
  readonly closed: Promise<unknown>;
  readonly onStarted: () => void;
  readonly onServing: () => void;
  /** Called with `--rejoin`, once the leader has confirmed that this member is not leaving. */
  readonly onStaying: () => void;
  readonly onRemoved: () => void;
  readonly fail: (error: Error) => void;
}

export class Startup {
  readonly #node: NodeServices;
  readonly #state: NodeState;
  readonly #config: HostConfig;
  readonly #life: Lifecycle;
  readonly #pausing: Pausing;

  constructor(node: NodeServices, config: HostConfig, life: Lifecycle) {
    this.#node = node;
    this.#state = node.state;
    this.#config = config;
    this.#life = life;
    this.#pausing = {
      signal: node.state.stopping.signal,
      scheduler: realScheduler,
      random: Math.random,
    };
  }

  async enter(existing: Admission | undefined): Promise<void> {
    try {
      const admission = existing ?? (await this.#admit());
      if (admission === undefined || this.#state.stopping.signal.aborted) return;
      this.#node.introductions.belongsTo(admission.genesis.clusterId);
      await this.#startCluster(admission, existing === undefined);
      this.#life.onStarted();
    } catch (error) {
      this.#life.fail(error as Error);
    }
  }

  #admit(): Promise<Admission | undefined> {
    const { addresses, options, storage } = this.#node;
    storage.prepareLog();
    const { nodeId, nodeUid, clientAddress, raftAddress, roomBytes, zone } = addresses;
    const context: AdmissionContext = {
      nodeId,
      nodeUid,
      clientAddress,
      raftAddress,
      roomBytes,
      zone,
      formatVersionMax: addresses.formatVersionMax,
      waitFor: (what) => {
        this.#waitFor(what);
        this.#life.onStarted();
      },
      ...this.#pausing,
    };
    const transport = this.#node.transport;
    return admit(options, context, storage, {
      terms: this.#node.genesisTerms,
      configuration: { settings: options.settings, policy: options.access },
      randomBytes,
      serveBootstrapRequests: (handler) => transport.serveBootstrapRequests(handler),
      serveWaiting: options.waitForJoin
        ? (waiting) => this.#node.introductions.waits(waiting)
        : undefined,
      queryInitialMember: (address, request, ms) =>
        transport.queryInitialMember(addresses.routeTo(address), request, ms),
      listenForPeers: () => this.#listenForPeers(),
      dial: (address) => memberAt(address, this.#node.material),
    });
  }

  /**
   * A first start looks like a restart after the loss of the disk. Only the former peers can tell
   * the two apart, and they keep dialling this node's address.
   */
  async #listenForPeers(): Promise<void> {
    const { options, transport } = this.#node;
    // No peer knows a port that the system has just chosen.
    if (options.raftListen.port === 0 && options.advertiseRaft === undefined) return;
    const { signal } = this.#pausing;
    const steady = { scheduler: realScheduler, random: () => 0.5 };
    // Short steps, so that a stall of this process does not count as time spent listening.
    for (let ms = 0; ms < options.peerWaitMs; ms += PEER_WAIT_STEP_MS) {
      if (signal.aborted || transport.hasEarlyCaller) return;
      this.#waitFor('any former peers to call, before it bootstraps a new cluster');
      await pause(steady, PEER_WAIT_STEP_MS, signal);
    }
  }

  #waitFor(what: string): void {
    if (what === this.#state.waitingFor) return;
    this.#state.waitingFor = what;
    this.#node.log.info('waiting', { for: what });
  }

  async #startCluster(admission: Admission, isNewMember: boolean): Promise<void> {
    const { activity, addresses, calls, ledger, log, options, storage, transport } = this.#node;
    const { genesis, identity } = admission;
    const unfit = tailError(options.raft, genesis.settings.valueBytesMax);
    if (unfit !== undefined) throw new AdmissionError(unfit);
    this.#waitFor('its log to be replayed');
    const pageMemory = new PageMemory();
    const check = (): void => {
      nextCheck = realScheduler.after(ledger.check(), check);
      pageMemory.isScarce = ledger.isScarce;
    };
    let nextCheck = realScheduler.after(0, check);
    void this.#life.closed.then(() => nextCheck.cancel());
    const startProgress = this.#node.startProgress;
    storage.onProgress = (done, total) =>
      startProgress.report(0, { step: 'checking its log', done, total });
    const openLog = await storage.log(admission);
    const safeguards = safeguardsAfter(identity.safeguards ?? [], options.safeguards);
    if (safeguards.join() !== (identity.safeguards ?? []).join()) {
      await storage.amendIdentity({ safeguards });
    }
    const configuration = this.#configuration(admission, isNewMember);
    await configuration.recordIfSettled();
    const { nodeUid } = storage;
    const own = { ...clusterIdentity(admission, nodeUid), raftAddress: addresses.raftAddress };
    let shards: RecoveredShards | undefined;
    const cluster = await Cluster.load(own, {
      ...openLog,
      startProgress,
      config: this.#config,
      clock: realClock,
      scheduler: turnScheduler(),
      pageMemory,
      log,
      ...this.#node.observation.clusterPorts(transport),
      activity: activity.traffic,
      configurationCodec,
      calls,
      access: this.#node.access.ports,
      newExecutor: redisExecutors({
        pubsub: this.#node.pubsub,
        scripts: this.#node.scripts,
        digest: sha256Of,
        commandLog: this.#node.commandLog,
      }),
      memory: {
        freeBytes: () => ledger.freeBytes(),
        makeRoom: (bytes) => ledger.makeRoom(bytes),
      },
      settingsError: requestedSettingsError,
      roomBytes: addresses.roomBytes,
      random: Math.random,
      fatal: (error) => this.#life.fail(error),
      clientDrain: {
        timeoutMs: options.drainMs,
        run: (done) => drainBeforeRemoval(this.#node, done),
      },
      onRemoved: this.#life.onRemoved,
      beforeDeleting: (group) => shards?.beforeDeleting(group),
    });
    if (this.#state.stopping.signal.aborted) return;
    this.#state.admission = admission;
    this.#state.cluster = cluster;
    const { fail } = this.#life;
    const pausing = this.#pausing;
    const history = new HistoryWatch(this.#node, { admission, cluster, pausing, fail });
    const { conflicts } = history;
    shards = new RecoveredShards(this.#node, { admission, cluster, conflicts, openLog, pausing });
    this.#state.conflicts = conflicts;
    transport.attach({
      clusterId: genesis.clusterId,
      recoveries: history.recoveries,
      logs: () => ({ ends: history.logEnds(), recoveredShards: shards.known }),
      get settingsHash(): number {
        return cluster.hello().settingsHash;
      },
      handler: this.#peerHandler(cluster, history, shards),
    });
    const { founders = [] } = options;
    const hash = foundersHash(founders, this.#node.genesisTerms);
    transport.serveBootstrapRequests(
      new BootstrapResponder(addresses, genesis, hash, (notice, nodeId) =>
        history.onNotice(notice, shownName(nodeId)),
      ),
    );
    const applied = configuration.apply().catch(fail);
    this.#watchServing(configuration.isPending ? applied : undefined);
    const checkHeap = (): void =>
      warnOfSmallHeap(log, cluster.settings().bytesMax, getHeapStatistics().heap_size_limit);
    void this.#life.ready.then(checkHeap, () => undefined);
    if (options.rejoin) void this.#confirmStaying();
    cluster.start();
    transport.reportEarlyCaller();
    // That report stops a node that has bootstrapped alone. It must not elect itself meanwhile.
    if (this.#state.stopping.signal.aborted) return cluster.host.stop();
    activity.start();
    keepRecordCurrent(calls, addresses, log, this.#pausing, cluster);
    const { clusterId } = genesis;
    log.info('member of a cluster', { clusterId, replicaId: identity.replicaId });
    this.#rediscovery(clusterId, cluster, history).run(isNewMember).catch(fail);
    history.start();
  }

  #rediscovery(clusterId: string, cluster: Cluster, history: HistoryWatch): Rediscovery {
    const { calls, log, options, transport } = this.#node;
    const { join, founders = [] } = options;
    const others = founders.filter(({ id }) => id !== options.id);
    return new Rediscovery({
      clusterId,
      seeds: join === undefined ? others.map(({ client }) => client) : [join],
      log,
      pausing: this.#pausing,
      send: (address) => contactAt(address, this.#node.material, this.#state.stopping.signal),
      records: () => calls.topology().members,
      unreachable: () => {
        const lost = transport.peers().filter(({ connected }) => !connected);
        return cluster.members().filter(({ nodeId }) => lost.some((one) => one.nodeId === nodeId));
      },
      introduce: (peer) => cluster.onPeerHello(peer),
      onContact: (seed, contact) => history.onSeed(seed, contact),
    });
  }

  #configuration({ genesis, identity }: Admission, isNewMember: boolean): StartingConfiguration {
    const { calls, log, options, storage } = this.#node;
    const { nodeUid } = storage;
    const start = { options, genesis, isNewMember, nodeUid, previous: identity.configured };
    return new StartingConfiguration(start, {
      calls,
      log,
      pausing: this.#pausing,
      record: (configured) => storage.amendIdentity({ configured }),
    });
  }

  /** A node whose options have changed does not serve before `applied`, and never if that fails. */
  #watchServing(applied: Promise<void> | undefined): void {
    const { calls, log } = this.#node;
    this.#state.isConfigurationPending = applied !== undefined;
    const report = (serving: boolean): void => {
      if (serving && this.#state.isConfigurationPending) {
        this.#waitFor('the cluster to accept its configuration');
        return;
      }
      const awaited = this.#state.cluster?.host.stalled ? 'its disk' : 'a leader';
      this.#state.waitingFor = serving ? '' : awaited;
      if (serving) this.#life.onServing();
      log.info(serving ? 'serving' : `not serving: timed out waiting for ${awaited}`);
    };
    this.#waitFor('a leader');
    calls.onServing(report);
    void applied?.then(() => {
      if (this.#state.exit !== undefined) return;
      this.#state.isConfigurationPending = false;
      if (calls.serving()) report(true);
    });
  }

  async #confirmStaying(): Promise<void> {
    const { addresses, calls, log } = this.#node;
    const origin = byNode(addresses.nodeId);
    const response = await queryLeader(calls, origin, { kind: 'listMembers' }, this.#pausing);
    const members = response.result === 'members' ? response.members : [];
    const own = members.find(({ nodeUid }) => nodeUid === addresses.nodeUid);
    if (own?.leaving !== false) return;
    this.#life.onStaying();
    log.info('membership confirmed by the leader');
  }

  #peerHandler(cluster: Cluster, history: HistoryWatch, shards: RecoveredShards): PeerHandler {
    const { observation } = this.#node;
    const { host } = cluster;
    return {
      onMessage: observation.received(host),
      onUnreachable: (replica) => host.unreachable(replica),
      onRefused: (replica) => host.connectionRefused(replica),
      onConnected: () => host.connected(),
      onSnapshot: (group, message, bytes) => host.receiveSnapshot(group, message, bytes),
      onForwarded: observation.forwarded(this.#node.calls),
      onPeerHello: (peer) => cluster.onPeerHello(peer),
      onForeignCluster: (clusterId, peer, toNodeId) =>
        history.conflicts.onDialled({ ...peer, clusterId }, toNodeId),
      onOutdatedPeer: (peer, logEnds) => history.onOutdatedPeer(peer, logEnds),
      onRecoveredShards: (logs) => shards.learn(logs),
      onRecoveredPeer: (peer) => this.#onRecoveredPeer(cluster, peer),
      onDuplicate: (reason) => {
        if (this.#state.exit !== undefined) return;
        const remedy =
          'to add a node, start it with an id of its own (--id), a new --data-dir, and ' +
          '--leaderaddr set to a running member';
        this.#life.fail(new AdmissionError(`${reason}; ${remedy}`));
      },
    };
  }

  /** A recovery removes all other members. They keep their data, which may have further writes. */
  #onRecoveredPeer(cluster: Cluster, { nodeId, nodeUid }: PeerIntroduction): boolean {
    if (!cluster.members().some((member) => member.nodeUid === nodeUid)) return false;
    if (this.#state.exit !== undefined) return true;
    this.#state.keepsData = true;
    this.#node.log.warn('this node was removed from the cluster', {
      reason: `${nodeId} continues from cashe recover; this data directory keeps its data`,
    });
    this.#life.onRemoved();
    return true;
  }
}
