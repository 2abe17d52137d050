/** `cashe scan`, `count` and `clear`, which work on a key prefix or range. */

import type { ScannedEntry } from '@cashe/client';
import { quantity } from '@cashe/codec';
import { type Command, Option } from 'commander';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  integerWord,
  withCallOptions,
} from '../../connection/call-options.js';
import type { Io } from '../../io/io.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { entryJson, keyLine } from './entry-text.js';
import { type OpenKv, withKv } from './kv-commands.js';

export type RangeActions = ReturnType<typeof rangeActions>;

interface RangeFlags {
  readonly start: string | undefined;
  readonly end: string | undefined;
}

interface ScanFlags extends RangeFlags {
  readonly delimiter: string | undefined;
  readonly limit: number | undefined;
  readonly json: boolean;
}

interface ClearFlags {
  readonly all: boolean;
}

/** `clear` prints its progress each time this many keys have been deleted. */
const keysPerLine = 100_000;

export function rangeActions(open: OpenKv, io: Io) {
  return {
    /** The timeout applies to each batch of deletions. */
    clear: async (
      prefix: string | undefined,
      options: CallOptions & ClearFlags,
    ): Promise<number> => {
      const { all, timeoutMs } = options;
      if (all === (prefix !== undefined && prefix !== '')) {
        const message = 'clear takes a prefix, or --all to remove every key';
        throw new CommandError(exitCodes.usage, message);
      }
      let [reported, kept] = [0, 0];
      const onProgress = (removed: number, keptLocks: number): void => {
        kept = keptLocks;
        if (!io.stderrIsTerminal || removed < reported + keysPerLine) return;
        reported = removed;
        io.printError(`${quantity(removed, 'key')} removed so far`);
      };
      return withKv(open, options, async (kv) => {
        const given = { prefix, all, onProgress, timeoutMs };
        await io.write(`${await kv.callEach((cashe) => cashe.clear(given))}\n`);
        if (kept > 0)
          io.printError(`${quantity(kept, 'lock')} kept; \`cashe delete KEY\` ends one`);
        return exitCodes.ok;
      });
    },
    /** The timeout applies to each page. */
    count: (prefix: string | undefined, options: CallOptions & RangeFlags): Promise<number> =>
      withKv(open, options, async (kv) => {
        const { end, start, timeoutMs } = options;
        const range = { prefix, start, end, timeoutMs };
        await io.write(`${await kv.callEach((cashe) => cashe.count(range))}\n`);
        return exitCodes.ok;
      }),
    /** The timeout applies to each page. */
    scan: (prefix: string | undefined, options: CallOptions & ScanFlags): Promise<number> =>
      withKv(open, options, async (kv) => {
        const { delimiter, end, json, limit = Number.POSITIVE_INFINITY, start } = options;
        const range = { prefix, start, end, delimiter, keysOnly: !json };
        await kv.call(async (cashe) => {
          let left = limit;
          for await (const entry of cashe.scan({ ...range, timeoutMs: options.timeoutMs })) {
            await io.write(json ? scannedJson(entry) : keyLine(entry.key, io.stdoutIsTerminal));
            left -= 1;
            if (left === 0 || io.isStdoutClosed) break;
          }
        });
        return exitCodes.ok;
      }),
  };
}

function scannedJson({ isFolder, key, ...entry }: ScannedEntry<Uint8Array>): string {
  return isFolder ? `${JSON.stringify({ key, is_folder: true })}\n` : entryJson(key, entry);
}

export function addRangeCommands(
  program: Command,
  actions: RangeActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  const inRange = (command: Command): Command =>
    withCallOptions(command, callTimeoutMs)
      .argument('[prefix]')
      .option('--start <KEY>', 'first key of the range (inclusive)')
      .option('--end <KEY>', 'end of the range (exclusive)');
  inRange(program.command('scan'))
    .description('list all keys, or those with a prefix, in order and one per line')
    .option('--delimiter <TEXT>', 'group keys into folders at the first delimiter after the prefix')
    .addOption(
      new Option('--limit <N>', 'stop after N keys').argParser((word) =>
        integerWord(word, 1, Number.MAX_SAFE_INTEGER),
      ),
    )
    .option('--json', 'print JSON, with values in base64', false)
    .action((prefix: string | undefined, options: CallOptions & ScanFlags) =>
      finish(actions.scan(prefix, callOptions(options))),
    );
  inRange(program.command('count'))
    .description('count all keys, or those with a prefix')
    .action((prefix: string | undefined, options: CallOptions & RangeFlags) =>
      finish(actions.count(prefix, callOptions(options))),
    );
  withCallOptions(program.command('clear'), callTimeoutMs)
    .description('remove all keys that begin with a prefix, and print how many')
    .argument('[prefix]')
    .option('--all', 'remove all keys, instead of those with a prefix', false)
    .action((prefix: string | undefined, options: CallOptions & ClearFlags) =>
      finish(actions.clear(prefix, { ...callOptions(options), all: options.all })),
    );
}
