/**
 * The `moves` scenario: under load, a cluster grows, splits its shards automatically and shrinks,
 * and nodes are killed along the way. Hash slots and replicas migrate throughout. No data may be
 * lost.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  balanced,
  balanceMsMax,
  type ClusterProcess,
  type NodeProcess,
  removeMember,
} from '@cashe/bench';
import { connect } from '@cashe/client';
import { SeededRandom } from '@cashe/simulator';
import { Availability } from '../check/availability.js';
import { type CheckResult, checkHistory } from '../check/check-history.js';
import { ExitWatcher } from '../check/exit-watcher.js';
import { readEverything } from '../check/final-reads.js';
import { Recorder } from '../check/recorder.js';
import { countDamaged, fillKeys, startClusterFor } from '../joins/filled-keys.js';
import type { ChaosOptions } from '../run/options.js';
import { Workload } from '../workload/workload.js';
import { type Phase, percentile } from './phases.js';

type MovesOptions = Pick<
  ChaosOptions,
  'seed' | 'keys' | 'joiners' | 'calmMs' | 'calmPauses' | 'command' | 'say'
> & {
  /** Directory for data and logs. Created if missing. */
  readonly dir: string;
};

export interface MovesResult {
  readonly keys: number;
  readonly ops: number;
  readonly phases: readonly Phase[];
  readonly outcome: CheckResult;
}

const initialNodes = 3;
const serveMsMax = 120_000;
const fillTimeoutMs = 60_000;
const opsMax = 600_000;

export async function runMoves(options: MovesOptions): Promise<MovesResult> {
  const cluster = await startClusterFor(options, initialNodes);
  try {
    return await new MovesRun(options, cluster).run();
  } finally {
    await cluster.stop('kill');
  }
}

class MovesRun {
  readonly #options: MovesOptions;
  readonly #cluster: ClusterProcess;
  readonly #random: SeededRandom;
  readonly #availability: Availability = new Availability('three nodes', performance.now());
  readonly #recorder: Recorder = new Recorder(this.#availability, opsMax);
  readonly #begun: { readonly name: string; readonly fromMs: number }[] = [];
  readonly #problems: string[] = [];
  readonly #exits = new ExitWatcher();

  constructor(options: MovesOptions, cluster: ClusterProcess) {
    this.#options = options;
    this.#cluster = cluster;
    this.#random = new SeededRandom(options.seed);
    for (const node of cluster.nodes) this.#exits.watch(node);
  }

  async run(): Promise<MovesResult> {
    const { keys } = this.#options;
    const cluster = this.#cluster;
    const filler = await connect({ endpoints: cluster.endpoints, timeoutMs: fillTimeoutMs });
    await fillKeys(filler, keys);
    const workload = await Workload.connect(cluster.endpoints, this.#recorder, this.#options);
    workload.start();
    try {
      await this.#growAndShrink();
      this.#enter('the end');
      await workload.stop();
      this.#problems.push(...(await readEverything(cluster, this.#recorder)));
      const damaged = await countDamaged(filler, keys);
      if (damaged > 0) this.#problems.push(`${damaged} of ${keys} keys lost their value`);
    } catch (error) {
      this.#problems.push(`liveness: ${error instanceof Error ? error.message : String(error)}`);
    }
    this.#exits.expectExit(...cluster.nodes);
    await workload.close();
    await filler.close();
    const { ops } = this.#recorder.history;
    const outcome = checkHistory(ops, [
      ...this.#problems,
      ...this.#exits.unexpected,
      ...this.#recorder.anomalies,
    ]);
    return { keys, ops: ops.length, phases: this.#phases(), outcome };
  }

  async #growAndShrink(): Promise<void> {
    const { joiners, calmMs } = this.#options;
    const cluster = this.#cluster;
    this.#enter('three nodes');
    await sleep(calmMs);
    this.#enter('growing');
    for (const node of await cluster.startJoiners(joiners)) this.#exits.watch(node);
    await balanced(cluster, initialNodes + joiners);
    this.#enter(`${initialNodes + joiners} nodes`);
    await sleep(calmMs);
    this.#enter('shrinking');
    await this.#leave(cluster.nodes.slice(initialNodes));
    await balanced(cluster, initialNodes);
    // Kill nodes during rebalancing, so that they restart with an outdated view of where the
    // replicas belong.
    this.#enter('growing, with kills');
    const [again] = await cluster.startJoiners(1);
    if (again !== undefined) this.#exits.watch(again);
    const first = this.#random.below(initialNodes);
    for (const at of [first, (first + 1) % initialNodes])
      await this.#killAndStart(cluster.node(at));
    await balanced(cluster, initialNodes + 1);
  }

  #enter(name: string): void {
    this.#availability.enter(name);
    this.#begun.push({ name, fromMs: performance.now() });
    this.#options.say(name);
  }

  /** Removes the nodes one at a time. Each exits by itself once its replicas have moved. */
  async #leave(nodes: readonly NodeProcess[]): Promise<void> {
    for (const node of nodes) {
      this.#exits.expectExit(node);
      const { exited } = node;
      await removeMember(this.#cluster.node(0).clientAddress, node.id, balanceMsMax);
      const { exitCode } = await exited;
      if (exitCode !== 0) this.#problems.push(`${node.id} was removed but exited with ${exitCode}`);
    }
  }

  async #killAndStart(node: NodeProcess): Promise<void> {
    this.#exits.expectExit(node);
    await node.kill();
    node.start();
    this.#exits.watch(node);
    await this.#cluster.waitUntilServing(serveMsMax);
  }

  #phases(): Phase[] {
    const { ops } = this.#recorder.history;
    return this.#begun.slice(0, -1).map(({ name, fromMs }, at) => {
      const toMs = this.#begun[at + 1]?.fromMs ?? fromMs;
      const took = ops.flatMap(({ callMs, returnMs, outcome }) => {
        const isIn = callMs >= fromMs && callMs < toMs && outcome === 'ok';
        return isIn && returnMs !== undefined ? [returnMs - callMs] : [];
      });
      const noWriteMs = this.#availability.longestMs.get(name) ?? 0;
      const lastedMs = toMs - fromMs;
      return { name, lastedMs, ops: took.length, p99Ms: percentile(took, 99), noWriteMs };
    });
  }
}
