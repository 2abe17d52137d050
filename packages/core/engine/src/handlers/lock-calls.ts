/** The unary calls of the Locks service. */

import { returningPrevious } from '@cashe/codec';
import {
  type Claim,
  extendLock,
  tryLock,
  unlock,
  VALIDITY_FRACTION,
} from '../locks/lock-algorithm.js';
import { candidateOf } from '../locks/lock-holder.js';
import { invalidArgument, rejectedCall } from './failure.js';
import { claimOf, type LockClaim, lockOpsOf, type RunOp, readHolder } from './lock-claim.js';

export interface LockCall {
  readonly principal: string;
  readonly run: RunOp;
  /** The time since the call began. */
  elapsedMs(): number;
}

interface AcquireCall extends LockCall {
  /** Whether the principal is known to have read permission on the key. */
  mayRead(key: string): boolean;
}

/** Repeats `attempt` until it returns a grant. Returns undefined if the wait ends first. */
export type Contend = (
  key: string,
  attempt: (wasHeld: boolean) => Promise<Grant | undefined>,
) => Promise<Grant | undefined>;

export interface Grant {
  readonly token: number;
  readonly validMs: number;
}

interface ClaimRequest {
  readonly claim?: LockClaim | undefined;
}

type HeldRequest = ClaimRequest & { readonly token: number };

interface HolderResponse {
  readonly holder: { readonly name: string } | undefined;
}

export function acquireLock(
  request: ClaimRequest,
  call: AcquireCall,
  contend: Contend,
): Promise<Grant> {
  return takeClaim(request, call, contend, 'Acquire');
}

export function registerKey(
  request: ClaimRequest,
  call: AcquireCall,
  contend: Contend,
): Promise<Grant> {
  return takeClaim(request, call, contend, 'Register');
}

async function takeClaim(
  { claim: given }: ClaimRequest,
  call: AcquireCall,
  contend: Contend,
  method: 'Acquire' | 'Register',
): Promise<Grant> {
  const claim = claimOf(given, call.principal);
  if ((given?.value === undefined) === (method === 'Register')) {
    throw invalidArgument('Register needs a claim with a value, and Acquire one without');
  }
  // Renew and Release need read permission. Asking for the previous value makes the leader check
  // that before it grants the lock, but only a few such writes fit in a batch.
  const ops = lockOpsOf((op) =>
    call.run(op.lock && !call.mayRead(op.key) ? returningPrevious(op) : op),
  );
  const grant = await contend(claim.key, (wasHeld) =>
    freshGrant(claim, call, call.elapsedMs(), (isFirst) =>
      tryLock(ops, claim, wasHeld || !isFirst),
    ),
  );
  if (grant !== undefined) return grant;
  throw rejectedCall('CONDITION_FAILED', 'another owner holds the lock', { reason: 'LOCK_HELD' });
}

export async function renewLock(
  { claim: given, token }: HeldRequest,
  call: LockCall,
): Promise<Pick<Grant, 'validMs'>> {
  const claim = claimOf(given, call.principal);
  if (token === 0) throw invalidArgument('token is missing: pass the one from Acquire or Register');
  const renew = async (): Promise<number | undefined> =>
    (await extendLock(lockOpsOf(call.run), claim, token)) ? token : undefined;
  const grant = await freshGrant(claim, call, 0, renew);
  if (grant !== undefined) return { validMs: grant.validMs };
  const message = 'the lock has expired or was removed, or the claim or token is not the same';
  throw rejectedCall('CONDITION_FAILED', message, { reason: 'LOCK_LOST' });
}

export async function releaseLock(request: HeldRequest, call: LockCall): Promise<object> {
  const claim = claimOf(request.claim, call.principal);
  await unlock(lockOpsOf(call.run), claim, request.token || undefined);
  return {};
}

export async function getHolder(key: string, run: RunOp): Promise<HolderResponse> {
  return holderResponse(candidateOf((await readHolder(key, run)).holder));
}

export function holderResponse(name: string | undefined): HolderResponse {
  return { holder: name === undefined ? undefined : { name } };
}

/** An attempt faster than this is never repeated, because a repeat would be no faster. */
const SLOW_MS_MIN = 100;

/**
 * The TTL may have started as soon as the attempt did, so an attempt that has waited out a failover
 * leaves little or none of the TTL. Such an attempt is repeated once, which restarts the TTL.
 */
async function freshGrant(
  { ttlMs }: Claim,
  call: LockCall,
  beganMs: number,
  attempt: (isFirst: boolean) => Promise<number | undefined>,
): Promise<Grant | undefined> {
  const grantOf = (token: number | undefined, fromMs: number): Grant | undefined =>
    token === undefined
      ? undefined
      : { token, validMs: Math.floor((fromMs + ttlMs) * VALIDITY_FRACTION) };
  const first = grantOf(await attempt(true), beganMs);
  const endedMs = call.elapsedMs();
  if (first === undefined || endedMs - beganMs < Math.max(ttlMs / 3, SLOW_MS_MIN)) return first;
  // If the repeat fails, return the first grant: an error would hide that the lock was taken.
  return attempt(false).then(
    (token) => grantOf(token, endedMs),
    () => first,
  );
}
