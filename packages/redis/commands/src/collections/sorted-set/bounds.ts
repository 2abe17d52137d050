/** Ranges of a sorted set by rank, by score or by member. */
import type { Bytes } from '@cashe/codec';
import { integerOf } from '../../arguments.js';
import { CommandError } from '../../errors.js';
import { readDouble } from '../shared/double.js';
import { type Span, spanOfIndexes } from '../shared/options.js';
import type { SortedSet } from './sorted-set.js';

export type RangeKind = 'rank' | 'score' | 'lex';

/**
 * A parsed range, to be resolved against a set. Parsing is separate because, as in Redis, an
 * invalid argument is reported before an error about the key.
 */
type Range = (set: SortedSet) => Span;
/** Returns the number of members before the bound. */
type Bound = (set: SortedSet) => number;

/** A reverse range counts ranks from the highest score, and starts with its upper bound. */
export function rangeOf(kind: RangeKind, from: Bytes, to: Bytes, isReverse: boolean): Range {
  if (kind === 'rank') return rankRange(integerOf(from), integerOf(to), isReverse);
  const boundOf = kind === 'score' ? scoreBound : lexBound;
  const lower = boundOf(isReverse ? to : from, false);
  const upper = boundOf(isReverse ? from : to, true);
  return (set) => {
    const start = lower(set);
    return { start, end: Math.max(start, upper(set)) };
  };
}

function rankRange(first: number, last: number, isReverse: boolean): Range {
  return ({ size }) => {
    const span = spanOfIndexes(first, last, size);
    return isReverse ? { start: size - span.end, end: size - span.start } : span;
  };
}

/** Parses a score bound. Unlike for a score, Redis skips leading spaces and reads '' as 0. */
function scoreBound(text: Bytes, isUpper: boolean): Bound {
  const isExclusive = text[0] === '(';
  const number = isExclusive ? text.slice(1) : text;
  const score = number === '' ? 0 : readDouble(number.replace(/^[ \t-\r]+/, ''));
  if (Number.isNaN(score)) throw new CommandError('ERR min or max is not a float');
  return (set) => set.countBelow(score, isUpper !== isExclusive);
}

/** The result is meaningful only if the members are in bytewise order, as with equal scores. */
function lexBound(text: Bytes, isUpper: boolean): Bound {
  if (text === '-') return () => 0;
  if (text === '+') return (set) => set.size;
  if (text[0] !== '(' && text[0] !== '[') {
    throw new CommandError('ERR min or max not valid string range item');
  }
  const bound = text.slice(1);
  const withEqual = isUpper === (text[0] === '[');
  return (set) => {
    let [low, high] = [0, set.size];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      const { member } = set.range({ start: middle, end: middle + 1 })[0]!;
      if (member < bound || (withEqual && member === bound)) low = middle + 1;
      else high = middle;
    }
    return low;
  };
}
