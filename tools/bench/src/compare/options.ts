/** Command-line options of `npm run bench -- --compare`. */
import {
  oneOf,
  parseCommand,
  UsageError,
  wholeNumber,
  wholeNumbers,
} from '../common/command-line.js';
import { type Rival, rivals } from './subjects.js';

const compareOps = ['set', 'get'] as const;
export type CompareOp = (typeof compareOps)[number];

export interface CompareOptions {
  readonly rivals: readonly Rival[];
  readonly ops: readonly CompareOp[];
  readonly callers: readonly number[];
  readonly valueBytes: number;
  readonly seconds: number;
  readonly warmupSeconds: number;
  readonly rounds: number;
  /** Output path of the SVG plot. */
  readonly plot: string | undefined;
  readonly json: boolean;
  readonly dataDir: string | undefined;
}

export const compareUsage = `usage: npm run bench -- --compare redis,etcd [options]

Compares a Cashe cluster with other servers on this machine and prints throughput ratios: Redis
(one instance, every write synced, ioredis) against the SDK, etcd (three nodes) against unary gRPC.

  --compare LIST      redis, etcd or both
  --ops LIST          set, get or both; default both
  --callers LIST      concurrent requests; default 1,10,100,1000
  --value-bytes N     default 64
  --seconds N         duration of each run, such as 0.5; default 3
  --warm-up N         warm-up seconds per case, before any measurement; default 3
  --rounds N          default 3
  --plot FILE         writes the rates as SVG
  --data-dir DIR      disk to measure; default the system's temporary directory
  --json              print all measurements as JSON`;

export function isComparison(args: readonly string[]): boolean {
  return args.some((arg) => /^--compare(=|$)/.test(arg));
}

/** Returns undefined for --help. */
export function parseCompareOptions(args: readonly string[]): CompareOptions | undefined {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean', default: false } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      compare: { ...text, default: '' },
      ops: { ...text, default: compareOps.join(',') },
      callers: { ...text, default: '1,10,100,1000' },
      'value-bytes': { ...text, default: '64' },
      seconds: { ...text, default: '3' },
      'warm-up': { ...text, default: '3' },
      rounds: { ...text, default: '3' },
      plot: text,
      'data-dir': text,
      json: flag,
      help: flag,
    },
  });
  if (values.help) return undefined;
  return {
    rivals: listOf('compare', values.compare, rivals),
    ops: listOf('ops', values.ops, compareOps),
    callers: wholeNumbers('callers', values.callers, 1, 10_000),
    valueBytes: wholeNumber('value-bytes', values['value-bytes'], 1, 1_048_576),
    seconds: secondsOf('seconds', values.seconds),
    warmupSeconds: secondsOf('warm-up', values['warm-up']),
    rounds: wholeNumber('rounds', values.rounds, 1, 99),
    plot: values.plot,
    json: values.json,
    dataDir: values['data-dir'],
  };
}

/** Parses a comma-separated list, without duplicates and in the order of `allowed`. */
function listOf<T extends string>(name: string, words: string, allowed: readonly T[]): T[] {
  const chosen = words.split(',').map((word) => oneOf(name, word, allowed));
  return allowed.filter((one) => chosen.includes(one));
}

function secondsOf(name: string, word: string): number {
  const value = /^[0-9]{1,2}(\.[0-9]{1,3})?$/.test(word) ? Number(word) : 0;
  if (value >= 0.05 && value <= 60) return value;
  throw new UsageError(`--${name} must be a number from 0.05 to 60, not ${word}`);
}
