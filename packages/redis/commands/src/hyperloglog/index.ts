/** The HyperLogLog commands, which count distinct elements approximately. */
import { type Bytes, type CommandArgs, OK_REPLY, type Reply } from '@cashe/codec';
import { INT64_MAX } from '../arguments.js';
import { ALL_KEYS, type Command, type CommandContext, ONE_KEY } from '../command.js';
import { ByteEdits } from '../strings/byte-edits.js';
import { cachedCount, checkHeader, encode, isDense, mergeInto, raiseDense } from './encoding.js';
import { estimate, observe, REGISTER_COUNT } from './estimate.js';

/**
 * The costs of hashing an element and of a pass over all registers, in steps of the work budget.
 */
const STEPS_PER_HASH = 6;
const HASHED_BYTES_PER_STEP = 4;
const STEPS_PER_PASS = 200;

function storedAt(context: CommandContext, key: Bytes): Bytes | undefined {
  const value = context.keyspace.get(key);
  if (value !== undefined) checkHeader(value);
  return value;
}

function unionOf(context: CommandContext, values: readonly (Bytes | undefined)[]): Uint8Array {
  const registers = new Uint8Array(REGISTER_COUNT);
  context.charge(STEPS_PER_PASS);
  for (const value of values) {
    if (value === undefined) continue;
    context.charge(isDense(value) ? STEPS_PER_PASS : value.length / 16);
    mergeInto(registers, value);
  }
  return registers;
}

function observeAll(
  context: CommandContext,
  args: CommandArgs,
  raise: (index: number, rank: number) => void,
): void {
  for (let at = 2; at < args.length; at++) {
    context.charge(STEPS_PER_HASH + args[at]!.length / HASHED_BYTES_PER_STEP);
    const { index, rank } = observe(args[at]!);
    raise(index, rank);
  }
}

/** Logs only the bytes that change. Returns whether any did. */
function addToDense(context: CommandContext, args: CommandArgs, value: Bytes): boolean {
  const edits = new ByteEdits(value);
  observeAll(context, args, (index, rank) => raiseDense(edits, index, rank));
  edits.save(context.keyspace, args[1]!);
  return edits.hasChanged;
}

function addToSparse(context: CommandContext, args: CommandArgs, value: Bytes | undefined) {
  const registers = unionOf(context, [value]);
  let hasChanged = value === undefined;
  observeAll(context, args, (index, rank) => {
    if (rank <= registers[index]!) return;
    registers[index] = rank;
    hasChanged = true;
  });
  if (hasChanged) context.keyspace.put(args[1]!, encode(registers, true), 'keep');
  return hasChanged;
}

function add(context: CommandContext, args: CommandArgs): number {
  const value = storedAt(context, args[1]!);
  const hasChanged =
    value !== undefined && isDense(value)
      ? addToDense(context, args, value)
      : addToSparse(context, args, value);
  if (hasChanged) context.notify('$', 'pfadd', args[1]!);
  return hasChanged ? 1 : 0;
}

/** Unlike Redis, it does not cache the count in the value, so that it needs no log entry. */
function count(context: CommandContext, args: CommandArgs): Reply {
  const values = args.slice(1).map((key) => storedAt(context, key));
  const cached =
    values.length === 1 && values[0] !== undefined ? cachedCount(values[0]) : undefined;
  if (cached !== undefined) return cached;
  const estimated = estimate(unionOf(context, values));
  // Only crafted registers give such a count.
  return estimated < 2 ** 63 ? BigInt(estimated) : INT64_MAX;
}

function merge(context: CommandContext, args: CommandArgs): Reply {
  const values = args.slice(1).map((key) => storedAt(context, key));
  const mayBeSparse = values.every((value) => value === undefined || !isDense(value));
  context.keyspace.put(args[1]!, encode(unionOf(context, values), mayBeSparse), 'keep');
  context.notify('$', 'pfadd', args[1]!);
  return OK_REPLY;
}

export const hyperLogLogCommands: readonly Command[] = [
  {
    name: 'pfadd',
    group: 'hyperloglog',
    summary: 'Adds elements to a HyperLogLog, and returns 1 if it changed.',
    syntax: 'key [element ...]',
    arity: -2,
    access: 'write',
    keys: ONE_KEY,
    reply: 'integer',
    run: add,
  },
  {
    name: 'pfcount',
    group: 'hyperloglog',
    summary: 'Estimates the number of distinct elements in the union of HyperLogLogs.',
    syntax: 'key [key ...]',
    arity: -2,
    access: 'read',
    keys: ALL_KEYS,
    reply: 'integer',
    run: count,
  },
  {
    name: 'pfmerge',
    group: 'hyperloglog',
    summary: 'Merges HyperLogLogs into the destination.',
    syntax: 'destination [key ...]',
    arity: -2,
    access: 'write',
    keys: ALL_KEYS,
    reply: 'status',
    run: merge,
  },
];
