/** What the SDK knows about a command, from the table that `npm run docs` generates. */
import type { Bytes, CommandArgs } from '@cashe/codec';
import { commandTable } from './gen/table.js';

interface CommandInfo {
  readonly isWrite: boolean;
  readonly fansOut: boolean;
  readonly isGlobal: boolean;
  /** The position of a blocking command's timeout: 1, or -1 for the last argument. Otherwise 0. */
  readonly timeoutAt: number;
  keysOf(args: CommandArgs): Bytes[];
}

const infos: ReadonlyMap<string, CommandInfo> = new Map(
  commandTable.flatMap(([names, flags, first, last, step, countAt]) => {
    const info: CommandInfo = {
      isWrite: flags.includes('w'),
      fansOut: flags.includes('f'),
      isGlobal: flags.includes('g'),
      timeoutAt: flags.includes('t') ? 1 : flags.includes('T') ? -1 : 0,
      keysOf: flags.includes('s')
        ? streamKeys
        : (args) => [...fixedKeys(args, first, last, step), ...countedKeys(args, countAt)],
    };
    return names.split(' ').map((name) => [name, info] as const);
  }),
);

/**
 * Assumed for a command that this SDK does not know, such as one added by a newer server: it is a
 * write, and its first argument is its key.
 */
const unknown: CommandInfo = {
  isWrite: true,
  fansOut: false,
  isGlobal: false,
  timeoutAt: 0,
  keysOf: (args) => args.slice(1, 2),
};

export function commandNames(): Iterable<string> {
  return infos.keys();
}

export function infoOf(args: CommandArgs): CommandInfo {
  return infos.get(args[0]?.toLowerCase() ?? '') ?? unknown;
}

function fixedKeys(args: CommandArgs, first: number, last: number, step: number): Bytes[] {
  const keys: Bytes[] = [];
  const end = Math.min(last < 0 ? args.length + last : last, args.length - 1);
  for (let at = first; first > 0 && at <= end; at += step) keys.push(args[at]!);
  return keys;
}

/** Returns the keys that follow a `numkeys` argument at `countAt`. */
function countedKeys(args: CommandArgs, countAt: number): Bytes[] {
  const count = countAt > 0 ? Number(args[countAt]) : 0;
  return count > 0 ? args.slice(countAt + 1, countAt + 1 + count) : [];
}

/** Returns the keys of XREAD or XREADGROUP: the first half of the arguments after STREAMS. */
function streamKeys(args: CommandArgs): Bytes[] {
  const start = args.findIndex((arg) => arg.toLowerCase() === 'streams') + 1;
  return start === 0 ? [] : args.slice(start, start + ((args.length - start) >> 1));
}
