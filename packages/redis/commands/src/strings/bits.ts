/** Commands that treat a string as an array of bits. Bit 0 is the first byte's highest bit. */
import { type Bytes, binaryOf, type CommandArgs, type StringParts } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../arguments.js';
import { type Command, type CommandContext, ONE_KEY } from '../command.js';
import { CommandError } from '../errors.js';
import { spanOf } from './ranges.js';

const BAD_OFFSET = 'ERR bit offset is not an integer or out of range';
/** Redis's limit. SETBIT is also subject to `cache.max_value_bytes`. */
const OFFSET_MAX = 2 ** 32 - 1;
/** Examining this many bytes of a string costs one step of the work budget. */
const EXAMINED_BYTES_PER_STEP = 32;

const read = { group: 'bitmap', access: 'read', keys: ONE_KEY } as const;
const write = { group: 'bitmap', access: 'write', keys: ONE_KEY } as const;

export const bitCommands: readonly Command[] = [
  {
    ...read,
    name: 'getbit',
    summary: 'Returns one bit of a string.',
    syntax: 'key offset',
    arity: 3,
    reply: 'integer',
    run(context, args) {
      const offset = offsetOf(args[2]!);
      return bitAt(context.keyspace.parts(args[1]!), offset);
    },
  },
  {
    ...write,
    name: 'setbit',
    summary: 'Sets one bit of a string and returns the previous bit.',
    syntax: 'key offset value',
    arity: 4,
    reply: 'integer',
    run(context, args) {
      const [key, offset, bit] = [args[1]!, offsetOf(args[2]!), args[3]!];
      if (bit !== '0' && bit !== '1')
        throw new CommandError('ERR bit is not an integer or out of range');
      const value = context.keyspace.parts(key);
      const [at, old] = [offset >>> 3, bitAt(value, offset)];
      const flip = old === Number(bit) ? 0 : 0x80 >> (offset & 7);
      if (flip === 0 && at < value.length) return old;
      context.keyspace.patch(key, at, String.fromCharCode(byteAt(value, at) ^ flip));
      context.notify('$', 'setbit', key);
      return old;
    },
  },
  {
    ...read,
    name: 'bitcount',
    summary: 'Counts the set bits of a string.',
    syntax: 'key [start end [BYTE | BIT]]',
    arity: -2,
    reply: 'integer',
    run: bitCount,
  },
  {
    ...read,
    name: 'bitpos',
    summary: 'Returns the position of the first set or clear bit.',
    syntax: 'key bit [start [end [BYTE | BIT]]]',
    arity: -3,
    reply: 'integer',
    run: bitPosition,
  },
  {
    ...write,
    name: 'bitop',
    summary: 'Combines strings bitwise, stores the result and returns its length.',
    syntax: '<AND | OR | XOR | NOT> destination key [key ...]',
    arity: -4,
    keys: { first: 2, last: -1, step: 1 },
    reply: 'integer',
    run: bitOperation,
  },
];

/** Parses an offset that counts units of `bits`, and returns it in bits. */
export function offsetOf(text: Bytes, bits: number = 1): number {
  const offset = integerOf(text, BAD_OFFSET) * bits;
  if (offset < 0 || offset > OFFSET_MAX) throw new CommandError(BAD_OFFSET);
  return offset;
}

function byteAt(value: StringParts, at: number): number {
  return at < value.length ? value.charCodeAt(at) : 0;
}

function bitAt(value: StringParts, offset: number): number {
  return (byteAt(value, offset >>> 3) >> (7 - (offset & 7))) & 1;
}

function bitsPerIndexOf(unit: Bytes = 'byte'): number {
  if (!/^(bit|byte)$/i.test(unit)) throw new CommandError(SYNTAX_ERROR);
  return unit.length === 3 ? 1 : 8;
}

/** Like `spanOf`, but returns bit offsets. */
function bitSpanOf(
  value: Bytes,
  start: number,
  end: number,
  bitsPerIndex: number,
): [number, number] {
  const [from, to] = spanOf(start, end, (value.length * 8) / bitsPerIndex);
  return [from * bitsPerIndex, to * bitsPerIndex];
}

