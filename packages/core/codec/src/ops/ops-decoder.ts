import { slotOfKey } from '../cluster/slot.js';
import { Code } from '../code.js';
import { countArguments } from '../commands/argument-count.js';
import { CodecError } from '../errors.js';
import { argumentsMaxFor, type DerivedLimits, INTEGER_MAX, TAG_BYTES } from '../limits.js';
import { quoted } from '../text/quoted.js';
import type { LoggedRejection } from '../types.js';
import { readLength } from '../wire/varint.js';
import type { DecodedOp } from './decoded-op.js';
import type { OpRejection } from './key.js';
import { decodeTransaction, kindOfTag, OpParser } from './op-parser.js';
import { type OpsKind, opRule } from './ops.js';
import { opWeight } from './transaction.js';

const EXECUTE_TAG: number = opRule('execute').tag;
const TRANSACTION_TAG: number = opRule('transaction').tag;

/** The rejection of one op. The message goes to the client and is not written to the log. */
export interface RejectedOp extends LoggedRejection {
  readonly message: string;
}

export type DecodedOps =
  | {
      readonly kind: 'ops';
      /** In batch order; undefined for rejected ops. Values are views into the batch. */
      readonly ops: readonly (DecodedOp | undefined)[];
      /** The rejected ops, in ascending order of index. */
      readonly rejections: readonly RejectedOp[];
      /** The log format that the ops need. */
      readonly format: number;
      /**
       * How much the ops count against the limit on ops per batch (the sum of their `opWeight`).
       */
      readonly weight: number;
      /** Whether it has valid key-value writes beside commands, even if those were all rejected. */
      readonly isMixed?: boolean;
    }
  | ({ readonly kind: 'rejected' } & OpRejection);

export interface DecodeOpsOptions {
  readonly kind: OpsKind;
  readonly limits: DerivedLimits;
  /** Id of the decoding node, so that a newer client learns which node does not support an op. */
  readonly nodeId?: string | undefined;
}

/**
 * Decodes and validates a batch received from a client. An invalid op is rejected individually.
 * Broken framing, exceeding a batch limit, or mixing reads and writes rejects the whole batch.
 */
export function decodeOps(bytes: Uint8Array, options: DecodeOpsOptions): DecodedOps {
  const { kind, limits, nodeId } = options;
  const { batchBytesMax, batchOpsMax, opBytesMax } = limits;
  if (bytes.length > batchBytesMax) {
    return tooLarge(`the batch has ${bytes.length} bytes, more than ${batchBytesMax}`);
  }
  const end = kind === 'write' ? bytes.length - TAG_BYTES : bytes.length;
  if (end <= 0) return malformed(end < 0 ? 'the batch has no nonce' : 'the batch has no ops');
  const parser = new OpParser(bytes, limits.valueBytesMax, nodeId);
  parser.isReading = kind === 'read';
  const ops: (DecodedOp | undefined)[] = [];
  const rejections: RejectedOp[] = [];
  let weight = 0;
  let hasCommand = false;
  for (let start = 0; start < end; ) {
    if (weight >= batchOpsMax) return tooLarge(`the batch has more than ${batchOpsMax} ops`);
    parser.pos = start;
    const length = readLength(parser, end);
    if (length < 0) return malformed(`op ${ops.length} is truncated`);
    start = parser.pos;
    if (length > 0 && isOtherKind(bytes[start]!, kind)) {
      return malformed(`op ${ops.length} is not a ${kind}`);
    }
    // A transaction may exceed the limit on values, so `transactionRejection` checks its steps.
    const isLarge = length > limits.valueBytesMax && bytes[start] === TRANSACTION_TAG;
    const used = isLarge ? new OpParser(bytes, INTEGER_MAX, nodeId) : parser;
    const parsed = length > opBytesMax ? undefined : used.parse(start, start + length);
    if (isLarge) parser.format = Math.max(parser.format, used.format);
    const rejection = parsed && rejectionOf(parsed, limits);
    const op = rejection === undefined ? parsed : undefined;
    if (op === undefined) {
      const rejected =
        length > opBytesMax ? opTooLarge(length, limits) : (rejection ?? used.rejection);
      rejections.push({ index: ops.length, code: rejected.code, message: rejected.message });
    }
    ops.push(op);
    weight += op === undefined ? 1 : opWeight(op, hasCommand);
    hasCommand ||= kind === 'write' && length > 0 && bytes[start] === EXECUTE_TAG;
    start += length;
  }
  if (weight > batchOpsMax) return tooLarge(`the batch counts as more than ${batchOpsMax} ops`);
  const isMixed = hasCommand && ops.some((op) => op !== undefined && op.kind !== 'execute');
  const decoded = { kind: 'ops', ops, rejections, format: parser.format, weight } as const;
  return isMixed ? { ...decoded, isMixed } : decoded;
}

