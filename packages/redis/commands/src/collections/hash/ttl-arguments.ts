/** Parses the commands that have a FIELDS argument, with the errors of Redis 8. */
import { type Bytes, type CommandArgs, FIELD_EXPIRY_MS_MAX } from '@cashe/codec';
import { type ExpiryUnit, expiryOf, integerOf, invalidExpiry } from '../../arguments.js';
import { CommandError, wrongArity } from '../../errors.js';
import { integerAtLeast } from '../shared/options.js';
import { NEVER } from './hash.js';

interface FieldsRequest {
  /** For HSETEX, each field is followed by its value. */
  readonly fields: readonly Bytes[];
  /** A Unix time in ms or NEVER. Undefined keeps each field's TTL. */
  readonly atMs: number | undefined;
  /** In lower case. */
  readonly condition: string | undefined;
}

const REPEATED_FIELDS = 'ERR FIELDS keyword specified multiple times';

/** Parses `key FIELDS numfields field...`. */
export function fieldsOf(args: CommandArgs): readonly Bytes[] {
  if (args[2]!.toLowerCase() !== 'fields') {
    throw new CommandError('ERR Mandatory argument FIELDS is missing or not at the right position');
  }
  const count = integerAtLeast(args[3]!, 1, 'ERR Number of fields must be a positive integer');
  if (count !== args.length - 4) {
    throw new CommandError('ERR The `numfields` parameter must match the number of arguments');
  }
  return args.slice(4);
}

/** Parses a command of the HEXPIRE family. */
export function expireRequestOf(
  args: CommandArgs,
  unit: ExpiryUnit,
  nowMs: number,
): FieldsRequest & { readonly atMs: number } {
  const atMs = timeAt(args, 2, unit, nowMs);
  const conditions = new Set<string>();
  let fields: readonly Bytes[] | undefined;
  for (let at = 3; at < args.length; at++) {
    const word = args[at]!.toLowerCase();
    if (/^(nx|xx|gt|lt)$/.test(word)) conditions.add(word);
    else if (word !== 'fields') throw unknownArgument(args[at]!);
    else if (fields !== undefined) throw new CommandError(REPEATED_FIELDS);
    else if (at + 2 >= args.length) {
      throw new CommandError('ERR FIELDS requires at least numfields and one field argument');
    } else {
      fields = listAt(args, at + 1, 1, 'ERR Parameter `numFields` should be greater than 0');
      at += 1 + fields.length;
    }
  }
  if (fields === undefined) throw missingFields();
  if (conditions.size > 1) throw new CommandError('ERR Multiple condition flags specified');
  return { fields, atMs, condition: [...conditions][0] };
}

/** Parses HGETEX or HSETEX. */
export function accessRequestOf(
  args: CommandArgs,
  name: 'hgetex' | 'hsetex',
  nowMs: number,
): FieldsRequest {
  const isSet = name === 'hsetex';
  const timeless = isSet ? 'keepttl' : 'persist';
  let [atMs, hasExpiry] = [isSet ? NEVER : undefined, false];
  let fields: readonly Bytes[] | undefined;
  let condition: string | undefined;
  for (let at = 2; at < args.length; at++) {
    const word = args[at]!.toLowerCase();
    if (word === 'fields') {
      if (fields !== undefined) throw new CommandError(REPEATED_FIELDS);
      if (at + 1 === args.length) throw new CommandError(wrongArity(name));
      fields = listAt(args, at + 1, isSet ? 2 : 1, 'ERR invalid number of fields');
      at += 1 + fields.length;
    } else if (isUnit(word) || word === timeless) {
      if (hasExpiry) throw onlyOneOf(`EX, PX, EXAT, PXAT or ${timeless.toUpperCase()}`);
      hasExpiry = true;
      if (isUnit(word)) atMs = timeAt(args, ++at, word, nowMs);
      else atMs = isSet ? undefined : NEVER;
    } else if (isSet && (word === 'fnx' || word === 'fxx')) {
      if (condition !== undefined) throw onlyOneOf('FXX or FNX');
      condition = word;
    } else throw unknownArgument(args[at]!);
  }
  if (fields === undefined) throw missingFields();
  return { fields, atMs, condition };
}

function isUnit(word: string): word is ExpiryUnit {
  return /^[ep]x(at)?$/.test(word);
}

function timeAt(args: CommandArgs, at: number, unit: ExpiryUnit, nowMs: number): number {
  const [name, time] = [args[0]!.toLowerCase(), args[at]];
  if (time === undefined) throw new CommandError('ERR missing expire time');
  if (integerOf(time) < 0) throw new CommandError('ERR invalid expire time, must be >= 0');
  const atMs = expiryOf(time, unit, nowMs, name);
  if (atMs > FIELD_EXPIRY_MS_MAX) throw invalidExpiry(name);
  return atMs;
}

/** Returns the arguments that the count at `at` announces, `width` for each field. */
function listAt(args: CommandArgs, at: number, width: number, error: Bytes): readonly Bytes[] {
  const end = at + 1 + width * integerAtLeast(args[at]!, 1, error);
  if (end > args.length) throw new CommandError('ERR wrong number of arguments');
  return args.slice(at + 1, end);
}

function unknownArgument(word: Bytes): CommandError {
  return new CommandError(`ERR unknown argument: ${word.slice(0, 128)}`);
}

function missingFields(): CommandError {
  return new CommandError('ERR missing FIELDS argument');
}

function onlyOneOf(options: string): CommandError {
  return new CommandError(`ERR Only one of ${options} arguments can be specified`);
}
