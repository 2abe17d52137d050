/** Calls about the cluster that are asked for again: when, and what the last answer then means. */

import { Code, Outcome } from '@cashe/codec';
import type { AdminCall, AdminResponse, Clock, LeaveSignal, Scheduler } from '../ports.js';
import { unknown } from './rejection.js';

/** Pause before a call is asked for again, ms. */
const RETRY_MS = 100;
/** The leader's own answer at the deadline says more than ours. */
const GRACE_MS = 50;

export const RETRYABLE: ReadonlySet<Code> = new Set([
  Code.NOT_LEADER,
  Code.BUSY,
  Code.UNKNOWN_OUTCOME,
  Code.RETRY,
]);

type Refusal = Extract<AdminResponse, { result: 'refused' }>;
type Done = (answer: AdminResponse) => void;

interface AskingPorts {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Whether a refusal with this code would be repeated, too. */
  isLasting(code: Code): boolean;
  /** One attempt. */
  ask(remainingMs: number, done: Done): void;
}

interface Waiting {
  readonly remainingMs: number;
  readonly signal: LeaveSignal | undefined;
}

/**
 * Changes of the members are idempotent: asked for again until the deadline while no leader is
 * there or it cannot be reached (it may be heard before), or while leadership moves under them.
 * A leader that is paused with the call ends nothing: then the deadline does, or the caller leaves.
 */
export function retryAdminCall(
  { clock, scheduler, isLasting, ask }: AskingPorts,
  call: AdminCall,
  { remainingMs, signal }: Waiting,
  done: Done,
): void {
  const deadlineMs = clock.nowMs() + remainingMs;
  let sent = false;
  let isOver = false;
  const end = (answer: AdminResponse): void => {
    if (isOver) return;
    isOver = true;
    timer.cancel();
    signal?.removeEventListener('abort', leave);
    done(sent ? afterUnknown(call, answer) : answer);
  };
  const leave = (): void => end(unknown(Code.UNKNOWN_OUTCOME, 'the caller left'));
  const timer = scheduler.after(remainingMs + GRACE_MS, () =>
    end(unknown(Code.DEADLINE_EXCEEDED, 'no answer before the deadline')),
  );
  const attempt = (): void => {
    if (isOver) return;
    ask(deadlineMs - clock.nowMs(), (answer) => {
      if (isOver) return;
      const isFinal = answer.result !== 'refused' || isLasting(answer.code);
      const isLate = deadlineMs - clock.nowMs() <= RETRY_MS;
      if (isFinal || isLate || !isRepeatable(call, answer)) {
        end(answer);
        return;
      }
      sent ||= answer.outcome !== Outcome.NOT_COMMITTED;
      scheduler.after(RETRY_MS, attempt);
    });
  };
  signal?.addEventListener('abort', leave);
  if (signal?.aborted === true) leave();
  else attempt();
}

/** One answer, at the latest when the caller leaves: a quorum may be long in coming. */
export function untilLeft(signal: LeaveSignal | undefined, done: Done): Done {
  if (signal === undefined) return done;
  let isOver = false;
  const end = (answer: AdminResponse): void => {
    if (isOver) return;
    isOver = true;
    signal.removeEventListener('abort', leave);
    done(answer);
  };
  const leave = (): void => end(unknown(Code.UNKNOWN_OUTCOME, 'the caller left'));
  signal.addEventListener('abort', leave);
  return end;
}

/**
 * Leadership that goes to whoever can take it would move once more, maybe back: an attempt whose
 * outcome is unknown is the last.
 */
function isRepeatable(call: AdminCall, answer: Refusal): boolean {
  if (call.kind !== 'transferLeadership' || call.nodeId !== '') return true;
  return answer.outcome === Outcome.NOT_COMMITTED;
}

/** An earlier attempt may have been carried out: then "not a member" means it was. */
function afterUnknown(call: AdminCall, answer: AdminResponse): AdminResponse {
  if (answer.result !== 'refused') return answer;
  // Another policy is in force now, but the one asked for may have been before.
  if (call.kind === 'setAccess' && answer.code === Code.ABORTED) {
    return { ...answer, outcome: Outcome.UNKNOWN };
  }
  const gone = answer.code === Code.NOT_FOUND;
  if (call.kind === 'removeMember' && gone) return { kind: 'admin', result: 'removed' };
  if (call.kind === 'readmitMember' && gone) return { kind: 'admin', result: 'readmitted' };
  // Nobody was there to say what became of the earlier one.
  const untold = answer.code === Code.UNAVAILABLE || RETRYABLE.has(answer.code);
  return untold ? { ...answer, outcome: Outcome.UNKNOWN } : answer;
}
