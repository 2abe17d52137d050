/** The command-line options that all side-by-side benchmarks share. */
import { tmpdir } from 'node:os';
import { checkoutAt } from '../common/checkout.js';
import { secondsOf, wholeNumber } from '../common/command-line.js';

export interface RoundOptions {
  readonly seconds: number;
  readonly warmupSeconds: number;
  readonly rounds: number;
  /** Another built checkout that is measured in the same run. */
  readonly baseline: string | undefined;
  readonly profileDir: string | undefined;
  readonly dataDir: string;
}

export const roundUsage = `  --seconds N         duration of each run; default 0.7
  --warm-up N         warm-up seconds per case and system; default 1.5
  --rounds N          default 3
  --baseline DIR      also measures the server and SDK of another built checkout
  --profile DIR       after the rounds, runs each case on Cashe again under the CPU profiler,
                      writes the client's and the leader's profiles, and prints their summaries
  --data-dir DIR      disk to measure; default the system's temporary directory`;

export const roundFlags = {
  seconds: { type: 'string', default: '0.7' },
  'warm-up': { type: 'string', default: '1.5' },
  rounds: { type: 'string', default: '3' },
  baseline: { type: 'string' },
  profile: { type: 'string' },
  'data-dir': { type: 'string' },
} as const;

type Values = Readonly<Record<'seconds' | 'warm-up' | 'rounds', string>> &
  Readonly<Partial<Record<'baseline' | 'profile' | 'data-dir', string | undefined>>>;

export function roundOptionsOf(values: Values): RoundOptions {
  return {
    seconds: secondsOf('seconds', values.seconds),
    warmupSeconds: secondsOf('warm-up', values['warm-up']),
    rounds: wholeNumber('rounds', values.rounds, 1, 99),
    baseline: checkoutAt(values.baseline),
    profileDir: values.profile,
    dataDir: values['data-dir'] ?? tmpdir(),
  };
}
