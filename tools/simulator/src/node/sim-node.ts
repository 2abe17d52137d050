/**
 * A simulated node: the production host, Raft core, store, WAL and data directory on a simulated
 * disk, network and clock. It starts with an empty disk and can crash or pause at any event.
 */

import { crc32 } from 'node:zlib';
import { FORMAT_VERSION } from '@cashe/codec';
import type { Scheduler as ClientScheduler } from '@cashe/engine';
import { redisExecutors } from '@cashe/execution';
import {
  type ApplyObserver,
  type Clock,
  Cluster,
  type Logger,
  noAudit,
  Quotas,
  type Scheduler,
} from '@cashe/host';
import {
  type Admission,
  type AdmissionContext,
  AdmissionError,
  admit,
  type BootstrapHandler,
  BootstrapResponder,
  clusterIdentity,
  configurationCodec,
  defaultSessionLimits,
  existingAdmission,
  foundersHash,
  keepRecordCurrent,
  type Pausing,
  type StartingConfiguration,
  Storage,
} from '@cashe/server/simulation';
import { type DamageKind, damage } from '../environment/damage.js';
import { DiskFaults } from '../environment/disk-faults.js';
import { MemoryDisk } from '../environment/memory-disk.js';
import { NodeClock } from '../environment/node-clock.js';
import { LOOP_MS, NodeLoop } from '../environment/node-loop.js';
import type { SeededRandom } from '../environment/random.js';
import type { Timer } from '../environment/virtual-time.js';
import { CheckedCalls } from '../invariants/checked-calls.js';
import { sleepFault } from '../invariants/sleep-check.js';
import { CLOCK_DRIFT_MAX } from '../reference/ttl-check.js';
import { SimulationFailure } from '../run/failure.js';
import { applyMsOf, type Delays } from '../run/swarm-timing.js';
import type { World } from '../run/world.js';
import { simAdmissionPorts } from './sim-admission.js';
import { SimScripts } from './sim-scripts.js';
import { openSimStorage } from './sim-storage.js';
import { SimTransport } from './sim-transport.js';
import type { Replica, SimulatedNode } from './simulated-node.js';

const MONOTONIC_START_MS_MAX = 10_000_000;

/** State that lasts from one start of the node until its next crash. */
interface Process {
  readonly alive: () => boolean;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly storage: Storage;
}

type Starting = ConstructorParameters<typeof StartingConfiguration>;
type Applied = Parameters<ApplyObserver>;

export class SimNode implements SimulatedNode {
  readonly index: number;
  readonly nodeId: string;
  readonly world: World;
  readonly random: SeededRandom;
  load: Quotas = new Quotas('opBytes', () => defaultSessionLimits.totalBytesMax);
  readonly clock: NodeClock;
  readonly diskFaults: DiskFaults;
  damagedBy: string | undefined;
  slowSyncMs = 0;
  slowQuorumTicks = 0;
  generation = 0;
  isBooting = false;
  isRetired = false;
  isEnding = false;
  clusterId = '';
  replicaId = 0;
  nodeUid = '';
  founders: BootstrapHandler | undefined;
  joinThrough: string | undefined;
  rejoin = false;
  /** Submits the node's replicated options at a start. Only a configuration run has any. */
  configure: ((start: Omit<Starting[0], 'options'>, ports: Starting[1]) => void) | undefined;
  afterApply: ((group: number, entry: Applied[1], store: Applied[3]) => void) | undefined;
  calls: CheckedCalls | undefined;
  cluster: Cluster | undefined;
  #disk: MemoryDisk = new MemoryDisk();
  /** The undamaged disk, kept while the current disk is corrupted. */
  #intact: MemoryDisk | undefined;
  #onEnd: (() => void)[] = [];
  readonly #loop: NodeLoop;

  constructor(world: World, index: number) {
    this.world = world;
    this.index = index;
    this.nodeId = `n${index}`;
    this.random = world.random.fork();
    this.clock = new NodeClock(world.time);
    this.#loop = new NodeLoop(world.time, this.clock);
    this.diskFaults = new DiskFaults(this.random.fork());
  }

  get clientAddress(): string {
    return `${this.nodeId}:3000`;
  }

  get raftAddress(): string {
    return `${this.nodeId}:4000`;
  }

  get replica(): Replica | undefined {
    return this.replicaOf(0);
  }

