/**
 * What a transaction asks for and is answered with, as bytes inside its op and its answer (R53).
 * Its ops are encoded as they are by themselves.
 */

import { slotOfKey } from '../cluster/slot.js';
import {
  BATCH_OPS_MAX,
  PREVIOUS_OPS_MAX,
  TRANSACTION_CONDITIONS_MAX,
  TRANSACTION_OPS_MAX,
  TRANSACTION_VALUE_BYTES_MAX,
} from '../limits.js';
import { quoted } from '../text/quoted.js';
import { ownedBytes } from '../wire/memory.js';
import { WireReader } from '../wire/wire-reader.js';
import { WireWriter } from '../wire/wire-writer.js';
import type { Count } from './counter.js';
import { validateKey } from './key.js';
import { isWrite, type Op, opRule } from './ops.js';
import { OpsEncoder } from './ops-encoder.js';

/** What a key has to be like; all that is stated has to hold. */
export interface KeyCondition {
  readonly key: string;
  readonly exists?: boolean | undefined;
  /** Of the write that wrote the value; 0: there is no such key. */
  readonly revision?: number | undefined;
  /** 0: there is no such key. */
  readonly version?: number | undefined;
  readonly value?: Uint8Array | undefined;
}

/** If all conditions hold the ops are done, else the others. */
export interface Transaction<O extends Op = Op> {
  readonly conditions: readonly KeyCondition[];
  readonly ops: readonly O[];
  readonly elseOps: readonly O[];
}

/** What became of one op; which of it says something depends on the op. */
export interface StepResult {
  /** Whether the key was there. */
  readonly found: boolean;
  readonly value: Uint8Array;
  /** Of a get: that of the write which wrote the value. */
  readonly revision: number;
  readonly version: number;
  /** undefined: the key does not expire. */
  readonly ttlMs: number | undefined;
  /** Of an increment. */
  readonly count: Count | undefined;
}

export interface TransactionResult {
  /** Whether all conditions held. */
  readonly succeeded: boolean;
  /** Of all that it changed. */
  readonly revision: number;
  readonly results: readonly StepResult[];
}

/** Fields of the messages. */
const OPS = 2;
const ELSE_OPS = 3;
const GET_TAG: number = opRule('get').tag;

/** All values that the transactions of one batch answer with have so many bytes, at most. */
const BATCH_VALUE_BYTES_MAX: number = 2 * 1024 * 1024;
const GETTING_WEIGHT: number =
  (BATCH_OPS_MAX * TRANSACTION_VALUE_BYTES_MAX) / BATCH_VALUE_BYTES_MAX;

/** What is wrong with it, as a sentence that says how to mend it; undefined: nothing. */
export function transactionError(transaction: Transaction): string | undefined {
  const { conditions, ops, elseOps } = transaction;
  if (conditions.length > TRANSACTION_CONDITIONS_MAX) return tooMany('conditions');
  const conditionError = conditions.map(errorOf).find((problem) => problem !== undefined);
  if (conditionError !== undefined) return conditionError;
  for (const list of [ops, elseOps]) {
    if (list.length > TRANSACTION_OPS_MAX) return tooMany('ops');
    const problem = list.map(stepErrorOf).find((found) => found !== undefined);
    if (problem !== undefined) return problem;
    const written = list.filter(({ kind }) => isWrite(kind)).map(({ key }) => key);
    const twice = written.find((key, at) => written.indexOf(key) < at);
    if (twice !== undefined) return `a transaction writes ${quoted(twice)} twice: once is allowed`;
  }
  const keys = [...conditions, ...ops, ...elseOps].map(({ key }) => key);
  const [first] = keys;
  if (first === undefined) return 'the transaction has neither conditions nor ops';
  const slot = slotOfKey(first);
  const other = keys.find((key) => key !== first && slotOfKey(key) !== slot);
  if (other === undefined) return undefined;
  const example = quoted(`{tag}${other}`);
  return `the keys ${quoted(first)} and ${quoted(other)} may be in different groups: give all keys \
of a transaction the same {tag}, as in ${example}`;
}

export function tooMany(what: 'conditions' | 'ops'): string {
  const max = what === 'ops' ? TRANSACTION_OPS_MAX : TRANSACTION_CONDITIONS_MAX;
  return `a transaction has up to ${max} ${what}${what === 'ops' ? ' in each list' : ''}`;
}

