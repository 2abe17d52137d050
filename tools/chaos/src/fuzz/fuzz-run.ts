/**
 * One fuzz run: starts a cluster and a canary client, sends the inputs, then checks the nodes'
 * health.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterProcess } from '@cashe/bench';
import { Canary, type CanaryStats } from './canary.js';
import { FuzzCluster, type FuzzTls } from './fuzz-cluster.js';
import { NodeCheck, type NodeMemory } from './node-check.js';
import { type RuntimeDefect, tooManyDefects } from './runtime-defect.js';
import { type Finding, Sender } from './sender.js';

interface FuzzOptions {
  readonly seed: number;
  /** Index of the first input. */
  readonly from: number;
  readonly inputs: number;
  /** Parent of the run's data and log directory, which is kept only if the run finds a problem. */
  readonly parentDir: string;
  readonly say: (line: string) => void;
  /** Enables TLS on every port. Without it, the nodes use plaintext. */
  readonly tls?: FuzzTls | undefined;
}

export interface FuzzResult {
  readonly seed: number;
  readonly inputs: number;
  readonly seconds: number;
  readonly ends: ReadonlyMap<string, number>;
  readonly findings: readonly Finding[];
  /** Problems that are not tied to a single input. */
  readonly problems: readonly string[];
  /** Node crashes caused by a known Node.js bug. Those nodes were restarted. */
  readonly defects: readonly RuntimeDefect[];
  readonly canary: CanaryStats;
  readonly memory: readonly NodeMemory[];
}

const workers = 64;
const warmUpInputs = 500;
const equalMs = 30_000;

export async function runFuzz(options: FuzzOptions): Promise<FuzzResult> {
  mkdirSync(options.parentDir, { recursive: true });
  const dir = mkdtempSync(join(options.parentDir, `${options.seed}-`));
  const cluster = await FuzzCluster.start(dir, options.tls);
  let results: FuzzResult | undefined;
  try {
    results = await fuzz(cluster, options);
    return results;
  } finally {
    await cluster.processes.stop('kill');
    const clean = results?.findings.length === 0 && results.problems.length === 0;
    if (clean) rmSync(dir, { recursive: true, force: true });
    else options.say(`data and logs: ${dir}`);
  }
}

async function fuzz(cluster: FuzzCluster, options: FuzzOptions): Promise<FuzzResult> {
  const { seed, from, inputs, say } = options;
  const { processes } = cluster;
  // If this fails, no canary must be running yet, or it would keep the process alive.
  const targets = await cluster.targets();
  const canary = await Canary.connect({ tls: options.tls?.client }, processes.endpoints);
  canary.run();
  const sender = new Sender({ seed, targets, workers });
  const check = new NodeCheck(processes, (id) =>
    sender.recent
      .filter(({ target }) => target.endsWith(id))
      .map(({ index }) => index)
      .join(' '),
  );
  const startMs = performance.now();
  const onThousand = (sent: number): void => {
    const perSecond = Math.round((sent * 1000) / (performance.now() - startMs));
    say(`${sent} inputs, ${perSecond}/s, ${canary.writes} writes acknowledged`);
  };
  // Take the memory baseline after a warm-up, since JIT code and filled caches are not leaks.
  const first = Math.min(warmUpInputs, inputs);
  await sender.send(from, first, onThousand);
  await check.begin();
  await sender.send(from + first, inputs - first, onThousand);
  const seconds = (performance.now() - startMs) / 1000;
  sender.close();
  const { memory, problems } = await check.settled();
  const results = await canary.finish();
  const differing = await differences(processes);
  // Stop watching for crashes. Any later exit of a node is part of the shutdown.
  check.close();
  const tooMany = tooManyDefects(check.defects.length, inputs);
  return {
    seed,
    inputs,
    seconds,
    ends: sender.ends,
    findings: sender.findings,
    problems: [
      ...results.problems,
      ...check.deaths,
      ...(tooMany === undefined ? [] : [tooMany]),
      ...problems,
      ...check.logErrors(),
      ...differing,
    ],
    defects: check.defects,
    canary: results,
    memory,
  };
}

async function differences(cluster: ClusterProcess): Promise<string[]> {
  try {
    await cluster.waitUntilEqual(equalMs);
    return [];
  } catch (error) {
    return [`the nodes differ: ${String(error)}`];
  }
}
