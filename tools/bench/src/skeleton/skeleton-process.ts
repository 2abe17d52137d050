/** Launches the skeleton's processes: a leader, two followers and the load generator. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runtimeForNode, Subprocess } from '@cashe/server/runtime';
import { freePorts } from '../cluster/free-ports.js';
import type { ProcessUsage } from '../cluster/node-probe.js';
import { ProcessCalls } from '../cluster/process-calls.js';
import type { LoadResult } from '../load/load.js';
import type { SkeletonRun } from './load.js';

const probe = new URL('../../dist/cluster/node-probe.js', import.meta.url).href;
const nodeFile = fileURLToPath(new URL('../../dist/skeleton/node.js', import.meta.url));
const loadFile = fileURLToPath(new URL('../../dist/skeleton/load.js', import.meta.url));
const callTimeoutMs = 60_000;

interface Child {
  readonly process: Subprocess;
  readonly calls: ProcessCalls;
}

export class SkeletonProcess {
  readonly #dir: string;
  /** In order: the load generator, the leader, the followers. */
  readonly #children: Child[] = [];

  private constructor(parentDir: string) {
    this.#dir = mkdtempSync(join(parentDir, 'cashe-skeleton-'));
  }

  /** With `isSpread`, each node leads a third of the requests, as in a sharded cluster. */
  static async start(isSpread = false, parentDir: string = tmpdir()): Promise<SkeletonProcess> {
    const skeleton = new SkeletonProcess(parentDir);
    const ports = await freePorts(3);
    const addresses = ports.map((port) => `127.0.0.1:${port}`);
    for (const port of ports.toReversed()) {
      const file = join(skeleton.#dir, String(port));
      const others = addresses.filter((_, at) => ports[at] !== port);
      const child = skeleton.#spawn('--import', probe, nodeFile, String(port), file, ...others);
      await once(child.process.child, 'message');
    }
    skeleton.#spawn(loadFile, ...(isSpread ? addresses : addresses.slice(0, 1)));
    return skeleton;
  }

  run(run: SkeletonRun): Promise<LoadResult> {
    const load = this.#children[0] as Child;
    return load.calls.request({ run }, callTimeoutMs + run.seconds * 1_000);
  }

  /** Resource usage of the load generator, the leader and the followers, in that order. */
  usages(): Promise<ProcessUsage[]> {
    const request = ({ calls }: Child): Promise<ProcessUsage> =>
      calls.request({ kind: 'usage' }, callTimeoutMs);
    return Promise.all(this.#children.map(request));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#children.map((child) => child.process.kill()));
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #spawn(...args: readonly string[]): Child {
    const { env, execArgv } = runtimeForNode();
    const started = Subprocess.node([...execArgv, ...args], { env });
    const calls = new ProcessCalls(started.child, 'a process of the skeleton');
    const entry = { process: started, calls };
    this.#children.unshift(entry);
    return entry;
  }
}
