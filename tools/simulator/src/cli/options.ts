/** Parses the simulator's command line. */
import { parseArgs } from 'node:util';
import { planOf, type RunPlan } from '../run/run-plan.js';

export const usage = `usage: sim --seed N [--trace] [--minimise] [--skip-faults 3,7-12]
           [--clients N] [--callers N] [--safety-ms N] [--steady]     replay one seed
       sim --seeds A..B [--jobs J] [--keep-going]       run a range of seeds
       sim --minutes M [--from N] [--jobs J] [--keep-going]   run new seeds for M minutes
       sim --speed                                      measure simulator speed
       sim --size                                       measure large-cluster overhead
       sim mutants [--help]                             check that deliberate bugs are detected
   --groups N   use N shards instead of the number the seed chooses
   --recovery   check the recovery from a fault while calls arrive at a fixed rate
   --memory     check evictions and expiry in a cache that is filled and resharded
   --configuration   check edits of the nodes' options among commands and crashes
   --slow       check elections and other work while disks, links or event loops stay slow
       --minimise-runs R   runs spent shrinking a failure (default 80; 0 disables)`;

/** Seeds are 32-bit integers. */
const SEED_MAX = 2 ** 32 - 1;
const JOBS_MAX = 64;
const MINUTES_MAX = 7 * 24 * 60;
const GROUPS_MAX = 16;
const FAULTS_MAX = 1_000_000;
const MINIMISE_RUNS = 80;

/** Invalid command-line arguments. The message is shown to the user. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

export interface SearchCommand {
  readonly kind: 'search';
  /** Last seed. If undefined, the search runs until `minutes` have passed. */
  readonly last: number | undefined;
  /** First seed. If undefined, it is chosen at random. */
  readonly first: number | undefined;
  readonly minutes: number;
  readonly jobs: number;
  readonly keepGoing: boolean;
  readonly recovery: boolean;
  readonly memory: boolean;
  readonly configuration: boolean;
  readonly slow: boolean;
  /** Number of shards. If undefined, each seed chooses its own. */
  readonly shardCount: number | undefined;
  readonly minimiseRuns: number;
}

export interface ReplayCommand {
  readonly kind: 'replay';
  readonly plan: RunPlan;
  readonly trace: boolean;
  readonly minimiseRuns: number;
}

export type Command = SearchCommand | ReplayCommand | { readonly kind: 'speed' | 'size' | 'help' };

const OPTIONS = {
  seed: { type: 'string' },
  seeds: { type: 'string' },
  minutes: { type: 'string' },
  speed: { type: 'boolean' },
  size: { type: 'boolean' },
  help: { type: 'boolean' },
  trace: { type: 'boolean' },
  minimise: { type: 'boolean' },
  'minimise-runs': { type: 'string' },
  'skip-faults': { type: 'string' },
  clients: { type: 'string' },
  callers: { type: 'string' },
  'safety-ms': { type: 'string' },
  steady: { type: 'boolean' },
  recovery: { type: 'boolean' },
  memory: { type: 'boolean' },
  configuration: { type: 'boolean' },
  slow: { type: 'boolean' },
  groups: { type: 'string' },
  from: { type: 'string' },
  jobs: { type: 'string' },
  'keep-going': { type: 'boolean' },
} as const;

type Name = keyof typeof OPTIONS;
type Values = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>['values'];

/** The options shared by `--seeds` and `--minutes`. */
const SEARCH: readonly Name[] = [
  'jobs',
  'keep-going',
  'minimise-runs',
  'groups',
  'recovery',
  'memory',
  'configuration',
  'slow',
];
/** The options that each mode accepts. Any other option is a usage error. */
const TAKES: Readonly<Record<string, readonly Name[]>> = {
  seed: [
    'trace',
    'minimise',
    'minimise-runs',
    'skip-faults',
    'clients',
    'callers',
    'safety-ms',
    'steady',
    'recovery',
    'memory',
    'configuration',
    'slow',
    'groups',
  ] as Name[],
  seeds: SEARCH,
  minutes: [...SEARCH, 'from'],
  speed: [],
  size: [],
  help: [],
};

