/**
 * Parses the conditions and nested ops of a transaction op. It is hand-written, because its errors
 * are part of cached responses and must not change.
 */

import { CodecError } from '../errors.js';
import { TRANSACTION_CONDITIONS_MAX, TRANSACTION_OPS_MAX } from '../limits.js';
import { seenOnce, WireReader } from '../wire/wire-reader.js';
import type { DecodedOp } from './decoded-op.js';
import type { OpRejection } from './key.js';
import { type KeyCondition, type Transaction, tooMany } from './transaction.js';

/** The part of `OpParser` that is needed to parse nested ops. */
interface StepParser {
  readonly bytes: Uint8Array;
  readonly rejection: OpRejection;
  parse(start: number, end: number): DecodedOp | undefined;
}

/** Returns the transaction, or an error message if the bytes are invalid. */
export function readTransaction(
  parser: StepParser,
  start: number,
  end: number,
): Transaction<DecodedOp> | string {
  const conditions: KeyCondition[] = [];
  const [ops, elseOps]: [DecodedOp[], DecodedOp[]] = [[], []];
  try {
    const reader = new WireReader(parser.bytes, start, end);
    for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
      if (tag === 0x0a) {
        if (conditions.length === TRANSACTION_CONDITIONS_MAX) return tooMany('conditions');
        conditions.push(readCondition(reader));
      } else if (tag === 0x12 || tag === 0x1a) {
        const list = tag === 0x12 ? ops : elseOps;
        if (list.length === TRANSACTION_OPS_MAX) return tooMany('ops');
        const from = reader.start();
        const op = parser.parse(from, reader.pos);
        if (op === undefined)
          return `${stepName(list === elseOps, list.length)}: ${parser.rejection.message}`;
        list.push(op);
      } else return `field ${tag >>> 3} of a transaction is unknown`;
    }
  } catch (error) {
    if (error instanceof CodecError) return error.message;
    throw error;
  }
  return { conditions, ops, elseOps };
}

/**
 * Names a nested op in error messages. The name is part of cached responses and must not change.
 */
export function stepName(isElse: boolean, index: number): string {
  return `${isElse ? 'else op' : 'op'} ${index}`;
}

function readCondition(reader: WireReader): KeyCondition {
  let key = '';
  let exists: boolean | undefined;
  let revision: number | undefined;
  let version: number | undefined;
  let value: Uint8Array | undefined;
  let keyTag: string | undefined;
  let seen = 0;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    seen = seenOnce(seen, tag);
    if (tag === 0x0a) key = reader.string();
    else if (tag === 0x10) exists = reader.bool();
    else if (tag === 0x18) revision = reader.uint();
    else if (tag === 0x20) version = reader.uint();
    else if (tag === 0x2a) value = reader.view();
    else if (tag === 0x32) keyTag = reader.string();
    else throw new CodecError(`field ${tag >>> 3} of a condition is unknown`);
  }
  reader.leave(outer);
  return { key, exists, revision, version, value, tag: keyTag };
}
