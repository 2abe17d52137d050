/**
 * A cluster of real server processes behind fault-injecting proxies. Records unexpected node exits.
 */
import { ClusterProcess, changeSettings } from '@cashe/bench';
import { ExitWatcher } from '../check/exit-watcher.js';
import type { Network } from '../proxy/network.js';
import { ProxiedMembers } from '../proxy/proxied-members.js';

interface ChaosClusterOptions {
  /** Directory for node data and logs. It is kept after the run. */
  readonly dir: string;
  /** Path to another build's `cashe` command, to test that build. */
  readonly command: string | undefined;
  readonly reads: 'quorum' | 'lease';
}

const mib = 2 ** 20;
/**
 * The cluster's key limit. It is high enough that nothing is evicted during the fault phase, but
 * low enough that the steady load soon causes evictions.
 */
const capacity = 20_000;
/** Small sizes, so that snapshots and log compaction happen many times per run. */
const raft = {
  segment_bytes: 32 * mib,
  snapshot_bytes: 8 * mib,
  proposal_bytes_max: 4 * mib,
  tail_bytes_max: 16 * mib,
};
/**
 * Memory limit for cached write responses. It is small, so that a client that never acknowledges
 * responses can reach it, and because every snapshot includes them.
 */
const sessionBytesMax = 8 * mib;
const settingsTimeoutMs = 10_000;

export class ChaosCluster {
  readonly processes: ClusterProcess;
  readonly network: Network;
  readonly #exits = new ExitWatcher();

  private constructor(processes: ClusterProcess, network: Network) {
    this.processes = processes;
    this.network = network;
    for (const node of processes.nodes) this.#exits.watch(node);
  }

  /** Cleans up all processes and proxies if startup fails. */
  static async start({ dir, command, reads }: ChaosClusterOptions): Promise<ChaosCluster> {
    const routes = new ProxiedMembers({ hasRedis: true });
    let processes: ClusterProcess | undefined;
    try {
      processes = await ClusterProcess.start({
        dir,
        command,
        logLevel: 'info',
        args: [`--capacity=${capacity}`, `--reads=${reads}`],
        config: { raft },
        // Allows a forced GC before measuring, so that uncollected garbage does not look like a
        // leak.
        execArgs: () => ['--expose-gc'],
        routes,
      });
      const cluster = new ChaosCluster(processes, routes.network);
      const { clientAddress } = await processes.leader();
      await changeSettings(clientAddress, { sessionBytesMax }, settingsTimeoutMs);
      return cluster;
    } catch (error) {
      await processes?.stop('kill');
      await routes.close();
      throw error;
    }
  }

  /** Unexpected node exits, for example after a failed invariant or a disk error. */
  get deaths(): readonly string[] {
    return this.#exits.unexpected;
  }

  get size(): number {
    return this.processes.nodes.length;
  }

  /** The proxy addresses that clients connect to. */
  get endpoints(): string[] {
    return this.processes.nodes.map((_, node) => this.network.address('clients', node));
  }

  /** The proxy addresses of the Redis ports. */
  get redisEndpoints(): string[] {
    return this.processes.nodes.map((_, node) => this.network.redisAddress(node));
  }

  /** The leader's index, or `otherwise` if no leader appears within the timeout. */
  async leader(otherwise: number, timeoutMs: number): Promise<number> {
    try {
      return this.processes.nodes.indexOf(await this.processes.leader(timeoutMs));
    } catch {
      return otherwise; // Another active fault probably prevents an election.
    }
  }

  async kill(node: number): Promise<void> {
    const found = this.processes.node(node);
    this.#exits.expectExit(found);
    await found.kill();
    await this.network.setDown(node, true);
  }

  async start(node: number): Promise<void> {
    const found = this.processes.node(node);
    if (found.isRunning) return;
    await this.network.setDown(node, false);
    found.start();
    this.#exits.watch(found);
  }

  /** Does nothing if the node is not running. */
  pause(node: number): void {
    const found = this.processes.node(node);
    if (found.isRunning && !found.isPaused) found.pause();
  }

  resume(node: number): void {
    const found = this.processes.node(node);
    if (found.isRunning && found.isPaused) found.resume();
  }

  async stop(): Promise<void> {
    this.#exits.expectExit(...this.processes.nodes);
    await this.processes.stop('kill');
    await this.network.close();
  }
}
