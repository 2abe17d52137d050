/** The options of XADD and XTRIM, and the trimming that they request. */
import type { Bytes, CommandArgs } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../../arguments.js';
import { CommandError } from '../../errors.js';
import { parseId, type StreamId } from './ids.js';
import { beforeDeletion } from './losses.js';
import type { Stream } from './stream.js';

export const TRIM_SYNTAX = 'MAXLEN [~] length | MINID [~] id';

/**
 * Approximate trimming (`~`) removes entries in multiples of this, as Redis does, so most XADDs log
 * no deletion.
 */
const BATCH_ENTRIES = 100;
const DEFAULT_LIMIT = 100 * BATCH_ENTRIES;

interface StreamOptions {
  /** A length for MAXLEN, or an ID for MINID. */
  threshold: number | StreamId | undefined;
  isApproximate: boolean;
  limit: number | undefined;
  mustExist: boolean;
  /** The index of the first argument that is not an option. */
  end: number;
}

/** Reads the options after the key. `checkOptions` reports the errors of their combination. */
export function readOptions(args: CommandArgs, isAdd: boolean): StreamOptions {
  const options: StreamOptions = {
    threshold: undefined,
    isApproximate: false,
    limit: undefined,
    mustExist: false,
    end: 2,
  };
  for (; options.end < args.length; options.end++) {
    const option = args[options.end]!.toLowerCase();
    const hasValue = options.end + 1 < args.length;
    if (hasValue && (option === 'maxlen' || option === 'minid')) {
      readThreshold(options, args, option === 'maxlen');
    } else if (hasValue && option === 'limit') {
      options.limit = notNegative(args[++options.end]!, 'LIMIT');
    } else if (isAdd && option === 'nomkstream') options.mustExist = true;
    else break;
  }
  return options;
}

function readThreshold(options: StreamOptions, args: CommandArgs, isLength: boolean): void {
  if (options.threshold !== undefined) {
    throw syntaxError('MAXLEN and MINID options at the same time are not compatible');
  }
  const operator = options.end + 2 < args.length ? args[options.end + 1] : undefined;
  options.isApproximate = operator === '~';
  options.end += operator === '~' || operator === '=' ? 2 : 1;
  const text = args[options.end]!;
  options.threshold = isLength ? notNegative(text, 'MAXLEN') : parseId(text);
}

export function checkOptions(options: StreamOptions, isAdd: boolean): void {
  const { threshold, limit, isApproximate } = options;
  if (threshold === undefined && limit) {
    throw syntaxError('LIMIT cannot be used without specifying a trimming strategy');
  }
  if (threshold === undefined && !isAdd) {
    throw syntaxError('XTRIM must be called with a trimming strategy');
  }
  if (limit !== undefined && !isApproximate) {
    throw syntaxError('LIMIT cannot be used without the special ~ option');
  }
}

function notNegative(text: Bytes, option: string): number {
  const value = integerOf(text);
  if (value < 0) throw new CommandError(`ERR The ${option} argument must be >= 0.`);
  return value;
}

function syntaxError(reason: string): CommandError {
  return new CommandError(`${SYNTAX_ERROR}, ${reason}`);
}

/** Returns the number of deleted entries. */
export function trim(stream: Stream, options: StreamOptions): number {
  const { threshold, isApproximate, limit = DEFAULT_LIMIT } = options;
  if (threshold === undefined) return 0;
  const { length } = stream;
  let count =
    typeof threshold === 'number' ? Math.max(0, length - threshold) : stream.countBefore(threshold);
  if (isApproximate && limit > 0) count = Math.min(count, limit);
  if (isApproximate && count < length) count -= count % BATCH_ENTRIES;
  if (count > 0) beforeDeletion(stream, () => stream.idAt(count - 1));
  stream.deleteOldest(count);
  return count;
}
