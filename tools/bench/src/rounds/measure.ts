/** Measures several clusters that share one machine. */
import { setTimeout as sleep } from 'node:timers/promises';
import { say, UsageError } from '../common/command-line.js';
import { allThreadsMicros, type HasPid } from '../common/thread-time.js';
import { type RoundOptions, roundOptionsOf } from './options.js';
import { profile } from './profile.js';
import { warmUpText } from './report.js';
import { runRounds, type Series } from './rounds.js';
import type { Trial } from './trial.js';

/** Servers count as quiet if together they use less than this part of a core. */
const QUIET_CORE_SHARE = 0.4;
const QUIET_SAMPLE_MS = 30;
const QUIET_SAMPLES_MAX = 25;

type Flags = Record<
  'cases' | 'seconds' | 'warm-up' | 'rounds',
  { type: 'string'; default: string }
> &
  Record<'baseline' | 'profile' | 'data-dir', { type: 'string' }> & { help: { type: 'boolean' } };

/** The command-line options, with the given defaults. */
export function measureFlags(seconds: string, warmUp: string, rounds: string): Flags {
  const text = { type: 'string' } as const;
  return {
    cases: { ...text, default: '*' },
    seconds: { ...text, default: seconds },
    'warm-up': { ...text, default: warmUp },
    rounds: { ...text, default: rounds },
    baseline: text,
    profile: text,
    'data-dir': text,
    help: { type: 'boolean' },
  };
}

export function measureOptionsOf(
  values: Record<'seconds' | 'warm-up' | 'rounds', string>,
): RoundOptions {
  if (process.platform !== 'linux') throw new UsageError('only Linux reports the CPU times');
  return roundOptionsOf({ ...values, 'round-trip-ms': '0', 'sync-ms': '0' });
}

/** Runs `work`, and then stops whatever it has passed to `own`. */
export async function withOwned<T>(
  work: (own: <S extends { stop(): Promise<void> }>(started: S) => S) => Promise<T>,
): Promise<T> {
  const owned: { stop(): Promise<void> }[] = [];
  try {
    return await work((started) => {
      owned.unshift(started);
      return started;
    });
  } finally {
    for (const one of owned) await one.stop();
  }
}

/** Keeps what one system does after its run, such as a snapshot, out of another's run. */
async function waitUntilQuiet(processes: readonly HasPid[]): Promise<void> {
  const micros = (): number => processes.reduce((sum, one) => sum + allThreadsMicros(one), 0);
  for (let sample = 0; sample < QUIET_SAMPLES_MAX; sample++) {
    const before = micros();
    await sleep(QUIET_SAMPLE_MS);
    if (micros() - before < QUIET_CORE_SHARE * QUIET_SAMPLE_MS * 1_000) return;
  }
}

/** Runs the rounds, and then the profiler if the options ask for it. */
export async function measure(
  trials: readonly Trial[],
  processes: readonly HasPid[],
  options: RoundOptions,
): Promise<Series[]> {
  const quietTrials = trials.map((trial) => ({
    ...trial,
    prepare: async (seconds: number) => {
      await trial.prepare?.(seconds);
      await waitUntilQuiet(processes);
    },
  }));
  const series = await runRounds(quietTrials, options);
  say(`\n${warmUpText(series)}`);
  const { profileDir, seconds } = options;
  if (profileDir === undefined) return series;
  for (const trial of quietTrials) {
    for (const text of await profile(trial, seconds, profileDir)) say(`\n${text}`);
  }
  return series;
}
