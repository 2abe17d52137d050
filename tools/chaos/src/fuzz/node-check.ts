/** Checks the nodes during a fuzz run for crashes, resource leaks and unexpected log output. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterProcess, ProcessExit, ProcessUsage } from '@cashe/bench';
import { waitUntil } from '@cashe/bench';
import { isDefectLine, isRuntimeDefect, type RuntimeDefect } from './runtime-defect.js';

export interface NodeMemory {
  readonly node: string;
  readonly before: ProcessUsage;
  readonly after: ProcessUsage;
  readonly loopDelayMaxMs: number;
}

type WatchedNode = ClusterProcess['nodes'][number];

const mib = 2 ** 20;
/** Allowed growth per run, for caches, the in-memory log tail and JIT code. */
const heapGrowthMax = 48 * mib;
const externalGrowthMax = 160 * mib;
/** Allows for peer connections that come and go. A real leak would be hundreds of sockets. */
const socketGrowthMax = 8;
const timerGrowthMax = 40;
const settleMs = 60_000;
const logLinesMax = 10;
/** Bad input must not fill the disk with logs, so log lines have to be rate-limited. */
const logBytesMax = 256 * 1024;
const logBytesPerMinuteMax = 128 * 1024;
const minuteMs = 60_000;

export class NodeCheck {
  readonly #cluster: ClusterProcess;
  readonly #suspects: (id: string) => string;
  readonly #deaths: string[] = [];
  readonly #defects: RuntimeDefect[] = [];
  #isOver = false;
  #startMs = performance.now();
  #before: readonly ProcessUsage[] = [];
  #loopDelaysMaxMs: number[] = [];

  /** `suspects` lists the most recent inputs sent to the node with this id. */
  constructor(cluster: ClusterProcess, suspects: (id: string) => string) {
    this.#cluster = cluster;
    this.#suspects = suspects;
    for (const node of cluster.nodes) this.#watch(node);
  }

  /** Records the baseline resource usage. Call after the warm-up. */
  async begin(): Promise<void> {
    // Ignore a node that does not respond. It is reported later, either as a crash or by `settled`.
    const request = async (): Promise<true | undefined> => {
      this.#before = await this.#usages().catch(() => []);
      return this.#before.length > 0 || this.#deaths.length > 0 ? true : undefined;
    };
    await waitUntil('the nodes to report their resource usage', settleMs, request).catch(
      () => undefined,
    );
  }

  /** Node crashes, each with the end of the node's log. */
  get deaths(): readonly string[] {
    return this.#deaths;
  }

  /** Crashes caused by a known Node.js bug (see runtime-defect.ts). Those nodes were restarted. */
  get defects(): readonly RuntimeDefect[] {
    return this.#defects;
  }

  /** Stops reporting and restarting nodes that exit. */
  close(): void {
    this.#isOver = true;
  }

  /**
   * Waits for memory, sockets and timers to return to the baseline and reports those that do not.
   */
  async settled(): Promise<{ memory: readonly NodeMemory[]; problems: readonly string[] }> {
    let last: readonly NodeMemory[] = [];
    let problems: readonly string[] = ['could not compare the resource usage of the nodes'];
    if (this.#before.length === 0) return { memory: [], problems };
    const back = async (): Promise<true | undefined> => {
      last = await this.#compare();
      problems = last.flatMap(growthErrors);
      return problems.length === 0 ? true : undefined;
    };
    await waitUntil('memory, sockets and timers to be released', settleMs, back).catch(
      () => undefined,
    );
    return { memory: last, problems };
  }

  /**
   * Reports log output that no fuzz input should cause: error-level lines, excessive volume, and
   * anything that Node.js itself prints.
   */
  logErrors(): string[] {
    const minutes = (performance.now() - this.#startMs) / minuteMs;
    const bytesMax = logBytesMax + minutes * logBytesPerMinuteMax;
    return this.#cluster.nodes.flatMap(({ id }) => {
      const text = this.#log(id);
      const isExcused = this.#defects.some(({ node }) => node === id);
      const loud = text
        .split('\n')
        .filter((line) => line !== '' && !isQuietLine(line))
        .filter((line) => !(isExcused && isDefectLine(line)));
      const flood = text.length > bytesMax ? [`${id} logged ${text.length} bytes`] : [];
      return [...flood, ...loud.slice(0, logLinesMax)];
    });
  }

  #watch(node: WatchedNode): void {
    void node.exited.then((exit) => this.#onExit(node, exit));
  }

  #onExit(node: WatchedNode, exit: ProcessExit): void {
    if (this.#isOver) return;
    const { id } = node;
    const suspects = this.#suspects(id);
    const earlier = this.#defects.filter((defect) => defect.node === id).length;
    if (!isRuntimeDefect(exit, this.#log(id), earlier, process.versions['nghttp2'])) {
      const how = `${id} ended (${exit.signal ?? exit.exitCode})`;
      this.#deaths.push(`${how}; its last inputs: ${suspects}\n${node.logTail()}`);
      return;
    }
    this.#defects.push({ node: id, suspects });
    node.start();
    this.#watch(node);
  }

  #log(id: string): string {
    return readFileSync(join(this.#cluster.dir, `${id}.log`), 'utf8');
  }

  async #compare(): Promise<readonly NodeMemory[]> {
    const usages = await this.#usages();
    // Reading a node's maximum loop delay resets it, so accumulate it here.
    this.#loopDelaysMaxMs = usages.map(({ loopDelayMaxMs }, index) =>
      Math.max(loopDelayMaxMs, this.#loopDelaysMaxMs[index] ?? 0),
    );
    return this.#cluster.nodes.map(({ id }, index) => ({
      node: id,
      before: this.#before[index] as ProcessUsage,
      after: usages[index] as ProcessUsage,
      loopDelayMaxMs: this.#loopDelaysMaxMs[index] ?? 0,
    }));
  }

  async #usages(): Promise<readonly ProcessUsage[]> {
    const statuses = await Promise.allSettled(
      this.#cluster.nodes.map(async (node) => await node.usage()),
    );
    return statuses.map((one) => {
      if (one.status === 'fulfilled') return one.value;
      throw new Error('a node did not report its resource usage', { cause: one.reason });
    });
  }
}

function growthErrors({ node, before, after }: NodeMemory): string[] {
  const bounds = [
    ['heap bytes', after.heapUsedBytes - before.heapUsedBytes, heapGrowthMax],
    ['bytes outside the heap', after.externalBytes - before.externalBytes, externalGrowthMax],
    ['sockets', after.sockets - before.sockets, socketGrowthMax],
    ['timers', after.timers - before.timers, timerGrowthMax],
  ] as const;
  return bounds
    .filter(([, growth, max]) => growth > max)
    .map(([what, growth, max]) => `${node} kept ${growth} ${what}; at most ${max} are expected`);
}

/** Whether the line comes from Cashe's logger and is below error level. */
function isQuietLine(line: string): boolean {
  return /^\{"time":"[^"]+","level":"(warn|info|debug)",/.test(line);
}
