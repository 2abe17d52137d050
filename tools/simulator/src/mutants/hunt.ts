/** Runs the simulator of a copy against itself until a seed fails or the time is used up. */
import { fork } from 'node:child_process';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { SeedReport } from './seed-report.js';

export type Verdict = {
  /** Processor time, ms. */
  readonly cpuMs: number;
} & (
  | { readonly kind: 'died'; readonly seed: number; readonly says: string }
  | { readonly kind: 'survived'; readonly seeds: number }
);

interface HuntOptions {
  readonly firstSeed: number;
  readonly lastSeed: number;
  readonly cpuMsMax: number;
}

/** A bug may need more memory than any run without one. */
const HEAP_MIB_MAX = 1_024;
/** Of silence, ms: no run takes that long, however busy the machine; a loop without end does. */
const SILENCE_MS_MAX = 240_000;

/** `root`: the tree this code runs in, of which `copy` is one. */
export function hunt(root: string, copy: string, options: HuntOptions): Promise<Verdict> {
  const { firstSeed, lastSeed, cpuMsMax } = options;
  const program = fileURLToPath(new URL('./run-seeds.js', import.meta.url));
  const child = fork(join(copy, relative(root, program)), [String(firstSeed)], {
    execArgv: [`--max-old-space-size=${HEAP_MIB_MAX}`],
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  return new Promise((resolve) => {
    let cpuMs = 0;
    let seed = firstSeed;
    // A run without an end would outlive this process.
    const kill = (): boolean => child.kill('SIGKILL');
    process.once('exit', kill);
    const end = (verdict: Verdict): void => {
      clearTimeout(silence);
      process.off('exit', kill);
      child.removeAllListeners();
      kill();
      resolve(verdict);
    };
    const died = (says: string): void => end({ kind: 'died', seed, says, cpuMs });
    const silence = setTimeout(() => died('the run does not end'), SILENCE_MS_MAX);
    child.on('message', (message) => {
      const report = message as SeedReport;
      cpuMs = report.cpuMs;
      seed = report.seed;
      silence.refresh();
      if (report.failure !== undefined) died(report.failure);
      else if (seed >= lastSeed || cpuMs >= cpuMsMax) {
        end({ kind: 'survived', seeds: seed - firstSeed + 1, cpuMs });
      } else seed += 1;
    });
    child.once('exit', (code, signal) => died(`the process ended (${signal ?? code})`));
  });
}