function errorOf(condition: KeyCondition): string | undefined {
  const { key, exists, revision, value, version } = condition;
  const refusal = validateKey(key);
  if (refusal !== undefined) return `a condition: ${refusal.message}`;
  if ([exists, revision, value, version].every((stated) => stated === undefined)) {
    return `the condition of ${quoted(key)} states none of exists, revision, version and value`;
  }
  const isNumber = [revision ?? 0, version ?? 0].every((at) => Number.isSafeInteger(at) && at >= 0);
  return isNumber ? undefined : `revision and version of ${quoted(key)} are integers from 0`;
}

function stepErrorOf(op: Op): string | undefined {
  const { kind, ifAbsent, ifPresent, ifRevision } = op;
  if (!opRule(kind).isStep) return `a transaction does not take ${kind}`;
  if (op.returnPrevious) return `a ${kind} in a transaction does not return what was there: get it`;
  if (op.lock) return 'a set in a transaction cannot take a lock';
  const isConditional = ifAbsent || ifPresent || ifRevision > 0;
  return isConditional ? `a ${kind} in a transaction has no conditions of its own` : undefined;
}

export function encodeTransaction({ conditions, ops, elseOps }: Transaction): Uint8Array {
  const writer = new WireWriter(256);
  for (const condition of conditions) writeCondition(writer, condition);
  const encoder = new OpsEncoder();
  for (const [field, list] of [[OPS, ops] as const, [ELSE_OPS, elseOps] as const]) {
    for (const op of list) {
      encoder.add(op);
      // With its length before it an op is what a field of this type holds.
      const reader = new WireReader(encoder.finish(undefined));
      writer.bytesAlways(field, reader.view());
      encoder.reset();
    }
  }
  return writer.finish();
}

function writeCondition(writer: WireWriter, condition: KeyCondition): void {
  const { exists, key, revision, value, version } = condition;
  writer.begin(1, key.length + (value?.length ?? 0));
  writer.string(1, key);
  if (exists !== undefined) writer.uintAlways(2, exists ? 1 : 0);
  if (revision !== undefined) writer.uintAlways(3, revision);
  if (version !== undefined) writer.uintAlways(4, version);
  if (value !== undefined) writer.bytesAlways(5, value);
  writer.end();
}

/**
 * As how many ops it counts where those of a batch or of an entry are bounded: a transaction as
 * what is in it, and what answers with values as so many that all answers of a batch are one
 * message.
 */
export function opWeight({ kind, returnPrevious, value }: Op): number {
  if (returnPrevious) return BATCH_OPS_MAX / PREVIOUS_OPS_MAX;
  if (kind !== 'transaction') return 1;
  const reader = new WireReader(value);
  let steps = 0;
  let hasGet = false;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    steps++;
    const start = reader.start();
    if (tag !== 0x0a && value[start] === GET_TAG) hasGet = true;
  }
  return hasGet ? Math.max(steps, GETTING_WEIGHT) : steps;
}

/** In memory of its own: sessions remember it. */
export function encodeTransactionResult(result: TransactionResult): Uint8Array {
  const writer = new WireWriter(256);
  writer.bool(1, result.succeeded);
  writer.uint(2, result.revision);
  for (const step of result.results) {
    const { count, found, revision, ttlMs, value, version } = step;
    writer.begin(3, value.length);
    writer.bool(1, found);
    writer.bytes(2, value);
    writer.uint(3, revision);
    writer.uint(4, version);
    if (ttlMs !== undefined) writer.uintAlways(5, ttlMs);
    if (count !== undefined) writer.int64Always(6, count);
    writer.end();
  }
  return ownedBytes(writer.finish());
}

/** Values are views. Throws a CodecError for bytes that are none. */
export function decodeTransactionResult(bytes: Uint8Array): TransactionResult {
  const reader = new WireReader(bytes);
  const results: StepResult[] = [];
  let succeeded = false;
  let revision = 0;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) succeeded = reader.bool();
    else if (tag === 0x10) revision = reader.uint();
    else if (tag === 0x1a) results.push(readStep(reader));
    else reader.skip(tag);
  }
  return { succeeded, revision, results };
}

function readStep(reader: WireReader): StepResult {
  const outer = reader.enter();
  let found = false;
  let value: Uint8Array = new Uint8Array(0);
  let [revision, version] = [0, 0];
  let ttlMs: number | undefined;
  let count: Count | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) found = reader.bool();
    else if (tag === 0x12) value = reader.view();
    else if (tag === 0x18) revision = reader.uint();
    else if (tag === 0x20) version = reader.uint();
    else if (tag === 0x28) ttlMs = reader.uint();
    else if (tag === 0x30) count = reader.int64();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { found, value, revision, version, ttlMs, count };
}
