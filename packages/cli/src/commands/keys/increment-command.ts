/** `cashe increment`: counts in a key. */
import type { IncrementResult } from '@cashe/client';
import { type Command, Option } from 'commander';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  withCallOptions,
} from '../../connection/call-options.js';
import type { Io } from '../../io/io.js';
import { exitCodes } from '../../program/exit-codes.js';
import { boundsAs, type CounterInput, countToJson, countWord, isBig } from './counters.js';
import { type OpenKv, type TtlFlag, ttlMsOf, ttlOption, withKv } from './kv-commands.js';

/** What the command does; resolves to the exit code. */
export type IncrementActions = ReturnType<typeof incrementActions>;

interface StepFlags extends CounterInput {
  readonly renewTtl?: boolean;
  readonly ttlMs?: number | null | undefined;
  readonly json?: boolean;
}

export function incrementActions(open: OpenKv, io: Io) {
  return {
    increment: (key: string, options: CallOptions & StepFlags): Promise<number> =>
      withKv(open, options, async (kv) => {
        const { by = 1, json, renewTtl, ttlMs } = options;
        const counted = await kv.call<IncrementResult<number | bigint>>((cashe, left) => {
          const terms = { ...left, renewTtl, ttlMs };
          return isBig(options)
            ? cashe.increment(key, BigInt(by), { ...terms, ...boundsAs(BigInt, options) })
            : cashe.increment(key, Number(by), { ...terms, ...boundsAs(Number, options) });
        });
        const { applied, count, ttlMs: leftMs } = counted;
        const shown = { count: countToJson(count), applied, ttl_ms: leftMs };
        const told = json ? JSON.stringify(shown) : String(count);
        await io.write(`${told}\n`);
        return applied ? exitCodes.ok : exitCodes.negative;
      }),
  };
}

export function addIncrementCommand(
  program: Command,
  actions: IncrementActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  withCallOptions(program.command('increment'), callTimeoutMs)
    .description('add to the integer in a key and print the sum; exit code 1 when out of bounds')
    .argument('<key>')
    .addOption(countOption('--by <N>', 'what to add (default: 1)'))
    .addOption(countOption('--initial <N>', 'the count of a key that does not exist (default: 0)'))
    .addOption(countOption('--min <N>', 'change nothing when the sum is lower'))
    .addOption(countOption('--max <N>', 'change nothing when the sum is higher'))
    .addOption(ttlOption('forget a key that is made after so many ms, or none: never'))
    .option('--renew-ttl', 'the same for a key that exists')
    .option('--json', 'print JSON, with what is left of its time to live', false)
    .action((key: string, options: CallOptions & TtlFlag & StepFlags) =>
      finish(
        actions.increment(key, { ...options, ...callOptions(options), ttlMs: ttlMsOf(options) }),
      ),
    );
}

function countOption(flags: string, description: string): Option {
  return new Option(flags, description).argParser(countWord);
}