/**
 * Decodes a batch from a log entry. Ops that the leader rejected (`rejections`) are skipped and
 * left undefined. The extra rules that `decodeOps` has for new ops do not apply, because an older
 * leader may have accepted the batch. Throws a CodecError if the batch is malformed.
 */
export function decodeOpsForApply(
  bytes: Uint8Array,
  opCount: number,
  rejections: readonly LoggedRejection[],
): (DecodedOp | undefined)[] {
  const end = bytes.length - TAG_BYTES;
  const parser = new OpParser(bytes, INTEGER_MAX);
  const ops: (DecodedOp | undefined)[] = [];
  let rejection = 0;
  let start = 0;
  while (start < end && ops.length < opCount) {
    parser.pos = start;
    const length = readLength(parser, end);
    if (length < 0) throw new CodecError(`op ${ops.length} is truncated`);
    start = parser.pos;
    if (rejections[rejection]?.index === ops.length) {
      rejection++;
      ops.push(undefined);
    } else {
      ops.push(parseWrite(parser, start, start + length, ops.length));
    }
    start += length;
  }
  if (start !== end || ops.length !== opCount) {
    throw new CodecError(`the batch does not hold ${opCount} ops and a nonce`);
  }
  if (rejection !== rejections.length)
    throw new CodecError('a per-op rejection refers to an op outside the batch');
  return ops;
}

function rejectionOf(
  op: DecodedOp,
  { opBytesMax, valueBytesMax }: DerivedLimits,
): OpRejection | undefined {
  if (op.kind === 'transaction') return transactionRejection(op, valueBytesMax);
  // An argument takes at least two bytes.
  const mostArguments = (op.valueEnd - op.valueStart) / 2;
  if (mostArguments <= argumentsMaxFor(0) || !opRule(op.kind).isEvaluated) return undefined;
  const countMax = argumentsMaxFor(opBytesMax);
  if (mostArguments <= countMax) return undefined;
  if (countArguments(op.bytes, op.valueStart, op.valueEnd) <= countMax) return undefined;
  const message = `the request has more than ${countMax} arguments (cache.max_request_bytes)`;
  return { code: Code.TOO_LARGE, message };
}

/**
 * Rejects a transaction that sets an oversized value, or whose routing key (`op.key`) is in a
 * different slot than the keys it uses. The parser has checked that those keys share one slot, so
 * only the first is compared. `apply` does not repeat this check, because old logs may hold such
 * transactions and must replay unchanged.
 */
function transactionRejection(op: DecodedOp, valueBytesMax: number): OpRejection | undefined {
  const { conditions, ops, elseOps } = decodeTransaction(op);
  for (const step of [...ops, ...elseOps]) {
    const bytes = step.valueEnd - step.valueStart;
    if (bytes <= valueBytesMax) continue;
    const size = `${bytes} bytes, more than ${valueBytesMax} (cache.max_value_bytes)`;
    return { code: Code.TOO_LARGE, message: `the value of ${quoted(step.key)} has ${size}` };
  }
  const first = conditions[0] ?? ops[0] ?? elseOps[0];
  if (first === undefined || slotOfKey(first.key) === slotOfKey(op.key)) return undefined;
  const keys = `routing key ${quoted(op.key)} is not in the slot of its key ${quoted(first.key)}`;
  const message = `the transaction's ${keys}: route a transaction by its first key`;
  return { code: Code.INVALID_ARGUMENT, message };
}

function parseWrite(parser: OpParser, start: number, end: number, index: number): DecodedOp {
  const op = isOtherKind(parser.bytes[start]!, 'write') ? undefined : parser.parse(start, end);
  if (op === undefined)
    throw new CodecError(`op ${index} is not a valid write: ${parser.rejection.message}`);
  return op;
}

/**
 * Whether the op is a read in a write batch, or the reverse. Returns false for an unknown op kind,
 * so that the parser rejects only that op and not the whole batch.
 */
function isOtherKind(tag: number, does: OpsKind): boolean {
  const kind = kindOfTag(tag);
  return kind !== undefined && kind !== 'execute' && opRule(kind).does !== does;
}

function opTooLarge(bytes: number, { opBytesMax }: DerivedLimits): OpRejection {
  const message = `the op has ${bytes} bytes, more than ${opBytesMax} (cache.max_request_bytes)`;
  return { code: Code.TOO_LARGE, message };
}

function malformed(message: string): DecodedOps {
  return { kind: 'rejected', code: Code.INVALID_ARGUMENT, message };
}

function tooLarge(message: string): DecodedOps {
  return { kind: 'rejected', code: Code.TOO_LARGE, message };
}
