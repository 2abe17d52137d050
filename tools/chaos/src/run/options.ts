/** Command-line options of `npm run chaos`. */
import { randomInt } from 'node:crypto';
import { resolve } from 'node:path';
import { parseCommand, UsageError, wholeNumber } from '@cashe/bench';

/**
 * The scenarios that `--parts` selects. They run in this order, except for `greedy`, which runs
 * alongside `faults` and `steady`.
 */
const chaosParts = ['joins', 'moves', 'faults', 'steady', 'greedy'] as const;
type ChaosPart = (typeof chaosParts)[number];

export interface ChaosOptions {
  readonly seed: number;
  readonly parts: readonly ChaosPart[];
  /** Number of keys loaded before nodes join. */
  readonly keys: number;
  /** Longest allowed gap between acknowledged writes in the `joins` scenario. */
  readonly noWriteMsMax: number;
  /** Number of nodes that the `moves` scenario adds and then removes. */
  readonly joiners: number;
  /** How long the `moves` scenario stays at each cluster size. */
  readonly calmMs: number;
  /**
   * Duration of the `faults` scenario. Each fault kind runs at least once, even if that takes
   * longer.
   */
  readonly totalMs: number;
  /** Maximum duration of one fault. */
  readonly lastsMsMax: number;
  readonly restMsMax: number;
  /** Multiplier for the clients' think time while no fault is active. */
  readonly calmPauses: number;
  /** Interval at which the greedy client opens more streams and calls. */
  readonly greedyEveryMs: number;
  /** Duration of the `steady` scenario, a soak test without faults. */
  readonly steadyMs: number;
  /** Path to another build's `cashe` command. If undefined, this build is tested. */
  readonly command: string | undefined;
  /** Parent of the run's output directory. */
  readonly parentDir: string;
  readonly say: (line: string) => void;
}

type RunOptions = Omit<ChaosOptions, 'parentDir' | 'say'>;

type Command =
  | { readonly kind: 'help' }
  /** Rechecks the saved history of an earlier run. */
  | { readonly kind: 'check'; readonly dir: string }
  | { readonly kind: 'run'; readonly run: RunOptions };

export const chaosUsage = `usage: npm run chaos -- [options]
       npm run chaos -- SUBCOMMAND [options]

Runs server processes under load and faults. The parts are:
  joins    two nodes join a cluster with a lot of data; leadership moves to the most lagging node
  moves    a cluster of several groups grows and shrinks, and nodes are killed meanwhile
  faults   three nodes, a proxy on every connection, clients on contended keys
  steady   the same nodes without faults: every call succeeds and no process grows
  greedy   during faults and steady, one client uses up all the resources it can get
Checks the client history and exits with 1 on any violation. Files go to ./data/chaos.

  --parts LIST        comma-separated parts to run; default all
  --keys N            keys loaded for joins and moves; default 1,500,000
  --minutes M         duration of faults; default 5
  --steady-minutes M  duration of steady; default 10
  --seed N            seed for the fault schedule and the workload; default random
  --ci                short: each fault once, 20,000 keys, fewer calls, 6 s of steady load;
                      other options override these values
  --command FILE      test another build, given the path of its cashe.mjs
  --check DIR         check the history of an earlier run again

Subcommands (each has its own --help):
  soak    run an application at a fixed rate through planned events and faults
  fuzz    send malformed input to every port of a local cluster
  delay   measure the cost of network latency
  resize  measure write latency while a cluster grows and shrinks`;

const seedMax = 2 ** 31 - 1;
const minutesMax = 24 * 60;
const keysMax = 100_000_000;
const minuteMs = 60_000;
const ciSizes = {
  keys: 20_000,
  // A CI machine may starve a process of CPU for seconds.
  noWriteMsMax: 15_000,
  joiners: 1,
  calmMs: 500,
  // The shortest possible schedule, which runs each kind of fault once.
  totalMs: 1,
  lastsMsMax: 1_200,
  restMsMax: 300,
  calmPauses: 8,
  greedyEveryMs: 400,
  steadyMs: 6_000,
} as const;
const longSizes = {
  keys: 1_500_000,
  // Low enough to catch a leader transfer to a node that is still catching up, which stalls writes
  // for 3 to 7 s.
  noWriteMsMax: 2_500,
  joiners: 3,
  calmMs: 10_000,
  totalMs: 5 * minuteMs,
  lastsMsMax: 5_000,
  restMsMax: 2_000,
  calmPauses: 1,
  greedyEveryMs: 100,
  steadyMs: 10 * minuteMs,
} as const;

export function ciRun(seed: number): RunOptions {
  return { seed, parts: chaosParts, command: undefined, ...ciSizes };
}

export function parseChaosCommand(args: readonly string[]): Command {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean', default: false } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      parts: { ...text, default: chaosParts.join(',') },
      keys: text,
      minutes: text,
      'steady-minutes': text,
      seed: text,
      ci: flag,
      command: text,
      check: text,
      help: flag,
    },
  });
  if (values.help) return { kind: 'help' };
  if (values.check !== undefined) return { kind: 'check', dir: values.check };
  const seed =
    values.seed === undefined ? randomInt(seedMax) : wholeNumber('seed', values.seed, 0, seedMax);
  const parts = values.parts.split(',').map(partOf);
  const command = values.command === undefined ? undefined : resolve(values.command);
  const { keys, minutes, 'steady-minutes': steadyMinutes } = values;
  const overrides = {
    ...(keys !== undefined && { keys: wholeNumber('keys', keys, 1, keysMax) }),
    ...(minutes !== undefined && { totalMs: minutesOf('minutes', minutes) }),
    ...(steadyMinutes !== undefined && { steadyMs: minutesOf('steady-minutes', steadyMinutes) }),
  };
  const sizes = values.ci ? ciSizes : longSizes;
  return { kind: 'run', run: { seed, parts, command, ...sizes, ...overrides } };
}

function minutesOf(name: string, word: string): number {
  return wholeNumber(name, word, 1, minutesMax) * minuteMs;
}

function partOf(word: string): ChaosPart {
  const part = chaosParts.find((name) => name === word);
  if (part !== undefined) return part;
  throw new UsageError(`--parts accepts ${chaosParts.join(', ')}, not ${word}`);
}
