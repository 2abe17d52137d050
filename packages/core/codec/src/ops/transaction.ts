/**
 * Validation and codec of transactions and their results, which are carried in the op's value and
 * its response. Nested ops have the same encoding as top-level ops.
 */

import { slotOfKey } from '../cluster/slot.js';
import {
  BATCH_OPS_MAX,
  PREVIOUS_OPS_MAX,
  TRANSACTION_CONDITIONS_MAX,
  TRANSACTION_OPS_MAX,
  TRANSACTION_VALUE_BYTES_MAX,
} from '../limits.js';
import { BASE_FORMAT, FeatureFormat } from '../log/feature-formats.js';
import { quoted } from '../text/quoted.js';
import { ownedBytes } from '../wire/memory.js';
import { WireReader } from '../wire/wire-reader.js';
import { WireWriter } from '../wire/wire-writer.js';
import type { Count } from './counter.js';
import { writeKeyCondition, writeTransactionResult } from './gen/values.js';
import { validateKey, weightOfTags } from './key.js';
import { isWrite, type Op, opFields, opRule } from './ops.js';
import { OpsEncoder } from './ops-encoder.js';

/** A condition on one key. Every specified field must match. */
export interface KeyCondition {
  readonly key: string;
  readonly exists?: boolean | undefined;
  /** The revision of the key's value; 0 matches a missing key. */
  readonly revision?: number | undefined;
  /** The key's version; 0 matches a missing key. */
  readonly version?: number | undefined;
  readonly value?: Uint8Array | undefined;
  /** One of the key's tags. */
  readonly tag?: string | undefined;
}

/** Runs `ops` if all conditions hold, and `elseOps` otherwise. */
export interface Transaction<O extends Op = Op> {
  readonly conditions: readonly KeyCondition[];
  readonly ops: readonly O[];
  readonly elseOps: readonly O[];
}

/** The result of one nested op. Which fields are meaningful depends on the op's kind. */
export interface StepResult {
  /** Whether the key existed. */
  readonly found: boolean;
  readonly value: Uint8Array;
  /** For a get, the revision of the value. */
  readonly revision: number;
  readonly version: number;
  /** Undefined if the key does not expire. */
  readonly ttlMs: number | undefined;
  /** For an increment, the new counter value. */
  readonly count: Count | undefined;
}

export interface TransactionResult {
  /** Whether all conditions held. */
  readonly succeeded: boolean;
  /** The revision shared by all of the transaction's writes. */
  readonly revision: number;
  readonly results: readonly StepResult[];
}

/** Protobuf field numbers in the transaction message. */
const CONDITIONS = 1;
const OPS = 2;
const ELSE_OPS = 3;
const GET_TAG: number = opRule('get').tag;
const SET_TAG: number = opRule('set').tag;

/** Limit on the total size of the values that one batch's transactions return. */
const BATCH_VALUE_BYTES_MAX: number = 2 * 1024 * 1024;
const GETTING_WEIGHT: number =
  (BATCH_OPS_MAX * TRANSACTION_VALUE_BYTES_MAX) / BATCH_VALUE_BYTES_MAX;

/** Returns a validation error, or undefined if the transaction is valid. */
export function transactionError(transaction: Transaction): string | undefined {
  const { conditions, ops, elseOps } = transaction;
  if (conditions.length > TRANSACTION_CONDITIONS_MAX) return tooMany('conditions');
  const conditionError = conditions.map(errorOf).find((error) => error !== undefined);
  if (conditionError !== undefined) return conditionError;
  for (const list of [ops, elseOps]) {
    if (list.length > TRANSACTION_OPS_MAX) return tooMany('ops');
    const error = list.map(stepErrorOf).find((found) => found !== undefined);
    if (error !== undefined) return error;
    const written = list.filter(({ kind }) => isWrite(kind)).map(({ key }) => key);
    const twice = written.find((key, at) => written.indexOf(key) < at);
    if (twice !== undefined)
      return `a transaction writes ${quoted(twice)} twice: each key may be written only once`;
  }
  const keys = [...conditions, ...ops, ...elseOps].map(({ key }) => key);
  const [first] = keys;
  if (first === undefined) return 'the transaction has neither conditions nor ops';
  const slot = slotOfKey(first);
  const other = keys.find((key) => key !== first && slotOfKey(key) !== slot);
  if (other === undefined) return undefined;
  const example = quoted(`{tag}${other}`);
  return `the keys ${quoted(first)} and ${quoted(other)} may be in different shards: give all keys \
of a transaction the same {tag}, as in ${example}`;
}

