/** Transactions, from what a caller states to what became of them. */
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

/** Throws what is wrong with it. */
export function transactionOp(stated: Transaction): Op {
  const problem = transactionError(stated);
  if (problem !== undefined) throw invalidArgument(problem);
  const [first] = [...stated.conditions, ...stated.ops, ...stated.elseOps];
  return opFor.transaction(first?.key ?? '', encodeTransaction(stated));
}

/** Throws what it failed with. */
export function transactionResultOf(settled: SettledOp | undefined): TransactionResult {
  const { result } = writtenOf(settled);
  if (result === undefined) throw new Error('a transaction was settled without its result');
  return decodeTransactionResult(result);
}

/** Throws what is wrong with the tag. */
export function invalidationOp(tag: string): Op {
  const problem = tagsError([tag]);
  if (problem !== undefined) throw invalidArgument(problem);
  return opFor.invalidateTag(tag);
}
