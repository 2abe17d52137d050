/** The command-line options that all side-by-side benchmarks share. */
import { tmpdir } from 'node:os';
import { checkoutAt } from '../common/checkout.js';
import { secondsOf, UsageError, wholeNumber } from '../common/command-line.js';
import { Delays } from '../delays/delays.js';

export interface RoundOptions {
  readonly seconds: number;
  readonly warmupSeconds: number;
  readonly rounds: number;
  /** Another built checkout that is measured in the same run. */
  readonly baseline: string | undefined;
  readonly profileDir: string | undefined;
  readonly delays: Delays;
  readonly dataDir: string;
}

export const roundUsage = `  --seconds N         duration of each run; default 0.7
  --warm-up N         seconds per step of the warm-up, which ends at a steady rate; default 1
  --rounds N          default 9
  --round-trip-ms N   adds this much to each round trip between servers, but not to the clients'
  --sync-ms N         adds this much to each disk sync; needs Linux and a C compiler
  --baseline DIR      also measures the server and SDK of another built checkout
  --profile DIR       after the rounds, runs each case on Cashe again under the CPU profiler,
                      writes the client's and the leader's profiles, and prints their summaries
  --data-dir DIR      disk to measure; default the system's temporary directory`;

export const roundFlags = {
  seconds: { type: 'string', default: '0.7' },
  'warm-up': { type: 'string', default: '1' },
  rounds: { type: 'string', default: '9' },
  'round-trip-ms': { type: 'string', default: '0' },
  'sync-ms': { type: 'string', default: '0' },
  baseline: { type: 'string' },
  profile: { type: 'string' },
  'data-dir': { type: 'string' },
} as const;

type Values = Readonly<
  Record<'seconds' | 'warm-up' | 'rounds' | 'round-trip-ms' | 'sync-ms', string>
> &
  Readonly<Partial<Record<'baseline' | 'profile' | 'data-dir', string | undefined>>>;

type DelayValues = Pick<Values, 'round-trip-ms' | 'sync-ms'>;

function delayOf(flag: keyof DelayValues, values: DelayValues): number {
  const ms = Number(values[flag]);
  if (ms >= 0 && ms <= 100) return ms;
  throw new UsageError(`--${flag} takes 0 to 100; not ${values[flag]}`);
}

export function delaysOf(values: DelayValues): Delays {
  return new Delays(delayOf('round-trip-ms', values), delayOf('sync-ms', values));
}

export function roundOptionsOf(values: Values): RoundOptions {
  return {
    seconds: secondsOf('seconds', values.seconds),
    warmupSeconds: secondsOf('warm-up', values['warm-up']),
    rounds: wholeNumber('rounds', values.rounds, 1, 99),
    baseline: checkoutAt(values.baseline),
    profileDir: values.profile,
    delays: delaysOf(values),
    dataDir: values['data-dir'] ?? tmpdir(),
  };
}
