/** Arguments that several collection types share: counts, index ranges and lists of keys. */
import type { Bytes, CommandArgs } from '@cashe/codec';
import { INT64_MAX, INT64_MIN, integerOf, SYNTAX_ERROR } from '../../arguments.js';
import type { KeySpec } from '../../command.js';
import { CommandError } from '../../errors.js';

/** The element positions from `start` up to but excluding `end`; empty if they are equal. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

/**
 * `Command.isBlind` for writes that need no read permission, because their reply reveals at most
 * the size of the collection.
 */
export const alwaysBlind = (): boolean => true;

export function integerAtLeast(text: Bytes, min: number, error: Bytes): number {
  const value = integerOf(text, error);
  if (value < min) throw new CommandError(error);
  return value;
}

export function countOf(text: Bytes): number {
  return integerAtLeast(text, 0, 'ERR value is out of range, must be positive');
}

export function keyCountOf(text: Bytes): number {
  return integerAtLeast(text, 1, 'ERR numkeys should be greater than 0');
}

/** Parses the LIMIT of SINTERCARD and ZINTERCARD, where 0 means none. */
export function limitOf(text: Bytes): number {
  return integerAtLeast(text, 0, "ERR LIMIT can't be negative") || Number.POSITIVE_INFINITY;
}

/** Parses an integer whose negation also fits into 64 bits. */
export function negatableOf(text: Bytes): number {
  if (text !== String(INT64_MIN)) return integerOf(text);
  const range = `${-INT64_MAX} and ${INT64_MAX}`;
  throw new CommandError(`ERR value is out of range, value must between ${range}`);
}

/** Resolves inclusive indexes, of which negative ones count from the end. */
export function spanOfIndexes(first: number, last: number, size: number): Span {
  const start = Math.max(0, first < 0 ? size + first : first);
  const end = Math.min(size, (last < 0 ? size + last : last) + 1);
  return start < end ? { start, end } : { start: 0, end: 0 };
}

/** Returns false for the word `low` and true for the word `high`, in any case. */
export function isSecondWord(text: Bytes, low: string, high: string): boolean {
  const word = text.toLowerCase();
  if (word !== low && word !== high) throw new CommandError(SYNTAX_ERROR);
  return word === high;
}

/**
 * Describes the keys of a command that lists them after a `numkeys` argument at index `countAt`.
 * With `hasDestination`, argument 1 is a key too.
 */
export function countedKeys(countAt: number, hasDestination: boolean = false): KeySpec {
  const fixed = hasDestination ? 1 : 0;
  const find = (args: CommandArgs): Bytes[] => {
    const count = Math.max(0, Number(args[countAt]) || 0);
    return [...args.slice(1, 1 + fixed), ...args.slice(countAt + 1, countAt + 1 + count)];
  };
  return { first: fixed, last: fixed, step: fixed, find };
}

export interface MultiPop {
  readonly keys: readonly Bytes[];
  /** Pop from the right end of a list, or the members of a sorted set with the highest scores. */
  readonly isFromEnd: boolean;
  readonly count: number;
}

/** Parses `numkeys key [key ...] low|high [COUNT count]`, which starts at `countAt`. */
export function multiPopOf(
  args: CommandArgs,
  countAt: number,
  low: string,
  high: string,
): MultiPop {
  const sideAt = countAt + 1 + keyCountOf(args[countAt]!);
  const isFromEnd = isSecondWord(args[sideAt] ?? '', low, high);
  const keys = args.slice(countAt + 1, sideAt);
  if (args.length === sideAt + 1) return { keys, isFromEnd, count: 1 };
  if (args[sideAt + 1]!.toLowerCase() === 'count' && args.length > sideAt + 2) {
    const count = integerAtLeast(args[sideAt + 2]!, 1, 'ERR count should be greater than 0');
    if (args.length === sideAt + 3) return { keys, isFromEnd, count };
  }
  throw new CommandError(SYNTAX_ERROR);
}
