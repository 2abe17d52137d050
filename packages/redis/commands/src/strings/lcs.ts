/** The longest common subsequence of two strings, by dynamic programming. */
import { type Bytes, type CommandArgs, mapReply } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../arguments.js';
import { type Command, type Keyspace, TWO_KEYS } from '../command.js';
import { CommandError } from '../errors.js';

/** This many cells of the LCS table cost one step of the work budget. */
const CELLS_PER_STEP = 16;
/** As in Redis, whose table may take 512 MiB. Here it takes one bit per cell. */
const CELLS_MAX = 2 ** 27;

export const lcsCommand: Command = {
  name: 'lcs',
  group: 'string',
  summary: 'Returns the longest common subsequence of two strings.',
  syntax: 'key1 key2 [LEN] [IDX] [MINMATCHLEN length] [WITHMATCHLEN]',
  arity: -3,
  access: 'read',
  keys: TWO_KEYS,
  reply: 'string',
  replyWith: { idx: 'matches', len: 'integer' },
  run(context, args) {
    const [a, b] = [stringAt(context.keyspace, args[1]!), stringAt(context.keyspace, args[2]!)];
    const { flags, lengthMin } = optionsOf(args);
    const cells = (a.length + 1) * (b.length + 1);
    if (cells > CELLS_MAX) {
      throw new CommandError(`ERR LCS is limited to lengths whose product is ${CELLS_MAX}`);
    }
    context.charge(cells / CELLS_PER_STEP);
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
  const shortensA = directions(a, b);
  const runs: Run[] = [];
  for (let inA = a.length, inB = b.length; inA > 0 && inB > 0; ) {
    let length = 0;
    for (; inA > 0 && inB > 0 && a[inA - 1] === b[inB - 1]; inA--, inB--) length++;
    const cell = inA * width + inB;
    if (length > 0) runs.push({ inA, inB, length });
    else if ((shortensA[cell >> 3]! >> (cell & 7)) & 1) inA--;
    else inB--;
  }
  return runs;
}

/**
 * Returns a bit for the first i bytes of `a` and j bytes of `b`, in row i and column j. It is set
 * if dropping the last byte of `a` leaves a longer result than dropping that of `b`.
 */
function directions(a: Bytes, b: Bytes): Uint8Array {
  const width = b.length + 1;
  const bits = new Uint8Array(Math.ceil(((a.length + 1) * width) / 8));
  // The result's lengths in one row. CELLS_MAX keeps the shorter string, and so them, in 16 bits.
  const lengths = new Uint16Array(width);
  for (let row = 1; row <= a.length; row++) {
    const byte = a.charCodeAt(row - 1);
    let diagonal = 0;
    let left = 0;
    for (let column = 1, cell = row * width + 1; column < width; column++, cell++) {
      const above = lengths[column]!;
      if (byte === b.charCodeAt(column - 1)) left = diagonal + 1;
      else if (above > left) {
        left = above;
        bits[cell >> 3]! |= 1 << (cell & 7);
      }
      lengths[column] = left;
      diagonal = above;
    }
  }
  return bits;
}
