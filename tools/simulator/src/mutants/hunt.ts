/** Runs seeds on a copy of the code in a child process, until a seed fails or time runs out. */
import { fork } from 'node:child_process';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { SeedReport } from './seed-report.js';

export type HuntResult = {
  readonly cpuMs: number;
} & (
  | { readonly kind: 'died'; readonly seed: number; readonly says: string }
  | { readonly kind: 'hung'; readonly seed: number }
  | { readonly kind: 'survived'; readonly seeds: number }
);

interface HuntOptions {
  readonly firstSeed: number;
  readonly lastSeed: number;
  readonly cpuMsMax: number;
}

/** Generous, because a mutant may use more memory than any correct run. */
const HEAP_MIB_MAX = 1_024;
/**
 * A run that takes longer than this is assumed to be in an infinite loop, even on a busy machine.
 */
const SILENCE_MS_MAX = 240_000;

/**
 * Runs seeds on `copy`, a possibly mutated copy of the repository `root` that this code runs from.
 */
export function hunt(root: string, copy: string, options: HuntOptions): Promise<HuntResult> {
  const { firstSeed, lastSeed, cpuMsMax } = options;
  const program = fileURLToPath(new URL('./run-seeds.js', import.meta.url));
  const child = fork(join(copy, relative(root, program)), [String(firstSeed)], {
    execArgv: [`--max-old-space-size=${HEAP_MIB_MAX}`],
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  return new Promise((resolve) => {
    let cpuMs = 0;
    let seed = firstSeed;
    // Kill the child on exit, or a run in an infinite loop would outlive this process.
    const kill = (): boolean => child.kill('SIGKILL');
    process.once('exit', kill);
    const end = (result: HuntResult): void => {
      clearTimeout(silence);
      process.off('exit', kill);
      child.removeAllListeners();
      kill();
      resolve(result);
    };
    const died = (says: string): void => end({ kind: 'died', seed, says, cpuMs });
    const silence = setTimeout(() => end({ kind: 'hung', seed, cpuMs }), SILENCE_MS_MAX);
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
