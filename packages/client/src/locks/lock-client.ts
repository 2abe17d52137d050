/** Submits the ops of locks to the client's core. */
import { type Op, opFor, ownedBytes, type ReadResult } from '@cashe/codec/api';
import type { Core, SubmittedOp } from '@cashe/engine';
import { appliedRevision, type LockOps } from '@cashe/engine/api';
import type { Conversion } from '../calls/callers.js';
import type { Calls } from '../calls/calls.js';
import type { CallOptions } from '../calls/options.js';
import { mismatch } from '../keys/conversions.js';
import { keyTables } from '../keys/options.js';
import { lockTables } from './options.js';

const written: Conversion<number | undefined> = {
  written: (_key, revision, found, isApplied, payload) =>
    appliedRevision(revision, found && isApplied, payload),
  read: mismatch,
};

const read: Conversion<ReadResult> = {
  written: mismatch,
  read: (_key, result) => ({ ...result, value: ownedBytes(result.value) }),
};

/**
 * Returns where to submit the op. A renewal leaves the call order, or the lock could expire while
 * its renewal waits for a long clear of the same client.
 */
export function submitterOf(core: Core, op: SubmittedOp): Pick<Core, 'submit'> {
  if (op.nested?.ops[0]?.kind !== 'touch') return core;
  return {
    submit: (caller, ...rest) => core.submit(Object.assign(caller, { isUnordered: true }), ...rest),
  };
}

export function lockOpsWith(core: Core, calls: Calls, options: CallOptions): LockOps {
  return {
    read: (key) => {
      const makeOp = (): Op => opFor.get(key);
      return calls.single(keyTables.get, key, makeOp, read, { ...options, failOpen: false });
    },
    write: (op) =>
      calls.single(lockTables.lock, op.key, () => op, written, options, submitterOf(core, op)),
  };
}
