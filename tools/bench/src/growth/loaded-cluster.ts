/** A cluster with a Redis port on every node, and the clients that give each node the same load. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PipelineOrder } from '@cashe/proto';
import { settled, waitForMembers } from '../cluster/balance.js';
import { changeSettings, splitGroup } from '../cluster/cluster-calls.js';
import { ClusterProcess } from '../cluster/cluster-process.js';
import { ExtraPorts } from '../cluster/extra-ports.js';
import { freePorts } from '../cluster/free-ports.js';
import { waitUntil } from '../cluster/wait-until.js';
import { allThreadsMicros, mainThreadMicros } from '../common/thread-time.js';
import { LoadProcess } from '../load/load-process.js';
import { redisBenchmarks } from '../port/redis-benchmark.js';
import type { Work } from '../rounds/trial.js';
import { connectionsPerNode, keyCount, runClusterClient, valueBytes } from './cluster-client.js';

export interface Workload {
  /** `RESP` is redis-benchmark on all nodes, and `cluster` is the same on the cluster port. */
  readonly client: 'RESP' | 'cluster' | 'ioredis' | 'ioredis-cluster' | 'SDK';
  readonly op: 'set' | 'get';
  /** Each RESP connection has one request in flight, rather than a pipeline. */
  readonly isSingle?: true;
}

export type Order = 'connection' | 'key';

export interface Measured {
  readonly opsPerSecond: number;
  /** The CPU time of each node's main thread, divided by the ops of the whole cluster. */
  readonly microsPerOp: readonly number[];
}

const callTimeoutMs = 30_000;
/** Cold nodes that share their cores may need longer than the default deadline. */
const config = {
  limits: { call_deadline_ms: callTimeoutMs },
  redis: { cluster_listen: '127.0.0.1:0' },
};
/** The rate that the first run of redis-benchmark is sized for. */
const firstOpsPerSecond = 2_000;
/** The main threads' share of the nodes' CPU time. It is about a half while the JIT is busy. */
const warmMainShare = 0.75;
const orders = { connection: PipelineOrder.CONNECTION, key: PipelineOrder.KEY } as const;

export class LoadedCluster {
  readonly cluster: ClusterProcess;
  readonly #callersPerNode: number;
  readonly #redisEndpoints: string[];
  readonly #loads = new Map<Workload['client'], { process: LoadProcess; nodes: number }>();
  /** The last rate of each RESP workload, because redis-benchmark takes a count and not a time. */
  readonly #rates = new Map<string, number>();
  #order: Order = 'connection';

  private constructor(cluster: ClusterProcess, ports: ExtraPorts, callersPerNode: number) {
    this.cluster = cluster;
    this.#callersPerNode = callersPerNode;
    this.#redisEndpoints = cluster.endpoints.map((one) => ports.of(one));
  }

  /** Starts three nodes. Each gets `callersPerNode` concurrent requests. */
  static async start(callersPerNode: number, args: readonly string[]): Promise<LoadedCluster> {
    const routes = new ExtraPorts('redisaddr');
    const cluster = await ClusterProcess.start({ args, config, routes });
    return new LoadedCluster(cluster, routes, callersPerNode);
  }

  async growTo(size: number): Promise<void> {
    if (size === this.cluster.nodes.length) return;
    const count = size - this.cluster.nodes.length;
    const ports = await freePorts(3 * count);
    const added = ports.slice(2 * count).map((port) => `127.0.0.1:${port}`);
    const file = join(this.cluster.dir, 'joiners.json');
    writeFileSync(file, JSON.stringify(config));
    const args = (at: number): string[] => [`--config=${file}`, `--redisaddr=${added[at]}`];
    await this.cluster.startJoiners(count, args, ports);
    this.#redisEndpoints.push(...added);
    await settled(this.cluster, size);
  }

  /** Splits the only shard into one for each node. */
  async split(): Promise<void> {
    const { cluster } = this;
    await splitGroup(cluster.node(0).clientAddress, { group: 0, into: 0 }, callTimeoutMs);
    await waitForMembers(cluster, 'the split', ({ splitting }) => splitting === undefined);
    await settled(cluster, cluster.nodes.length);
  }

