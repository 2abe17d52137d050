/** Real nodes behind proxies, and who of them ended although nobody ended it. */
import { ClusterProcess, changeSettings, type NodeProcess } from '@cashe/bench';
import type { Network } from './network.js';
import { ProxiedFounders } from './proxied-founders.js';

interface ChaosClusterOptions {
  /** Data and logs stay here. */
  readonly dir: string;
  /** The `cashe` command of another build. */
  readonly command: string | undefined;
}

const mib = 2 ** 20;
/** Far above what a history has, and soon full under a steady load. */
const capacity = 20_000;
/** So small that snapshots are made, and the log is cut, many times in a run. */
const raft = {
  segment_bytes: 32 * mib,
  snapshot_bytes: 8 * mib,
  proposal_bytes_max: 4 * mib,
  tail_bytes_max: 16 * mib,
};
/** Soon used up by whoever never takes an answer; part of every snapshot. */
const sessionBytesMax = 8 * mib;
const settingsTimeoutMs = 10_000;

export class ChaosCluster {
  readonly processes: ClusterProcess;
  readonly network: Network;
  /** Nodes that ended by themselves: an invariant, a digest or the disk stopped them. */
  readonly deaths: string[] = [];
  readonly #killed: Set<NodeProcess> = new Set();

  private constructor(processes: ClusterProcess, network: Network) {
    this.processes = processes;
    this.network = network;
    for (const node of processes.nodes) this.#watch(node);
  }

  /** Leaves nothing running when it fails. */
  static async start({ dir, command }: ChaosClusterOptions): Promise<ChaosCluster> {
    const routes = new ProxiedFounders();
    try {
      const processes = await ClusterProcess.start({
        dir,
        command,
        logLevel: 'info',
        args: [`--capacity=${capacity}`],
        config: { raft },
        // Else garbage that waits for its collection would look like growth.
        execArgs: () => ['--expose-gc'],
        routes,
      });
      const cluster = new ChaosCluster(processes, routes.network);
      const { clientAddress } = await processes.leader();
      await changeSettings(clientAddress, { sessionBytesMax }, settingsTimeoutMs);
      return cluster;
    } catch (error) {
      await routes.close();
      throw error;
    }
  }

  get size(): number {
    return this.processes.nodes.length;
  }

  /** Where clients connect: the proxies. */
  get endpoints(): string[] {
    return this.processes.nodes.map((_, node) => this.network.address('clients', node));
  }

  /** Index of the leader; `otherwise` when nobody leads soon. */
  async leader(otherwise: number, timeoutMs: number): Promise<number> {
    try {
      return this.processes.nodes.indexOf(await this.processes.leader(timeoutMs));
    } catch {
      return otherwise; // A fault is under way; which node the next one hits matters little.
    }
  }

  async kill(node: number): Promise<void> {
    const found = this.processes.node(node);
    this.#killed.add(found);
    await found.kill();
    await this.network.setDown(node, true);
  }

  async start(node: number): Promise<void> {
    const found = this.processes.node(node);
    if (found.isRunning) return;
    this.#killed.delete(found);
    await this.network.setDown(node, false);
    found.start();
    this.#watch(found);
  }

  /** No effect on a node that does not run. */
  pause(node: number): void {
    const found = this.processes.node(node);
    if (found.isRunning && !found.isPaused) found.pause();
  }

  resume(node: number): void {
    const found = this.processes.node(node);
    if (found.isRunning && found.isPaused) found.resume();
  }

  async stop(): Promise<void> {
    for (const node of this.processes.nodes) this.#killed.add(node);
    await this.processes.stop('kill');
    await this.network.close();
  }

  #watch(node: NodeProcess): void {
    void node.exited.then(({ exitCode, signal }) => {
      if (this.#killed.has(node)) return;
      this.deaths.push(`${node.id} ended by itself (${signal ?? exitCode})\n${node.logTail()}`);
    });
  }
}