export function parseCommand(args: readonly string[]): Command {
  const values = parsed(args);
  const given = Object.keys(values);
  const ways = given.filter((name) => name in TAKES);
  const [way] = ways;
  if (way === undefined || ways.length > 1) {
    throw new UsageError('specify exactly one of --seed, --seeds, --minutes, --speed, --size');
  }
  const other = given.find((name) => name !== way && !TAKES[way]?.includes(name as Name));
  if (other !== undefined) throw new UsageError(`--${other} cannot be used with --${way}`);
  switch (way) {
    case 'seed':
      return replayOf(values);
    case 'seeds':
    case 'minutes':
      return searchOf(values);
    case 'speed':
    case 'size':
      return { kind: way };
    default:
      return { kind: 'help' };
  }
}

function parsed(args: readonly string[]): Values {
  try {
    return parseArgs({ args: [...args], options: OPTIONS }).values;
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

function replayOf(values: Values): ReplayCommand {
  const plan: RunPlan = {
    ...planOf(whole(values, 'seed', 0, SEED_MAX) ?? 0),
    skipFaults: rangesOf('skip-faults', values['skip-faults'] ?? ''),
    clientCount: whole(values, 'clients', 1, 100),
    callersPerClient: whole(values, 'callers', 1, 1_000),
    safetyMs: whole(values, 'safety-ms', 1, 3_600_000),
    recovery: values.recovery === true,
    memory: values.memory === true,
    configuration: values.configuration === true,
    slow: values.slow === true,
    steady: values.steady === true,
    shardCount: groupsOf(values),
  };
  const isMinimised = values.minimise === true;
  const minimiseRuns = isMinimised ? minimiseRunsOf(values) : 0;
  return { kind: 'replay', plan, trace: values.trace === true, minimiseRuns };
}

function searchOf(values: Values): SearchCommand {
  const range = values.seeds === undefined ? undefined : seedRange(values.seeds);
  return {
    kind: 'search',
    first: range?.first ?? whole(values, 'from', 0, SEED_MAX),
    last: range?.last,
    minutes: whole(values, 'minutes', 1, MINUTES_MAX) ?? MINUTES_MAX,
    jobs: whole(values, 'jobs', 1, JOBS_MAX) ?? 1,
    recovery: values.recovery === true,
    memory: values.memory === true,
    configuration: values.configuration === true,
    slow: values.slow === true,
    keepGoing: values['keep-going'] === true,
    shardCount: groupsOf(values),
    minimiseRuns: minimiseRunsOf(values),
  };
}

function groupsOf(values: Values): number | undefined {
  return whole(values, 'groups', 1, GROUPS_MAX);
}

function minimiseRunsOf(values: Values): number {
  return whole(values, 'minimise-runs', 0, 100_000) ?? MINIMISE_RUNS;
}

function seedRange(words: string): { readonly first: number; readonly last: number } {
  const [first, last, ...more] = words.split('..').map((word) => number(word, 0, SEED_MAX));
  if (first === undefined || last === undefined || more.length > 0 || first > last) {
    throw new UsageError(`--seeds must be A..B with A at most B, not ${words}`);
  }
  return { first, last };
}

function rangesOf(name: Name, words: string): Set<number> {
  const numbers = new Set<number>();
  for (const range of words === '' ? [] : words.split(',')) {
    const [first, last = first, ...more] = range.split('-').map((w) => number(w, 1, FAULTS_MAX));
    if (first === undefined || last === undefined || more.length > 0 || first > last) {
      throw new UsageError(`--${name} must be numbers and ranges like 3,7-12, not ${words}`);
    }
    for (let each = first; each <= last; each += 1) numbers.add(each);
  }
  return numbers;
}

type Numbered = { [One in Name]: Values[One] extends string | undefined ? One : never }[Name];

function whole(values: Values, name: Numbered, min: number, max: number): number | undefined {
  const word = values[name];
  if (word === undefined) return undefined;
  const value = number(word, min, max);
  if (value !== undefined) return value;
  throw new UsageError(`--${name} must be a whole number from ${min} to ${max}, not ${word}`);
}

function number(word: string, min: number, max: number): number | undefined {
  const value = /^\d{1,15}$/.test(word) ? Number(word) : Number.NaN;
  return value >= min && value <= max ? value : undefined;
}