function bitCount(context: CommandContext, args: CommandArgs): number {
  if (args.length === 3 || args.length > 5) throw new CommandError(SYNTAX_ERROR);
  const [start, end] = [integerOf(args[2] ?? '0'), integerOf(args[3] ?? '-1')];
  const bitsPerIndex = bitsPerIndexOf(args[4]);
  const value = context.keyspace.get(args[1]!);
  if (value === undefined || (start < 0 && start > end)) return 0;
  let [from, to] = bitSpanOf(value, start, end, bitsPerIndex);
  if (from >= to) return 0;
  context.charge((to - from) / 8 / EXAMINED_BYTES_PER_STEP);
  let count = 0;
  while (from < to && from % 8 !== 0) count += bitAt(value, from++);
  while (from < to && to % 8 !== 0) count += bitAt(value, --to);
  for (let at = from >>> 3; at < to >>> 3; at++) {
    const byte = value.charCodeAt(at);
    const pairs = byte - ((byte >> 1) & 0x55);
    const nibbles = (pairs & 0x33) + ((pairs >> 2) & 0x33);
    count += (nibbles & 0x0f) + (nibbles >> 4);
  }
  return count;
}

function bitPosition(context: CommandContext, args: CommandArgs): number {
  const bit = integerOf(args[2]!);
  if (bit !== 0 && bit !== 1) throw new CommandError('ERR The bit argument must be 1 or 0.');
  if (args.length > 6) throw new CommandError(SYNTAX_ERROR);
  const start = integerOf(args[3] ?? '0');
  const bitsPerIndex = bitsPerIndexOf(args[5]);
  const end = integerOf(args[4] ?? '-1');
  const value = context.keyspace.get(args[1]!);
  if (value === undefined) return bit === 1 ? -1 : 0;
  const [from, to] = bitSpanOf(value, start, end, bitsPerIndex);
  if (from >= to) return -1;
  const withoutBit = bit === 1 ? 0 : 0xff;
  let offset = from;
  while (offset < to && bitAt(value, offset) !== bit) {
    offset++;
    if (offset % 8 !== 0) continue;
    let at = offset >>> 3;
    while (at < to >>> 3 && value.charCodeAt(at) === withoutBit) at++;
    offset = at * 8;
  }
  context.charge((offset - from) / 8 / EXAMINED_BYTES_PER_STEP);
  if (offset < to) return offset;
  // Without an explicit end, the string counts as padded with zeros.
  return bit === 0 && args.length < 5 ? to : -1;
}

function bitOperation(context: CommandContext, args: CommandArgs): number {
  const { keyspace } = context;
  const [operation, destination] = [args[1]!.toLowerCase(), args[2]!];
  if (!['and', 'or', 'xor', 'not'].includes(operation)) throw new CommandError(SYNTAX_ERROR);
  if (operation === 'not' && args.length !== 4) {
    throw new CommandError('ERR BITOP NOT must be called with a single source key.');
  }
  const sources = args.slice(3).map((key) => keyspace.get(key) ?? '');
  const length = sources.reduce((longest, source) => Math.max(longest, source.length), 0);
  if (length === 0) {
    if (keyspace.delete(destination)) context.notify('g', 'del', destination);
    return 0;
  }
  context.charge((length * sources.length) / EXAMINED_BYTES_PER_STEP);
  // NOT is XOR with all ones.
  const result = new Uint8Array(length).fill(operation === 'and' || operation === 'not' ? 0xff : 0);
  for (const source of sources) combine(result, source, operation);
  keyspace.put(destination, binaryOf(result), 'default');
  context.notify('$', 'set', destination);
  return length;
}

function combine(result: Uint8Array, source: Bytes, operation: string): void {
  const { length } = source;
  if (operation === 'and') {
    for (let at = 0; at < length; at++) result[at]! &= source.charCodeAt(at);
    result.fill(0, length);
  } else if (operation === 'or') {
    for (let at = 0; at < length; at++) result[at]! |= source.charCodeAt(at);
  } else {
    for (let at = 0; at < length; at++) result[at]! ^= source.charCodeAt(at);
  }
}
