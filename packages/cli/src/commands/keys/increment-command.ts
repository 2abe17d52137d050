/** `cashe increment`: atomically adds to a counter. */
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

export type IncrementActions = ReturnType<typeof incrementActions>;

interface IncrementFlags extends CounterInput {
  readonly renewTtl?: boolean;
  readonly ttlMs?: number | null | undefined;
  readonly json?: boolean;
}

export function incrementActions(open: OpenKv, io: Io) {
  return {
    increment: (key: string, options: CallOptions & IncrementFlags): Promise<number> =>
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
        const output = json ? JSON.stringify(shown) : String(count);
        await io.write(`${output}\n`);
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
    .addOption(countOption('--by <N>', 'amount to add (default: 1)'))
    .addOption(
      countOption('--initial <N>', 'starting value if the key does not exist (default: 0)'),
    )
    .addOption(countOption('--min <N>', 'do nothing if the result would be below N'))
    .addOption(countOption('--max <N>', 'do nothing if the result would be above N'))
    .addOption(ttlOption('TTL if the key is created, in ms or as in 60s, or "none" for no expiry'))
    .option('--renew-ttl', 'also apply the TTL to an existing key')
    .option('--json', 'print JSON, including the remaining TTL', false)
    .action((key: string, options: CallOptions & TtlFlag & IncrementFlags) =>
      finish(
        actions.increment(key, { ...options, ...callOptions(options), ttlMs: ttlMsOf(options) }),
      ),
    );
}

function countOption(flags: string, description: string): Option {
  return new Option(flags, description).argParser(countWord);
}
