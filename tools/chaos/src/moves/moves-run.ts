/**
 * A cluster grows, splits by itself and shrinks again under load, while any of its processes may be
 * killed. Slots and replicas move all the time; nothing may be lost, and callers go on.
 */
import { mkdirSync } from 'node:fs';
import {
  balanced,
  balanceMsMax,
  ClusterProcess,
  type NodeProcess,
  pause,
  removeMember,
} from '@cashe/bench';
import { connect } from '@cashe/client';
import { SeededRandom } from '@cashe/simulator';
import { Availability } from '../availability.js';
import { readEverything } from '../final-reads.js';
import { countDamaged, fillKeys } from '../joins/filled-keys.js';
import type { ChaosOptions } from '../options.js';
import { Recorder } from '../recorder.js';
import { judge, type Verdict } from '../verdict.js';
import { Workload } from '../workload.js';
import { type Phase, percentile } from './phases.js';

type MovesOptions = Pick<
  ChaosOptions,
  'seed' | 'keys' | 'joiners' | 'calmMs' | 'calmPauses' | 'command' | 'say'
> & {
  /** For data and logs; is made. */
  readonly dir: string;
};

export interface MovesFigures {
  readonly keys: number;
  readonly ops: number;
  readonly phases: readonly Phase[];
  readonly verdict: Verdict;
}

const founders = 3;
const serveMsMax = 120_000;
const fillTimeoutMs = 60_000;
const opsMax = 600_000;
/** Logical bytes: key, value, and what an entry counts beside them. */
const bytesPerKey = 512;
const bytesMin = 256 * 2 ** 20;

export async function runMoves(options: MovesOptions): Promise<MovesFigures> {
  const { keys, dir, command } = options;
  mkdirSync(dir, { recursive: true });
  const args = [`--max-bytes=${bytesMin + keys * bytesPerKey}`];
  const cluster = await ClusterProcess.start({
    size: founders,
    dir,
    logLevel: 'info',
    args,
    command,
  });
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
  /** Those that were killed, or asked to leave. */
  readonly #mayEnd: Set<NodeProcess> = new Set();
  #isOver = false;

  constructor(options: MovesOptions, cluster: ClusterProcess) {
    this.#options = options;
    this.#cluster = cluster;
    this.#random = new SeededRandom(options.seed);
    for (const node of cluster.nodes) this.#watch(node);
  }

  async run(): Promise<MovesFigures> {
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
      if (damaged > 0) this.#problems.push(`${damaged} of ${keys} keys lost what was set before`);
    } catch (error) {
      this.#problems.push(`liveness: ${error instanceof Error ? error.message : String(error)}`);
    }
    this.#isOver = true;
    await workload.close();
    await filler.close();
    const { ops } = this.#recorder.history;
    const verdict = judge(ops, [...this.#problems, ...this.#recorder.surprises]);
    return { keys, ops: ops.length, phases: this.#phases(), verdict };
  }

  async #growAndShrink(): Promise<void> {
    const { joiners, calmMs } = this.#options;
    const cluster = this.#cluster;
    this.#enter('three nodes');
    await pause(calmMs);
    this.#enter('growing');
    for (const node of await cluster.startJoiners(joiners)) this.#watch(node);
    await balanced(cluster, founders + joiners);
    this.#enter(`${founders + joiners} nodes`);
    await pause(calmMs);
    this.#enter('shrinking');
    await this.#leave(cluster.nodes.slice(founders));
    await balanced(cluster, founders);
    // Whoever is killed while replicas move comes back to what has moved on without it.
    this.#enter('growing, with kills');
    const [again] = await cluster.startJoiners(1);
    if (again !== undefined) this.#watch(again);
    const first = this.#random.below(founders);
    for (const at of [first, (first + 1) % founders]) await this.#killAndStart(cluster.node(at));
    await balanced(cluster, founders + 1);
  }

  #enter(name: string): void {
    this.#availability.enter(name);
    this.#begun.push({ name, fromMs: performance.now() });
    this.#options.say(name);
  }

  /** One after the other, as an operator does; each ends by itself when nothing counts on it. */
  async #leave(nodes: readonly NodeProcess[]): Promise<void> {
    for (const node of nodes) {
      this.#mayEnd.add(node);
      const { exited } = node;
      await removeMember(this.#cluster.node(0).clientAddress, node.id, balanceMsMax);
      const { exitCode } = await exited;
      if (exitCode !== 0) this.#problems.push(`${node.id} left and ended with ${exitCode}`);
    }
  }

  async #killAndStart(node: NodeProcess): Promise<void> {
    this.#mayEnd.add(node);
    await node.kill();
    node.start();
    this.#mayEnd.delete(node);
    this.#watch(node);
    await this.#cluster.waitUntilServing(serveMsMax);
  }

  #watch(node: NodeProcess): void {
    void node.exited.then(({ exitCode, signal }) => {
      if (this.#isOver || this.#mayEnd.has(node)) return;
      this.#problems.push(`${node.id} ended by itself (${signal ?? exitCode})\n${node.logTail()}`);
    });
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
