/** Builds transaction and tag invalidation ops, and decodes transaction results. */
import {
  decodeTransactionResult,
  encodeTransaction,
  type Op,
  opFor,
  type Transaction,
  type TransactionResult,
  tagsError,
  transactionError,
} from '@cashe/codec';
import { invalidArgument } from './failure.js';
import { type SettledOp, writtenOf } from './ops.js';

/** Throws INVALID_ARGUMENT if the transaction is invalid. */
export function transactionOp(input: Transaction): Op {
  const error = transactionError(input);
  if (error !== undefined) throw invalidArgument(error);
  const [first] = [...input.conditions, ...input.ops, ...input.elseOps];
  return opFor.transaction(first?.key ?? '', encodeTransaction(input));
}

/** Returns a transaction's result, or throws its error. */
export function transactionResultOf(settled: SettledOp | undefined): TransactionResult {
  const { result } = writtenOf(settled);
  if (result === undefined) throw new Error('a transaction completed without a result');
  return decodeTransactionResult(result);
}

/** Throws INVALID_ARGUMENT if the tag is invalid. */
export function invalidationOp(tag: string): Op {
  const error = tagsError([tag]);
  if (error !== undefined) throw invalidArgument(error);
  return opFor.invalidateTag(tag);
}
