/** The longest common subsequence of two strings, by dynamic programming. */
import { type Bytes, type CommandArgs, mapReply } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../arguments.js';
import { type Command, type Keyspace, TWO_KEYS } from '../command.js';
import { CommandError } from '../errors.js';

/**
 * This many cells of the LCS table cost one step of the work budget. That limits the table to 6.4
 * million cells, so every subsequence length fits in 16 bits.
 */
const CELLS_PER_STEP = 16;

export const lcsCommand: Command = {
  name: 'lcs',
  group: 'string',
  summary: 'Returns the longest common subsequence of two strings.',
  syntax: 'key1 key2 [LEN] [IDX] [MINMATCHLEN length] [WITHMATCHLEN]',
  arity: -3,
  access: 'read',
  keys: TWO_KEYS,
  reply: 'any',
  run(context, args) {
    const [a, b] = [stringAt(context.keyspace, args[1]!), stringAt(context.keyspace, args[2]!)];
    const { flags, lengthMin } = optionsOf(args);
    context.charge(((a.length + 1) * (b.length + 1)) / CELLS_PER_STEP);
    const runs = commonRuns(a, b);
    const total = runs.reduce((sum, run) => sum + run.length, 0);
    if (flags.has('len')) return total;
    if (!flags.has('idx')) {
      return runs.reduce((text, { inA, length }) => a.slice(inA, inA + length) + text, '');
    }
    const matches = runs
      .filter(({ length }) => length >= lengthMin)
      .map(({ inA, inB, length }) => [
        [inA, inA + length - 1],
        [inB, inB + length - 1],
        ...(flags.has('withmatchlen') ? [length] : []),
      ]);
    return mapReply(['matches', matches, 'len', total]);
  },
};

function stringAt(keyspace: Keyspace, key: Bytes): Bytes {
  if ((keyspace.type(key) ?? 'string') === 'string') return keyspace.get(key) ?? '';
  throw new CommandError('ERR The specified keys must contain string values');
}

function optionsOf(args: CommandArgs): { flags: Set<string>; lengthMin: number } {
  const flags = new Set<string>();
  let lengthMin = 0;
  for (let at = 3; at < args.length; at++) {
    const option = args[at]!.toLowerCase();
    if (option === 'minmatchlen' && at + 1 < args.length) lengthMin = integerOf(args[++at]!);
    else if (option === 'len' || option === 'idx' || option === 'withmatchlen') flags.add(option);
    else throw new CommandError(SYNTAX_ERROR);
  }
  if (flags.has('len') && flags.has('idx')) {
    throw new CommandError('ERR If you want both the length and indexes, please just use IDX.');
  }
  return { flags, lengthMin };
}

/** A substring that starts at `inA` in one string and at `inB` in the other. */
interface Run {
  readonly inA: number;
  readonly inB: number;
  readonly length: number;
}

/**
 * Returns the longest common subsequence as its contiguous parts, the last one first. Ties are
 * broken as in Redis.
 */
function commonRuns(a: Bytes, b: Bytes): Run[] {
  const width = b.length + 1;
  const table = prefixLengths(a, b);
  const runs: Run[] = [];
  for (let inA = a.length, inB = b.length; inA > 0 && inB > 0; ) {
    let length = 0;
    for (; inA > 0 && inB > 0 && a[inA - 1] === b[inB - 1]; inA--, inB--) length++;
    const cell = inA * width + inB;
    if (length > 0) runs.push({ inA, inB, length });
    else if (table[cell - width]! > table[cell - 1]!) inA--;
    else inB--;
  }
  return runs;
}

/** Row i, column j holds the result's length for the first i bytes of `a` and j bytes of `b`. */
function prefixLengths(a: Bytes, b: Bytes): Uint16Array {
  const width = b.length + 1;
  const table = new Uint16Array((a.length + 1) * width);
  for (let row = 1; row <= a.length; row++) {
    const byte = a.charCodeAt(row - 1);
    for (let column = 1, cell = row * width + 1; column < width; column++, cell++) {
      table[cell] =
        byte === b.charCodeAt(column - 1)
          ? table[cell - width - 1]! + 1
          : Math.max(table[cell - width]!, table[cell - 1]!);
    }
  }
  return table;
}
