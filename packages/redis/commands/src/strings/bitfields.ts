/** BITFIELD, which treats a string as an array of integers of any width and alignment. */
import type { Bytes, CommandArgs, Reply } from '@cashe/codec';
import { int64Of, SYNTAX_ERROR } from '../arguments.js';
import { type Command, type CommandContext, ONE_KEY } from '../command.js';
import { CommandError } from '../errors.js';
import { offsetOf } from './bits.js';
import { ByteEdits } from './byte-edits.js';

const BAD_TYPE =
  'ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but ' +
  'i64 is.';
/** The cost of one operation, in steps of the work budget. */
const STEPS_PER_OPERATION = 12;

type Overflow = 'wrap' | 'sat' | 'fail';

interface Field {
  readonly isSigned: boolean;
  readonly bits: number;
  readonly offset: number;
}

interface Operation extends Field {
  readonly kind: 'get' | 'set' | 'incrby';
  readonly operand: bigint;
  readonly overflow: Overflow;
}

function fieldOf(type: Bytes, offset: Bytes): Field {
  const isSigned = type[0] === 'i';
  const bits = /^[iu][1-9]\d?$/.test(type) ? Number(type.slice(1)) : Number.NaN;
  if (!(bits <= (isSigned ? 64 : 63))) throw new CommandError(BAD_TYPE);
  const isIndex = offset[0] === '#';
  return { isSigned, bits, offset: isIndex ? offsetOf(offset.slice(1), bits) : offsetOf(offset) };
}

function overflowOf(text: Bytes): Overflow {
  const word = text.toLowerCase();
  if (word === 'wrap' || word === 'sat' || word === 'fail') return word;
  throw new CommandError('ERR Invalid OVERFLOW type specified');
}

function operationsOf(context: CommandContext, args: CommandArgs): Operation[] {
  const operations: Operation[] = [];
  let overflow: Overflow = 'wrap';
  for (let at = 2; at < args.length; at++) {
    const kind = args[at]!.toLowerCase();
    const left = args.length - at - 1;
    context.charge(STEPS_PER_OPERATION);
    if (kind === 'overflow' && left >= 1) overflow = overflowOf(args[++at]!);
    else if (
      (kind === 'get' && left >= 2) ||
      ((kind === 'set' || kind === 'incrby') && left >= 3)
    ) {
      const field = fieldOf(args[++at]!, args[++at]!);
      const operand = kind === 'get' ? 0n : int64Of(args[++at]!);
      operations.push({ ...field, kind, operand, overflow });
    } else throw new CommandError(SYNTAX_ERROR);
  }
  return operations;
}

function lastByteOf({ offset, bits }: Field): number {
  return Math.floor((offset + bits - 1) / 8);
}

/** Returns the bytes that the field touches as one number, and how many bits follow the field. */
function wordOf(edits: ByteEdits, field: Field): { word: bigint; shift: bigint } {
  const last = lastByteOf(field);
  let word = 0n;
  for (let at = field.offset >>> 3; at <= last; at++) word = (word << 8n) | BigInt(edits.get(at));
  return { word, shift: BigInt(8 * (last + 1) - field.offset - field.bits) };
}

function wrapped({ isSigned, bits }: Field, value: bigint): bigint {
  return isSigned ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value);
}

/** Returns undefined if the value does not fit and the operation must then fail. */
function fitted(operation: Operation, value: bigint): bigint | undefined {
  const { isSigned, bits, overflow } = operation;
  const result = wrapped(operation, value);
  if (result === value || overflow === 'wrap') return result;
  if (overflow === 'fail') return undefined;
  const max = (1n << BigInt(isSigned ? bits - 1 : bits)) - 1n;
  return value > max ? max : isSigned ? -max - 1n : 0n;
}

function perform(edits: ByteEdits, operation: Operation): Reply {
  const { kind, operand, isSigned, bits, offset } = operation;
  const { word, shift } = wordOf(edits, operation);
  const old = wrapped(operation, word >> shift);
  if (kind === 'get') return old;
  // As in Redis, a negative value for an unsigned field is a huge one.
  const given = isSigned ? operand : BigInt.asUintN(64, operand);
  const value = fitted(operation, kind === 'set' ? given : old + operand);
  if (value === undefined) return null;
  let rest = word ^ (BigInt.asUintN(bits, old ^ value) << shift);
  for (let at = lastByteOf(operation); at >= offset >>> 3; at--, rest >>= 8n) {
    edits.set(at, Number(rest & 0xffn));
  }
  return kind === 'set' ? old : value;
}

function bitField(context: CommandContext, args: CommandArgs, isReadOnly: boolean): Reply {
  const { keyspace } = context;
  const key = args[1]!;
  const operations = operationsOf(context, args);
  const writes = operations.filter(({ kind }) => kind !== 'get');
  if (isReadOnly && writes.length > 0) {
    throw new CommandError('ERR BITFIELD_RO only supports the GET subcommand');
  }
  let value = keyspace.parts(key);
  // The string grows to hold every written field, even one whose write then fails.
  const last = writes.reduce((most, field) => Math.max(most, lastByteOf(field)), -1);
  const grows = last >= value.length;
  if (grows) {
    if (value.length === 0 && keyspace.type(key) === undefined) context.notify('n', 'new', key);
    keyspace.patch(key, last, '\0');
    value = keyspace.parts(key);
  }
  const edits = new ByteEdits(value);
  const replies = operations.map((operation) => perform(edits, operation));
  edits.save(keyspace, key);
  const hasWritten = operations.some(({ kind }, at) => kind !== 'get' && replies[at] !== null);
  if (edits.hasChanged || (grows && hasWritten)) context.notify('$', 'setbit', key);
  return replies;
}

export const bitFieldCommands: readonly Command[] = [
  {
    name: 'bitfield',
    group: 'bitmap',
    summary: 'Reads, sets and increments integers of any width within a string.',
    syntax:
      'key [GET type offset | SET type offset value | INCRBY type offset increment | ' +
      'OVERFLOW <WRAP | SAT | FAIL> ...]',
    arity: -2,
    access: 'write',
    keys: ONE_KEY,
    reply: 'longs?[]',
    run: (context, args) => bitField(context, args, false),
  },
  {
    name: 'bitfield_ro',
    group: 'bitmap',
    summary: 'Reads integers of any width within a string.',
    syntax: 'key [GET type offset ...]',
    arity: -2,
    access: 'read',
    keys: ONE_KEY,
    reply: 'longs',
    run: (context, args) => bitField(context, args, true),
  },
];
