/** A running node, as the program that started it sees it. */
import { type HostConfig, hostConfig, type Logger } from '@cashe/host';
import { describeFailure } from '../config/failure.js';
import type { ExitReason, NodeOptions, RunningNode } from '../config/options.js';
import { lostSafeguardError } from '../config/safeguards.js';
import type { Relay } from '../wire/relay.js';
import { AdmissionError } from './bootstrap/admission.js';
import { existingAdmission } from './bootstrap/admit.js';
import { leaveCluster, stepsOfMembers } from './leave.js';
import { NodeServices } from './services.js';
import { shutDown } from './shutdown.js';
import { Startup } from './startup.js';
import { loadMaterial, openStorage } from './wiring/tls.js';
import type { NodeTuning } from './wiring/tuning.js';
import { hostSettings, storageSizes } from './wiring/tuning.js';

export class NodeRuntime implements RunningNode {
  readonly id: string;
  readonly closed: Promise<ExitReason>;
  isLeaving = false;
  /**
   * Whether a removal would be one that began before this start. That holds until the leader has
   * confirmed the membership, or the node is asked to stop or leave.
   */
  isRemovalInherited: boolean;
  readonly started: Promise<void>;
  readonly ready: Promise<void>;
  readonly #node: NodeServices;
  readonly #startup: Startup;
  #resolveClosed: (reason: ExitReason) => void = () => undefined;
  #resolveStarted: () => void = () => undefined;
  #resolveReady: () => void = () => undefined;
  #ending: Promise<void> | undefined;

  private constructor(node: NodeServices, config: HostConfig, wasMember: boolean) {
    this.id = node.options.id;
    this.isRemovalInherited = wasMember;
    this.#node = node;
    this.closed = new Promise((resolve) => {
      this.#resolveClosed = resolve;
    });
    this.started = new Promise((resolve) => {
      this.#resolveStarted = resolve;
    });
    this.ready = new Promise((resolve) => {
      this.#resolveReady = resolve;
    });
    this.#startup = new Startup(node, config, {
      ready: this.ready,
      closed: this.closed,
      onStarted: this.#resolveStarted,
      onServing: this.#resolveReady,
      onStaying: () => {
        this.isRemovalInherited = false;
      },
      onRemoved: () => void this.#end('removed'),
      fail: (error) => this.#fail(error),
    });
  }

  /** Resolves once the ports are bound. The node enters its cluster in the background. */
  static async start(options: NodeOptions, log: Logger, tuning: NodeTuning): Promise<NodeRuntime> {
    const sizes = storageSizes(options.raft, tuning.storage);
    const material = await loadMaterial(options, log, tuning.certificatePollMs);
    const storage = await openStorage(options.dataDir, sizes, material);
    let node: NodeServices | undefined;
    try {
      await storage.restoreIdentity(options.keepCluster);
      const admission = existingAdmission(options, storage);
      const lost = lostSafeguardError(storage.identity()?.safeguards ?? [], options.safeguards);
      if (lost !== undefined) throw new AdmissionError(`${options.dataDir}: ${lost}`);
      const config = hostConfig({ ...hostSettings(options.raft), ...tuning.host });
      node = new NodeServices(options, log, tuning, { storage, material });
      await node.bind();
      await node.bindRedis(tuning.redis);
      const runtime = new NodeRuntime(node, config, admission !== undefined);
      void runtime.#startup.enter(admission);
      return runtime;
    } catch (error) {
      if (node !== undefined) await node.closePorts(0);
      await storage.close();
      material?.close();
      throw error;
    }
  }

  get clientAddress(): string {
    return this.#node.addresses.clientAddress;
  }

  get raftAddress(): string {
    return this.#node.addresses.raftAddress;
  }

  get restAddress(): string | undefined {
    return this.#node.http?.restAddress;
  }

  get metricsAddress(): string | undefined {
    return this.#node.http?.metricsAddress;
  }

  get redisClusterAddress(): string | undefined {
    return this.#node.redis?.cluster?.address;
  }
  get redisAddress(): string | undefined {
    return this.#node.redis?.address;
  }
  get isSharded(): boolean {
    return this.#node.calls.leaders().length > 1;
  }

  async stop(): Promise<void> {
    this.isRemovalInherited = false;
    if (
      this.#node.options.leaveOnExit &&
      this.#node.state.cluster !== undefined &&
      this.#ending === undefined
    ) {
      try {
        await this.leave();
        return;
      } catch (error) {
        this.#node.log.warn('could not leave the cluster: stopping while still a member', {
          error: (error as Error).message,
        });
      }
    }
    await this.#end('stopped');
  }

  async leave(): Promise<void> {
    const relay: Relay = (...args) => this.#node.transport.relay(...args);
    this.isRemovalInherited = false;
    this.isLeaving = true;
    try {
      await leaveCluster(this.#node.calls, this.id, this.closed, () =>
        stepsOfMembers(this.#node.calls, relay),
      );
    } finally {
      this.isLeaving = false;
    }
    await this.#end('removed');
  }

  #fail(error: Error): void {
    const { line: message, trace } = describeFailure(error);
    this.#node.log.error('the node must stop', { error: message, trace });
    void this.#end({ kind: 'failed', message });
  }

  #end(reason: 'stopped' | 'removed' | ExitReason): Promise<void> {
    const exit = typeof reason === 'string' ? { kind: reason } : reason;
    this.#ending ??= shutDown(this.#node, exit).then(() => this.#resolveClosed(exit));
    return this.#ending;
  }
}