  async setOrder(order: Order): Promise<void> {
    if (order === this.#order) return;
    const { cluster } = this;
    const pipelineOrder = orders[order];
    await changeSettings(cluster.node(0).clientAddress, { pipelineOrder }, callTimeoutMs);
    await waitUntil(`the order ${order} on all nodes`, callTimeoutMs, async () => {
      const statuses = await Promise.all(cluster.nodes.map((_, at) => cluster.status(at)));
      return statuses.every(({ cache }) => cache?.pipelineOrder === pipelineOrder) || undefined;
    });
    this.#order = order;
  }

  async measure(workload: Workload, seconds: number): Promise<Measured> {
    const run = await this.#prepare(workload, seconds);
    const [work, micros] = await this.microsOf(run);
    return {
      opsPerSecond: work.ops / work.seconds,
      microsPerOp: micros.map((one) => one / work.ops),
    };
  }

  /**
   * Runs the workload until the JIT has compiled it, or for at most `secondsMax`. Six nodes on two
   * cores need a minute for that, and until then an op costs up to five times as much.
   */
  async warmUp(workload: Workload, secondsMax: number): Promise<void> {
    const endMs = performance.now() + secondsMax * 1_000;
    const total = (micros: typeof mainThreadMicros): number =>
      this.cluster.nodes.reduce((sum, node) => sum + micros(node), 0);
    do {
      const [main, all] = [total(mainThreadMicros), total(allThreadsMicros)];
      await this.measure(workload, Math.min(2, 0.5 + secondsMax));
      const mainShare = (total(mainThreadMicros) - main) / (total(allThreadsMicros) - all);
      if (mainShare >= warmMainShare) return;
    } while (performance.now() < endMs);
  }

  /** Returns the result of `run`, and the CPU time of each node's main thread meanwhile. */
  async microsOf<Result>(run: () => Promise<Result>): Promise<[Result, number[]]> {
    const before = this.cluster.nodes.map(mainThreadMicros);
    const result = await run();
    return [result, this.cluster.nodes.map((node, at) => mainThreadMicros(node) - before[at]!)];
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#loads.values()].map(({ process }) => process.stop()));
    await this.cluster.stop('kill');
  }

  async #prepare(workload: Workload, seconds: number): Promise<() => Promise<Work>> {
    const { client, op } = workload;
    if (client === 'RESP') return () => this.#runResp(workload, seconds);
    const nodes = this.cluster.nodes.length;
    const { redisClusterAddress: seed = '' } = await this.cluster.status(0);
    if (client === 'cluster') {
      const load = { op, nodes, callersPerNode: this.#callersPerNode };
      return () =>
        this.#runFor(`cluster ${op}`, seconds, nodes * load.callersPerNode, (count) =>
          runClusterClient(seed, load, count),
        );
    }
    const load = this.#loads.get(client) ?? { process: new LoadProcess(), nodes: 0 };
    this.#loads.set(client, load);
    if (load.nodes !== nodes) {
      load.nodes = nodes;
      if (client === 'SDK') await load.process.connect(this.cluster.endpoints);
      else if (client === 'ioredis-cluster') await load.process.connect([seed], 'redis-cluster');
      else await load.process.connect(this.#redisEndpoints, 'redis', { isPerEndpoint: true });
      await load.process.fill(valueBytes);
    }
    const callers = this.#callersPerNode * nodes;
    return () => load.process.run({ op, callers, valueBytes, seconds });
  }

  #runResp({ isSingle, op }: Workload, seconds: number): Promise<Work> {
    const pipeline = isSingle ? 1 : Math.ceil(this.#callersPerNode / connectionsPerNode);
    const command = [op, 'key:__rand_int__', ...(op === 'set' ? ['x'.repeat(valueBytes)] : [])];
    const load = { command, range: keyCount, connections: connectionsPerNode, pipeline };
    const name = `${op} ${pipeline} ${this.#order}`;
    const endpoints = this.#redisEndpoints;
    const callers = pipeline * connectionsPerNode * endpoints.length;
    return this.#runFor(name, seconds, callers, (count) => redisBenchmarks(endpoints, load, count));
  }

  async #runFor(
    name: string,
    seconds: number,
    callers: number,
    run: (count: number) => Promise<Work>,
  ): Promise<Work> {
    // Every connection sends at least a few pipelines.
    const work = await run(
      Math.max(4 * callers, (this.#rates.get(name) ?? firstOpsPerSecond) * seconds),
    );
    this.#rates.set(name, work.ops / work.seconds);
    return work;
  }
}

export function busiestMicros({ microsPerOp }: Measured): number {
  return Math.max(...microsPerOp);
}
