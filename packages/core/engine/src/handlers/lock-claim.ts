/**
 * The claims of the `Locks` service, and how their ops run.
 *
 * The TTL is part of a claim's identity, so a late copy of a retried call cannot shorten it. And a
 * node never frees a lock because its caller has left: that caller may have acquired the lock
 * through another node.
 */
import { hash } from 'node:crypto';
import { type Op, Outcome, opFor, validateKey } from '@cashe/codec';
import {
  appliedRevision,
  type Claim,
  LOCK_TTL_MS_DEFAULT,
  type LockOps,
  lockClaim,
  REGISTRATION_BYTES_MAX,
  registrationClaim,
} from '../locks/lock-algorithm.js';
import {
  CANDIDATE_BYTES_MAX,
  HOLDER_ID_CHARACTERS,
  type HolderState,
  holderValue,
} from '../locks/lock-holder.js';
import { CallError, hostFailure, invalidArgument } from './failure.js';
import { readOf, type SettledOp, writtenOf } from './ops.js';

export type RunOp = (op: Op) => Promise<SettledOp>;

export interface LockClaim {
  readonly key: string;
  readonly owner: string;
  readonly name: string;
  readonly ttlMs: number;
  readonly value?: Uint8Array | undefined;
}

const OWNER_BYTES_MAX = 256;
const TTL_MS_MAX = 2 ** 31 - 1;

/** Throws if the claim is invalid. */
export function claimOf(given: LockClaim | undefined, principal: string): Claim {
  if (given === undefined) throw invalidArgument('claim is missing');
  const { key, owner, name, value } = given;
  requireLockKey(key);
  if (owner === '' || Buffer.byteLength(owner) > OWNER_BYTES_MAX) {
    throw invalidArgument(`owner must be a unique id of 1 to ${OWNER_BYTES_MAX} bytes`);
  }
  if (Buffer.byteLength(name) > CANDIDATE_BYTES_MAX) {
    throw invalidArgument(`name may have at most ${CANDIDATE_BYTES_MAX} bytes`);
  }
  const ttlMs = given.ttlMs || LOCK_TTL_MS_DEFAULT;
  if (ttlMs > TTL_MS_MAX) throw invalidArgument(`ttl_ms is ${ttlMs}; up to 2^31 - 1 is allowed`);
  // Nodes and clients of every release must derive the same id, or a held lock would be lost.
  const idOf = (...more: string[]): string =>
    hash('sha256', JSON.stringify([principal, owner, ttlMs, ...more])).slice(
      0,
      HOLDER_ID_CHARACTERS,
    );
  if (value === undefined) return lockClaim(key, ttlMs, holderValue(idOf(), name));
  if (name !== '') throw invalidArgument('name and value cannot be combined');
  if (value.length > REGISTRATION_BYTES_MAX) {
    throw invalidArgument(`value may have at most ${REGISTRATION_BYTES_MAX} bytes`);
  }
  return registrationClaim(key, ttlMs, idOf(hash('sha256', value)), Buffer.from(value));
}

export function lockOpsOf(run: RunOp): LockOps {
  return {
    read: async (key) => readOf(await run(opFor.get(key))).result,
    write: async (op) => {
      const written = writtenOf(await run(op));
      return appliedRevision(written.revision, written.isApplied, written);
    },
  };
}

export function requireLockKey(key: string): void {
  const error = validateKey(key);
  if (error) throw new CallError(hostFailure(error.code, Outcome.NOT_COMMITTED, error.message));
}

export async function readHolder(key: string, run: RunOp): Promise<HolderState> {
  const { found, value, revision } = await lockOpsOf(run).read(key);
  return { holder: found ? holderIn(value) : undefined, revision };
}

/** A value that is too long for a lock counts as a holder without a name. */
export function holderIn(value: Uint8Array): string {
  const isLock = value.length <= HOLDER_ID_CHARACTERS + 1 + CANDIDATE_BYTES_MAX;
  return isLock ? Buffer.from(value).toString() : '';
}
