/** Retries admin calls, and works out the outcome when an earlier attempt may have succeeded. */

import { Code, Outcome } from '@cashe/codec';
import { type Rejection, unknown } from '../control/rejection.js';
import type { AdminCall, AdminResponse, CancelSignal, Clock, Scheduler } from '../ports.js';

/** Delay between attempts. */
const RETRY_MS = 100;
/** Extra wait after the deadline, because the leader's own timeout error is more informative. */
const GRACE_MS = 50;

export const RETRYABLE: ReadonlySet<Code> = new Set([
  Code.NOT_LEADER,
  Code.BUSY,
  Code.UNKNOWN_OUTCOME,
  Code.RETRY,
]);

type Done = (response: AdminResponse) => void;

interface RetryPorts {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Whether an error with this code is final, so that retrying would not help. */
  isLasting(code: Code): boolean;
  /** Makes one attempt. */
  send(remainingMs: number, done: Done): void;
}

interface Waiting {
  readonly remainingMs: number;
  readonly signal: CancelSignal | undefined;
}

/**
 * Retries an admin call until its deadline while there is no leader, the leader is unreachable, or
 * leadership is changing. `isRepeatable` says when that is safe. If the leader hangs during an
 * attempt, the call ends at the deadline or when the caller cancels.
 */
export function retryAdminCall(
  { clock, scheduler, isLasting, send: query }: RetryPorts,
  call: AdminCall,
  { remainingMs, signal }: Waiting,
  done: Done,
): void {
  const deadlineMs = clock.nowMs() + remainingMs;
  let sent = false;
  let isOver = false;
  const end = (response: AdminResponse): void => {
    if (isOver) return;
    isOver = true;
    timer.cancel();
    signal?.removeEventListener('abort', leave);
    done(sent ? afterUnknown(call, response) : response);
  };
  const leave = (): void => end(unknown(Code.UNKNOWN_OUTCOME, 'the caller cancelled the request'));
  const timer = scheduler.after(remainingMs + GRACE_MS, () =>
    end(unknown(Code.DEADLINE_EXCEEDED, 'no response before the deadline')),
  );
  const attempt = (): void => {
    if (isOver) return;
    query(deadlineMs - clock.nowMs(), (response) => {
      if (isOver) return;
      const isFinal = response.result !== 'rejected' || isLasting(response.code);
      const isLate = deadlineMs - clock.nowMs() <= RETRY_MS;
      if (isFinal || isLate || !isRepeatable(call, response)) {
        end(response);
        return;
      }
      sent ||= response.outcome !== Outcome.NOT_COMMITTED;
      scheduler.after(RETRY_MS, attempt);
    });
  };
  signal?.addEventListener('abort', leave);
  if (signal?.aborted === true) leave();
  else attempt();
}

/**
 * Wraps `done` so that it is called only once, and immediately if the caller cancels. Waiting for a
 * quorum could otherwise take arbitrarily long.
 */
export function untilCancelled(signal: CancelSignal | undefined, done: Done): Done {
  if (signal === undefined) return done;
  let isOver = false;
  const end = (response: AdminResponse): void => {
    if (isOver) return;
    isOver = true;
    signal.removeEventListener('abort', leave);
    done(response);
  };
  const leave = (): void => end(unknown(Code.UNKNOWN_OUTCOME, 'the caller cancelled the request'));
  signal.addEventListener('abort', leave);
  return end;
}

/**
 * Two calls are not idempotent, and are retried only if the attempt certainly had no effect. A
 * repeated split could split the shard again, and a repeated leader transfer without a named target
 * could move leadership back.
 */
function isRepeatable(call: AdminCall, response: Rejection): boolean {
  const isUntargetedTransfer = call.kind === 'transferLeadership' && call.nodeId === '';
  const movesSlots = call.kind === 'splitGroup' || call.kind === 'mergeGroup';
  if (!movesSlots && !isUntargetedTransfer) return true;
  return response.outcome === Outcome.NOT_COMMITTED;
}

/**
 * Adjusts the response when an earlier attempt may have succeeded. For example, NOT_FOUND on a
 * retried removal is reported as success.
 */
function afterUnknown(call: AdminCall, response: AdminResponse): AdminResponse {
  if (response.result !== 'rejected') return response;
  // The revision conflict may have been caused by our own earlier attempt, so the outcome is
  // unknown.
  if (call.kind === 'setAccess' && response.code === Code.ABORTED) {
    return inDoubt(response);
  }
  const gone = response.code === Code.NOT_FOUND;
  if (call.kind === 'removeMember' && gone) return { kind: 'admin', result: 'removed' };
  if (call.kind === 'readmitMember' && gone) return { kind: 'admin', result: 'readmitted' };
  // The earlier attempt may have cancelled it, or it may have finished.
  if (call.kind === 'cancelReshard' && gone) return inDoubt(response);
  // No leader ran this attempt, so the outcome of the earlier one is still unknown.
  const { code } = response;
  const isUnresolved =
    code === Code.UNAVAILABLE || code === Code.DEADLINE_EXCEEDED || RETRYABLE.has(code);
  return isUnresolved ? inDoubt(response) : response;
}

function inDoubt(response: Rejection): Rejection {
  if (response.outcome === Outcome.UNKNOWN) return response;
  const message = `${response.message}; an earlier attempt has an unknown outcome`;
  return { ...response, outcome: Outcome.UNKNOWN, message };
}
