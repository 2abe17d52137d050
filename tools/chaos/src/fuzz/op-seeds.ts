/** Valid ops of every kind, and batches of them. */
import { Buffer } from 'node:buffer';
import {
  ChangesRange,
  ClearRange,
  CommandRequest,
  DeleteRequest,
  IncrementRequest,
  Op,
  ScanRange,
  SetRequest,
  TransactionRequest,
} from '@cashe/proto';
import { varint } from './protobuf.js';
import { type Cases, casesOf } from './service-seeds.js';

export const key = 'fuzz/key';
export const value: Uint8Array<ArrayBuffer> = new Uint8Array(Buffer.from('value'));
const start = key;
const end = 'fuzz0';
const prefix = 'fuzz/';

type OpKind = NonNullable<Op['kind']>;

const set: SetRequest = SetRequest.fromPartial({ key, value, ttlMs: 60_000 });
const fullSet: SetRequest = SetRequest.fromPartial({
  key,
  value,
  keepTtl: true,
  ifPresent: true,
  returnPrevious: true,
  tags: { names: [key, 'fuzz/tag'] },
});
const remove: DeleteRequest = DeleteRequest.fromPartial({
  key,
  ifRevision: 7,
  returnPrevious: true,
  clearing: true,
});
const step = { by: 2, initial: -1, min: -9, max: 1_000_000, renewTtl: true };
const count = IncrementRequest.fromPartial({ key: 'fuzz/count', step, ttlMs: 60_000 });
/**
 * An increment with 64-bit arguments. They are powers of two, which JavaScript numbers represent
 * exactly.
 */
const wideCount = IncrementRequest.fromPartial({
  key: 'fuzz/wide',
  step: { by: 2 ** 60, initial: -(2 ** 63), min: -(2 ** 63), max: 2 ** 62 },
});
const touch = { key, ttlMs: 60_000 };
const range = ScanRange.fromPartial({ start, end, delimiter: '/', limit: 9 });

/** A transaction on a single key, because all its keys must be in the same hash slot. */
const transaction: TransactionRequest = TransactionRequest.fromPartial({
  conditions: [
    { key, exists: true, revision: 7, version: 2 },
    { key, value },
  ],
  ops: [
    { kind: { $case: 'set', value: SetRequest.fromPartial({ key, value, tags: fullSet.tags }) } },
    { kind: { $case: 'get', value: { key } } },
  ],
  elseOps: [{ kind: { $case: 'get', value: { key } } }, { kind: { $case: 'touch', value: touch } }],
});

/** One op of each kind. */
export const ops: Cases<OpKind> = {
  set,
  delete: remove,
  touch,
  getAndTouch: touch,
  increment: count,
  transaction: { key, transaction },
  invalidateTag: { tag: 'fuzz/tag' },
  get: { key },
  has: { key },
  ttl: { key },
  scan: { prefix, range },
  count: { prefix, range },
  clear: { prefix, range: ClearRange.fromPartial({ before: [7], limit: 9 }) },
  changes: { prefix, range: ChangesRange.fromPartial({ start, end, revision: 7, waitMs: 50 }) },
  commands: {
    key,
    request: CommandRequest.fromPartial({
      units: [{ commands: [{ args: ['GETRANGE', key, '0', '9'].map((arg) => Buffer.from(arg)) }] }],
    }),
  },
};

const commandOf = (...args: string[]) => ({ args: args.map((arg) => Buffer.from(arg)) });

/** Commands that write: a collection in another database, a watched transaction and a script. */
const writingCommands: CommandRequest = CommandRequest.fromPartial({
  database: 2,
  units: [
    { commands: [commandOf('ZADD', key, '1', 'a', '2', 'b')] },
    { commands: [commandOf('ZPOPMIN', key), commandOf('PEXPIRE', key, '900')], transaction: true },
    {
      commands: [commandOf('DEL', key)],
      transaction: true,
      watches: [Buffer.from(`1.1.1:${key}`)],
    },
    { commands: [commandOf('EVALSHA', '0'.repeat(40), '1', key)] },
  ],
  scripts: [Buffer.from('return 1')],
  suppliesScripts: true,
});

const reads: readonly OpKind['$case'][] = [
  'get',
  'has',
  'ttl',
  'scan',
  'count',
  'clear',
  'commands',
];
const all: readonly OpKind[] = casesOf<OpKind>(ops);

/**
 * Three encoded batches: all writes, all reads, and the `changes` op (a watch poll), which must be
 * alone in its batch.
 */
export const batches: Readonly<Record<'writes' | 'reads' | 'changes', Uint8Array<ArrayBuffer>>> = {
  writes: batchOf([
    { $case: 'set', value: fullSet },
    { $case: 'increment', value: wideCount },
    { $case: 'commands', value: { key, request: writingCommands } },
    ...all.filter(({ $case }) => !reads.includes($case) && $case !== 'changes'),
  ]),
  reads: batchOf(all.filter(({ $case }) => reads.includes($case))),
  changes: batchOf(all.filter(({ $case }) => $case === 'changes')),
};

/** Encodes a batch: length-delimited ops followed by the 8-byte nonce. */
function batchOf(kinds: readonly OpKind[]): Uint8Array<ArrayBuffer> {
  const parts = kinds.flatMap((kind) => {
    const op = Op.encode({ kind }).finish();
    return [varint(BigInt(op.length)), op];
  });
  return new Uint8Array(Buffer.concat([...parts, Buffer.from('0123456789abcdef', 'hex')]));
}
