/**
 * How a claim acquires, renews and releases a lock, in the SDK and in the `Locks` service.
 *
 * The claim that creates the key holds the lock, and the key's revision is the fencing token. Every
 * later write depends on the claim's mark, so it cannot affect a successor's lock. Copies of a
 * retried call can run on several nodes in any order, so no step undoes what another has granted:
 * a repeated acquisition finds its own lock, and a renewal only touches the key.
 */
import {
  asLock,
  decodeTransactionResult,
  type KeyCondition,
  type Op,
  type OpPayload,
  opFor,
  provided,
  type ReadResult,
  tagged,
} from '@cashe/codec/api';
import { transactionOp } from '../calls/transaction-op.js';
import { CasheError, isRejected } from '../error.js';

export const LOCK_TTL_MS_DEFAULT = 10_000;
/**
 * The fraction of the TTL for which the holder considers the lock valid. The remaining 1% is a
 * margin for clock drift.
 */
export const VALIDITY_FRACTION = 0.99;
/** A gRPC client sends the value with each renewal. */
export const REGISTRATION_BYTES_MAX = 65_536;

/** What one contender writes to a lock's key. */
export interface Claim {
  readonly key: string;
  readonly ttlMs: number;
  readonly value: Uint8Array;
  /** Invalidating one of these tags releases the lock. */
  readonly tags: readonly string[];
  /** Holds only while the key is this claim's. */
  readonly mark: Pick<KeyCondition, 'tag' | 'value'>;
}

/** Runs the algorithm's ops. */
export interface LockOps {
  read(key: string): Promise<Pick<ReadResult, 'found' | 'revision' | 'value'>>;
  /** Resolves to the `appliedRevision`. */
  write(op: Op): Promise<number | undefined>;
}

/** Returns the revision of a write or a transaction, or undefined if its condition has failed. */
export function appliedRevision(
  revision: number,
  isApplied: boolean,
  payload: OpPayload | undefined,
): number | undefined {
  if (payload?.result === undefined) return isApplied ? revision : undefined;
  const result = decodeTransactionResult(payload.result);
  return result.succeeded ? result.revision : undefined;
}

/** The value is `holder`, which no other contender may use. */
export function lockClaim(
  key: string,
  ttlMs: number,
  holder: string,
  tags: readonly string[] = [],
): Claim {
  const value = Buffer.from(holder);
  return { key, ttlMs, value, tags, mark: { value } };
}

/** The value is the user's, and another process may have the same, so a tag carries the `id`. */
export function registrationClaim(
  key: string,
  ttlMs: number,
  id: string,
  value: Uint8Array,
): Claim {
  const tag = `<cashe-owner=${id}>`;
  return { key, ttlMs, value, tags: [tag], mark: { tag } };
}

/** The write of the claim's key, under this condition. The lock flag protects it from eviction. */
export function claimOp(
  { key, tags, ttlMs, value }: Claim,
  condition: { readonly ifAbsent: true } | { readonly ifRevision: number },
): Op {
  return provided(tagged(asLock(opFor.set(key, value, ttlMs)), tags), condition);
}

/**
 * Returns the token, or undefined if the lock has another holder. A free lock costs one write. If
 * an earlier attempt found that it `wasHeld`, this one reads first, so waiters add nothing to the
 * log. The loop repeats only if the key has changed, and ends when an op reaches its deadline.
 */
export async function tryLock(
  ops: LockOps,
  claim: Claim,
  wasHeld: boolean,
): Promise<number | undefined> {
  if (!wasHeld && claim.mark.tag !== undefined) await requireTagConditions(ops, claim);
  let foreignRevision: number | undefined;
  for (let isFree = !wasHeld; ; ) {
    const token = isFree ? await ops.write(claimOp(claim, { ifAbsent: true })) : undefined;
    if (token !== undefined) return token;
    const { found, revision, value } = await ops.read(claim.key);
    isFree = !found;
    if (isFree) continue;
    if (revision === foreignRevision || Buffer.compare(value, claim.value) !== 0) return undefined;
    if (await extendLock(ops, claim, revision)) return revision;
    foreignRevision = revision;
  }
}

/** Restarts the lock's TTL. Returns false if the lock was lost. */
export function extendLock(ops: LockOps, claim: Claim, token: number): Promise<boolean> {
  return runIfHeld(ops, claim, token, [opFor.touch(claim.key, claim.ttlMs)]);
}

/** Releases the lock, and returns whether the claim held it. Without `token`, any token matches. */
export function unlock(ops: LockOps, claim: Claim, token?: number): Promise<boolean> {
  return runIfHeld(ops, claim, token, [opFor.delete(claim.key)]);
}

/** The token alone proves nothing: it may be another holder's, or from before a rebuild. */
async function runIfHeld(
  ops: LockOps,
  { key, mark }: Claim,
  revision: number | undefined,
  steps: readonly Op[],
): Promise<boolean> {
  const op = transactionOp({ conditions: [{ key, revision, ...mark }], ops: steps, elseOps: [] });
  return (await ops.write(op)) !== undefined;
}

/** How a leader of this release, and one of 0.15.0, rejects a condition on a tag. */
const OUTDATED = /upgrade it first|of a condition is unknown/;

/** A cluster that is being upgraded would create a registration, and then reject its renewals. */
async function requireTagConditions(ops: LockOps, claim: Claim): Promise<void> {
  try {
    await runIfHeld(ops, claim, undefined, []);
  } catch (cause) {
    if (!isRejected(cause, 'INVALID_ARGUMENT') || !OUTDATED.test(String(cause))) throw cause;
    const message = 'registrations need log format 26: upgrade every node to 0.16.0 or later';
    throw new CasheError('CONDITION_FAILED', message, { outcome: 'notCommitted', key: claim.key });
  }
}
