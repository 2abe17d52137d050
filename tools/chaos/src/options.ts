/** What `npm run chaos` can be told. */
import { randomInt } from 'node:crypto';
import { resolve } from 'node:path';
import { parseCommand, UsageError, wholeNumber } from '@cashe/bench';

/** `greedy` is beside `faults` and `steady`, all along. */
const chaosParts = ['joins', 'moves', 'faults', 'steady', 'greedy'] as const;
type ChaosPart = (typeof chaosParts)[number];

export interface ChaosOptions {
  readonly seed: number;
  readonly parts: readonly ChaosPart[];
  /** Entries of the cluster that others join. */
  readonly keys: number;
  /** While they join and are handed leadership, a write is acknowledged at least this often. */
  readonly noWriteMsMax: number;
  /** That the cluster of several groups grows by, and loses again. */
  readonly joiners: number;
  /** How long it is left alone at each size. */
  readonly calmMs: number;
  /** Time of faults under load; the first round of all kinds is always finished. */
  readonly totalMs: number;
  /** A fault lasts up to this. */
  readonly lastsMsMax: number;
  readonly restMsMax: number;
  /** Callers pause so many times longer while no fault lasts. */
  readonly calmPauses: number;
  /** The greedy client takes some more each time. */
  readonly greedyEveryMs: number;
  /** Of the load without faults. */
  readonly steadyMs: number;
  /** The `cashe` command of another build; undefined: that of this tree. */
  readonly command: string | undefined;
  /** The run makes a directory in here. */
  readonly parentDir: string;
  readonly say: (line: string) => void;
}

type RunOptions = Omit<ChaosOptions, 'parentDir' | 'say'>;

type Command =
  | { readonly kind: 'help' }
  /** Checks the history of an earlier run again. */
  | { readonly kind: 'check'; readonly dir: string }
  | { readonly kind: 'run'; readonly run: RunOptions };

export const chaosUsage = `usage: npm run chaos -- [options]

Server processes under load and faults, in parts:
  joins    two nodes join a cluster with much data; leadership goes to whoever lags
  moves    a cluster of several groups grows and shrinks, and nodes are killed meanwhile
  faults   three nodes, a proxy on every connection, clients on contended keys
  steady   the same nodes without faults: every call succeeds and no process grows
  greedy   a client beside faults and steady that takes whatever it is given
What the clients saw is checked. Exits with 1 when something is wrong. Files go to ./data/chaos.

  --parts LIST        of these, comma-separated; default all
  --keys N            that joiners take over, in both kinds of growth; default 1,500,000
  --minutes M         of faults; default 5
  --steady-minutes M  of steady load; default 10
  --seed N            of the schedule of faults and of the calls; default random
  --ci                short: each fault once, 20,000 keys, fewer calls, 6 s of steady load; what
                      is given beside it counts
  --command FILE      the cashe.mjs of another build, whose nodes are tried
  --check DIR         check the history of an earlier run again`;

const seedMax = 2 ** 31 - 1;
const minutesMax = 24 * 60;
const keysMax = 100_000_000;
const minuteMs = 60_000;
const ciSizes = {
  keys: 20_000,
  // Where tests run, processors may be away for seconds.
  noWriteMsMax: 15_000,
  joiners: 1,
  calmMs: 500,
  // Each kind of fault once.
  totalMs: 1,
  lastsMsMax: 1_200,
  restMsMax: 300,
  calmPauses: 8,
  greedyEveryMs: 400,
  steadyMs: 6_000,
} as const;
const longSizes = {
  keys: 1_500_000,
  // Before a hand-over waited for who can serve (R45), writes stopped for 3 to 7 s.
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
  const stated = {
    ...(keys !== undefined && { keys: wholeNumber('keys', keys, 1, keysMax) }),
    ...(minutes !== undefined && { totalMs: minutesOf('minutes', minutes) }),
    ...(steadyMinutes !== undefined && { steadyMs: minutesOf('steady-minutes', steadyMinutes) }),
  };
  const sizes = values.ci ? ciSizes : longSizes;
  return { kind: 'run', run: { seed, parts, command, ...sizes, ...stated } };
}

function minutesOf(name: string, word: string): number {
  return wholeNumber(name, word, 1, minutesMax) * minuteMs;
}

function partOf(word: string): ChaosPart {
  const part = chaosParts.find((name) => name === word);
  if (part !== undefined) return part;
  throw new UsageError(`--parts knows ${chaosParts.join(', ')}, not ${word}`);
}