/** Returns the log format that the conditions need; see `formatOf`. */
export function formatOfConditions({ conditions }: Transaction): number {
  const hasTag = conditions.some(({ tag }) => tag !== undefined);
  return hasTag ? FeatureFormat.tagConditions : BASE_FORMAT;
}

export function tooMany(what: 'conditions' | 'ops'): string {
  const max = what === 'ops' ? TRANSACTION_OPS_MAX : TRANSACTION_CONDITIONS_MAX;
  return `a transaction may have at most ${max} ${what}${what === 'ops' ? ' in each list' : ''}`;
}

function errorOf(condition: KeyCondition): string | undefined {
  const { key, exists, revision, tag, value, version } = condition;
  const rejection = validateKey(key);
  if (rejection !== undefined) return `a condition: ${rejection.message}`;
  if ([exists, revision, tag, value, version].every((specified) => specified === undefined)) {
    return `the condition of ${quoted(key)} must set exists, revision, version or value`;
  }
  const isNumber = [revision ?? 0, version ?? 0].every((at) => Number.isSafeInteger(at) && at >= 0);
  return isNumber
    ? undefined
    : `revision and version of ${quoted(key)} must be non-negative integers`;
}

function stepErrorOf(op: Op): string | undefined {
  const { kind, ifAbsent, ifPresent, ifRevision } = op;
  if (!opRule(kind).isStep) return `${kind} is not allowed in a transaction`;
  if (op.returnPrevious)
    return `a ${kind} in a transaction cannot return the previous value: add a get before it`;
  if (op.lock) return 'a set in a transaction cannot take a lock';
  const isConditional = ifAbsent || ifPresent || ifRevision > 0;
  return isConditional ? `a ${kind} in a transaction cannot have its own conditions` : undefined;
}

export function encodeTransaction({ conditions, ops, elseOps }: Transaction): Uint8Array {
  const writer = new WireWriter(256);
  for (const condition of conditions) {
    writer.begin(CONDITIONS, condition.value?.length);
    writeKeyCondition(writer, condition);
    writer.end();
  }
  // The cluster's limits are checked when the transaction is sent.
  const encoder = new OpsEncoder(Infinity);
  for (const [field, list] of [[OPS, ops] as const, [ELSE_OPS, elseOps] as const]) {
    for (const op of list) {
      encoder.add(op);
      // The encoder prefixes the op with its length, so it can be read back as a `bytes` field.
      const reader = new WireReader(encoder.finish(undefined));
      writer.bytesAlways(field, reader.view());
      encoder.reset();
    }
  }
  return writer.finish();
}

/**
 * Returns how much an op counts against the limits on ops per batch and per log entry. A
 * transaction counts as the number of its conditions and ops. An op that returns values counts as
 * many ops, so that the batch's response always fits in one message. So does a `set` with many
 * tags, to limit the work of applying it. Values do not count for an op that follows a command in
 * its batch, because the leader ends such a batch when its response is full.
 */
export function opWeight(op: Op, followsCommand = false): number {
  if (op.returnPrevious && !followsCommand) return BATCH_OPS_MAX / PREVIOUS_OPS_MAX;
  if (op.kind !== 'transaction') return weightOfTags(op.tags.length);
  // Reading the value of a decoded op allocates, so only transactions do it.
  return transactionWeight(op.value, followsCommand);
}

function transactionWeight(value: Uint8Array, followsCommand: boolean): number {
  const reader = new WireReader(value);
  let steps = 0;
  let hasGet = false;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    const start = reader.start();
    const isSet = tag !== 0x0a && value[start] === SET_TAG;
    steps += isSet ? weightOfTags(countTags(value.subarray(start, reader.pos))) : 1;
    if (tag !== 0x0a && value[start] === GET_TAG) hasGet = true;
  }
  return Math.min(
    BATCH_OPS_MAX,
    hasGet && !followsCommand ? Math.max(steps, GETTING_WEIGHT) : steps,
  );
}

/** Counts the invalidation tags of a valid, encoded `set` op. */
function countTags(op: Uint8Array): number {
  const fields = new WireReader(new WireReader(op.subarray(1)).view());
  let count = 0;
  for (let field = fields.next(); field !== 0; field = fields.next()) {
    if (field !== opFields.tags.tag) fields.skip(field);
    else
      for (const names = new WireReader(fields.view()); names.next() !== 0; count++) names.start();
  }
  return count;
}

/**
 * Returns a buffer that pins no larger one, because the result is cached to deduplicate retries.
 */
export function encodeTransactionResult(result: TransactionResult): Uint8Array {
  const writer = new WireWriter(256);
  writeTransactionResult(writer, result);
  return ownedBytes(writer.finish());
}
