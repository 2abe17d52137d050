/** Parses the command line of `npm run sim -- mutants`. */
import { parseArgs } from 'node:util';
import { UsageError } from '../cli/options.js';
import type { Mutant } from './mutant.js';
import type { SeedsTurn } from './trial.js';

export const usage = `usage: sim mutants [NAME...] [--tests] [--minutes M] [--jobs J] [--from N]
       sim mutants --share N [--draw NUMBER] [--minutes M] [--jobs J]
       sim mutants --list
  Applies each named mutant (default: all) to a copy of the code, then runs seeds until one fails
  only with the mutant. If no seed does, runs the test that the mutant names.
  --tests       run only the mutants' tests, no seeds
  --share N     try every Nth mutant, and run seeds only for those that pass their test
  --draw NUMBER chooses one of the N shares, by its remainder (default 0)
  --from N      first seed (default 1)
  --minutes M   CPU minutes per mutant before it counts as surviving (default 5)
  --jobs J      mutants to run in parallel (default 1)`;

const MINUTES = 5;
const MINUTES_MAX = 24 * 60;
const JOBS_MAX = 64;
const SEED_MAX = 1_000_000_000;
const DRAW_MAX = 999_999_999_999_999;

export interface MutantsCommand {
  readonly kind: 'run';
  readonly mutants: readonly Mutant[];
  readonly firstSeed: number;
  readonly minutes: number;
  readonly jobs: number;
  readonly seeds: SeedsTurn;
}

const OPTIONS = {
  list: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
  tests: { type: 'boolean', default: false },
  share: { type: 'string' },
  draw: { type: 'string' },
  from: { type: 'string', default: '1' },
  minutes: { type: 'string', default: String(MINUTES) },
  jobs: { type: 'string', default: '1' },
} as const;

export function parseMutantsCommand(
  args: readonly string[],
  all: readonly Mutant[],
): MutantsCommand | { readonly kind: 'list' | 'help' } {
  const { values, positionals } = parsed(args);
  if (values.help) return { kind: 'help' };
  if (values.list) return { kind: 'list' };
  const mutants = positionals.map((name) => {
    const mutant = all.find((one) => one.name === name);
    if (mutant === undefined) throw new UsageError(`unknown mutant ${name}: see --list`);
    return mutant;
  });
  const isShare = values.share !== undefined;
  if (!isShare && values.draw !== undefined) throw new UsageError('--draw needs --share');
  const named = mutants.length === 0 ? all : mutants;
  const shares = whole('share', values.share ?? '1', 1, named.length);
  const drawn = whole('draw', values.draw ?? '0', 0, DRAW_MAX) % shares;
  const seeds = isShare ? 'after the test' : 'before the test';
  return {
    kind: 'run',
    mutants: named.filter((_, index) => index % shares === drawn),
    firstSeed: whole('from', values.from, 1, SEED_MAX),
    minutes: minutesOf(values.minutes),
    jobs: whole('jobs', values.jobs, 1, JOBS_MAX),
    seeds: values.tests ? 'never' : seeds,
  };
}

function parsed(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

function minutesOf(word: string): number {
  const value = /^\d{1,9}(\.\d{1,9})?$/.test(word) ? Number(word) : 0;
  if (value > 0 && value <= MINUTES_MAX) return value;
  throw new UsageError(`--minutes must be a number up to ${MINUTES_MAX}, not ${word}`);
}

function whole(name: string, word: string, min: number, max: number): number {
  const value = /^\d{1,15}$/.test(word) ? Number(word) : -1;
  if (value >= min && value <= max) return value;
  throw new UsageError(`--${name} must be a whole number from ${min} to ${max}, not ${word}`);
}