  replicaOf(group: number): Replica | undefined {
    return this.cluster?.host.replicas.get(group);
  }

  get isUp(): boolean {
    return this.cluster !== undefined;
  }

  get isRunning(): boolean {
    return this.isBooting || this.isUp;
  }

  start(): void {
    if (this.isRunning) return;
    this.generation += 1;
    this.isBooting = true;
    const alive = this.alive();
    const startMs = this.random.between(0, MONOTONIC_START_MS_MAX);
    this.clock.restart(startMs, 1 + this.random.between(-CLOCK_DRIFT_MAX, CLOCK_DRIFT_MAX));
    this.#disk.faults = this.diskFaults;
    this.#disk.racingReads = this.world.swarm.delays.racingReads;
    this.#disk.schedule = (sync, run) => {
      const { diskMs, syncMs } = this.world.swarm;
      const ms = sync ? syncMs * this.random.between(0.5, 1.5) + this.slowSyncMs : diskMs;
      this.world.time.after(ms, () => this.enter(() => alive() && run()));
    };
    this.#run(alive).catch((error: unknown) => {
      if (alive()) this.#end(error as Error);
    });
  }

  async #run(alive: () => boolean): Promise<void> {
    const process = await this.#open(alive);
    const { storage } = process;
    const { founders } = this.world;
    const options = {
      id: this.nodeId,
      dataDir: '/data',
      join: this.joinThrough,
      founders: founders.some(({ id }) => id === this.nodeId) ? founders : undefined,
      settings: {},
      rejoin: this.rejoin,
    };
    this.nodeUid = storage.nodeUid;
    this.isRetired = storage.removedIdentity() !== undefined;
    let admission = existingAdmission(options, storage);
    const isNewMember = admission === undefined;
    if (isNewMember) {
      storage.prepareLog();
      const ports = simAdmissionPorts(this.world, this, alive);
      admission = await admit(options, this.#admissionContext(process), storage, ports);
    }
    if (admission === undefined || !alive()) return;
    await this.#startCluster(process, admission, isNewMember);
  }

  async #open(alive: () => boolean): Promise<Process> {
    const { clock } = this.#loop;
    const delays = (): Delays => this.world.delays;
    const scheduler = this.#scheduler(alive);
    const random = (bytes: number): Uint8Array => this.random.bytes(bytes);
    const opened = await openSimStorage(this.#disk.root, { delays, clock, scheduler, random });
    const { segmentBytes, blockBytesMax, walBytesMax } = this.world.swarm;
    const storage = new Storage(opened, { segmentBytes, blockBytesMax, walBytesMax });
    return { alive, clock, scheduler, storage };
  }

  #admissionContext(process: Process): AdmissionContext {
    const { nodeId, clientAddress, raftAddress } = this;
    const { nodeUid } = process.storage;
    return {
      nodeId,
      nodeUid,
      clientAddress,
      raftAddress,
      ...this.#pausing(process),
      roomBytes: 0,
      zone: '',
      formatVersionMax: FORMAT_VERSION,
      waitFor: (what) => this.world.trace(() => `${nodeId} waits for ${what}`),
    };
  }

  #pausing({ scheduler }: Process): Pausing {
    // Never aborted: a simulated process ends only by crashing.
    const { signal } = new AbortController();
    return { scheduler, signal, random: () => this.random.fraction() };
  }

  async #startCluster(process: Process, admission: Admission, isNewMember: boolean): Promise<void> {
    const { alive, clock, scheduler, storage } = process;
    const { world } = this;
    const openLog = await storage.log(admission);
    const callPorts = { clock, scheduler, crc32: (bytes: Uint8Array) => crc32(bytes), status };
    const calls = new CheckedCalls(callPorts, (group) => this.replicaOf(group)?.leads === true);
    const cluster = await Cluster.load(clusterIdentity(admission, storage.nodeUid), {
      ...openLog,
      config: world.swarm.hostConfig,
      clock,
      scheduler,
      log: this.#logger(),
      transport: new SimTransport(this, world, admission.genesis.clusterId, alive),
      configurationCodec,
      calls,
      newExecutor: redisExecutors({ scripts: new SimScripts((ms) => this.work(ms)) }),
      access: { tlsOn: true, audit: noAudit },
      random: () => this.random.fraction(),
      fatal: (error) => this.#fatal(error),
      onRemoved: () => this.#leave(cluster, storage, admission),
      onApplied: (...applied) => this.#onApplied(...applied),
    });
    if (!alive()) return;
    this.#checkNotCorrupt(cluster);
    const { nodeId, nodeUid, clientAddress, raftAddress } = this;
    const addresses = { clientAddress, raftAddress };
    const versions = { formatVersionMax: FORMAT_VERSION, roomBytes: 0, zone: '' };
    const identity = { nodeId, nodeUid, ...addresses, ...versions };
    this.founders = new BootstrapResponder(
      identity,
      admission.genesis,
      foundersHash(world.founders, {
        settings: world.settings,
        access: world.access,
        groupCount: world.groups.initialCount,
      }),
    );
    this.isBooting = false;
    this.isRetired = false;
    this.clusterId = admission.genesis.clusterId;
    this.replicaId = admission.identity.replicaId;
    this.calls = calls;
    this.cluster = cluster;
    world.trace(() => `${nodeId} runs, applied ${this.replica?.store.appliedIndex}`);
    world.groups.restored(this);
    cluster.start();
    const pausing = this.#pausing(process);
    keepRecordCurrent(calls, identity, this.#logger(), pausing, cluster);
    this.configure?.(
      { genesis: admission.genesis, previous: admission.identity.configured, isNewMember, nodeUid },
      {
        calls,
        pausing,
        log: this.#logger(),
        record: (configured) => storage.amendIdentity({ configured }),
      },
    );
  }

  /**
   * Handles the node's removal from the cluster: finishes pending writes, marks the data directory
   * as removed, then exits.
   */
  #leave(cluster: Cluster, storage: Storage, { identity }: Admission): void {
    const alive = this.alive();
    cluster.host.stop();
    this.isBooting = true;
    this.cluster = undefined;
    this.calls = undefined;
    this.#notifyEnded();
    cluster.host.commit.whenIdle(() => {
      storage.bury({ ...identity, members: cluster.members() }).then(
        () => {
          if (!alive()) return;
          this.world.trace(() => `${this.nodeId} was removed and wrote its tombstone`);
          this.kill();
          this.isRetired = true;
        },
        (error: unknown) => {
          if (alive()) this.#fatal(error as Error);
        },
      );
    });
  }

  get isPaused(): boolean {
    return this.#loop.isPaused;
  }

  get isBusy(): boolean {
    return this.#loop.isBusy;
  }

  get workMs(): number {
    return this.#loop.workMs;
  }

  work(ms: number): void {
    this.#loop.work(ms);
  }

  pause(): void {
    this.#loop.pause();
  }

  resume(): void {
    this.#loop.resume();
  }

  enter(run: () => void): void {
    this.#loop.enter(run);
  }

  kill(): void {
    this.#endProcess(() => this.#disk.kill());
  }

  crash(survives: () => boolean): void {
    this.#endProcess(() => this.#disk.crash(survives));
  }

  #endProcess(nextDisk: () => MemoryDisk): void {
    this.isEnding = false;
    this.cluster?.host.stop();
    this.cluster = undefined;
    this.calls = undefined;
    this.isBooting = false;
    this.founders = undefined;
    this.clusterId = '';
    this.replicaId = 0;
    this.#loop.end();
    this.load = new Quotas('opBytes', () => defaultSessionLimits.totalBytesMax);
    this.generation += 1;
    this.diskFaults.processEnded();
    this.#disk = nextDisk();
    this.#notifyEnded();
  }

  wipe(): void {
    this.crash(() => false);
    this.#disk = new MemoryDisk();
    this.#intact = undefined;
    this.damagedBy = undefined;
    this.isRetired = false;
    this.nodeUid = '';
  }

  copyDisk(): () => void {
    this.kill();
    const copy = this.#disk.crash(() => true);
    return () => {
      this.kill();
      this.#disk = copy;
      for (const { canon } of this.world.groups.all) canon.rolledBack(this);
    };
  }

  damage(kind: DamageKind, random: SeededRandom): string | undefined {
    const intact = this.#disk;
    const damaged = intact.crash(() => true);
    this.damagedBy = damage(damaged, kind, random);
    if (this.damagedBy === undefined) return undefined;
    this.#intact = intact;
    this.#disk = damaged;
    return this.damagedBy;
  }

  repair(): void {
    const intact = this.#intact;
    if (intact === undefined) return;
    if (this.isRunning) this.kill();
    this.#disk = intact;
    this.#intact = undefined;
    this.damagedBy = undefined;
  }

  /** Fails the run if the node started despite a corrupt WAL or snapshot. */
  #checkNotCorrupt(cluster: Cluster): void {
    if (this.damagedBy === undefined) return;
    const replicas = [...cluster.host.replicas.values()];
    const isRead = replicas.some(({ snapshotIndex }) => snapshotIndex > 0);
    if (this.damagedBy.includes('snapshot') && !isRead) {
      // The WAL does not refer to the corrupt snapshot, so it is never read and will be replaced.
      this.#intact = undefined;
      this.damagedBy = undefined;
      return;
    }
    const text = `${this.nodeId} started on corrupt data: ${this.damagedBy}`;
    this.world.fail(new SimulationFailure('safety', text));
  }

  #notifyEnded(): void {
    const ended = this.#onEnd;
    this.#onEnd = [];
    for (const run of ended) run();
  }

  onceEnded(run: () => void): void {
    this.#onEnd.push(run);
  }

  alive(): () => boolean {
    const { generation } = this;
    return () => generation === this.generation;
  }

  clientScheduler(): ClientScheduler {
    const scheduler = this.#scheduler(this.alive());
    return {
      defer: (run) => scheduler.defer(run),
      schedule: (ms, run) => scheduler.after(ms, run),
      cancel: (timer) => (timer as Timer).cancel(),
    };
  }

  /** Handles a startup error. Detected corruption and a rejected join are expected exits. */
  #end(error: Error): void {
    if (this.damagedBy !== undefined && 'kind' in error && error.kind === 'corrupt') {
      this.world.trace(() => `${this.nodeId} refuses to open: ${error.message}`);
      this.kill();
      return;
    }
    if (!(error instanceof AdmissionError)) {
      this.#fatal(error);
      return;
    }
    this.world.trace(() => `${this.nodeId} exits: ${error.message}`);
    this.kill();
  }

  #onApplied(...[group, entry, result, store]: Parameters<ApplyObserver>): void {
    const { groups, time, delays } = this.world;
    // Only entries applied after startup cost processing time, so that log replay does not leave
    // the node busy once it is up.
    if (!this.isBooting) this.#loop.work(applyMsOf(delays, this.index, entry.data.length));
    if (group === 0) groups.coverage.applied(store);
    try {
      groups.watch(group).ledger.applied(this.nodeId, entry, { result, store }, time.nowMs);
      this.afterApply?.(group, entry, store);
    } catch (error) {
      if (!(error instanceof SimulationFailure)) throw error;
      this.world.fail(error);
    }
  }

  #fatal(error: Error): void {
    if (error instanceof SimulationFailure) {
      this.world.fail(error);
      return;
    }
    if (this.diskFaults.hasReported) {
      // Stopping is the correct reaction to an injected disk error.
      const alive = this.alive();
      this.isEnding = true;
      this.world.trace(() => `${this.nodeId} stops: ${error.message}`);
      this.world.time.after(LOOP_MS, () => {
        if (alive()) this.kill();
      });
      return;
    }
    const text = `${this.nodeId} stopped: ${error.message}`;
    this.world.fail(new SimulationFailure('crash', text, error));
  }

  #scheduler(alive: () => boolean): Scheduler {
    return this.#loop.scheduler(
      alive,
      () => this.#stepped(),
      () => this.#checkSleep(),
    );
  }

  #checkSleep(): void {
    const fault = this.cluster && sleepFault(this.cluster);
    if (fault) this.world.fail(new SimulationFailure('liveness', `${this.nodeId} ${fault}`));
  }

  #stepped(): void {
    this.world.stepped(this);
    // Treat the failure of a single replica like a fatal error of the whole node.
    for (const [group, message] of this.cluster?.host.failures ?? []) {
      if (!this.isEnding) this.#fatal(new Error(`group ${group}: ${message}`));
    }
  }

  #logger(): Logger {
    const write =
      (level: string) =>
      (message: string, fields?: Readonly<Record<string, unknown>>): void =>
        this.world.trace(
          () => `${this.nodeId} ${level} ${message} ${JSON.stringify(fields ?? {})}`,
        );
    const ignore = (): void => undefined;
    return { error: write('error'), warn: write('warn'), info: write('info'), debug: ignore };
  }
}

function status(): never {
  throw new Error('the simulator does not support status requests');
}
