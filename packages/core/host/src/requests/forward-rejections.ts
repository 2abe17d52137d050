/** Builds error responses for every kind of forwarded call. */
import { type Code, Outcome } from '@cashe/codec';
import { rejection } from '../control/rejection.js';
import type { AdminResponse, ForwardedCall, ForwardedResponse } from '../ports.js';
import { rejectedRead } from '../reads/reads.js';

/**
 * The number that the caller uses to match a response to this request. Admin calls have none and
 * return 0.
 */
export function transmissionOf(call: ForwardedCall): number {
  switch (call.kind) {
    case 'write':
    case 'read':
      return call.batch.transmission;
    case 'open':
      return call.open.transmission;
    case 'close':
      return call.close.transmission;
    case 'admin':
      return 0;
  }
}

/** The error response for a call that certainly had no effect, and so is safe to retry. */
export function notServed(call: ForwardedCall, code: Code, message: string): ForwardedResponse {
  if (call.kind === 'admin') return rejection(code, message);
  return rejectedRequest({ kind: call.kind, transmission: transmissionOf(call) }, code, message);
}

/** Builds the response for a batch that was not executed and is safe to resend to any node. */
export function rejectedRequest(
  batch: { readonly kind: string; readonly transmission: number },
  code: Code,
  message: string,
): Exclude<ForwardedResponse, AdminResponse> {
  const { transmission } = batch;
  switch (batch.kind) {
    case 'write': {
      const outcome = Outcome.NOT_COMMITTED;
      const rest = { firstRevision: 0, exceptions: [] };
      return { kind: 'write', transmission, code, outcome, message, ...rest };
    }
    case 'read':
      return rejectedRead(batch, code, message);
    default:
      return { kind: 'session', transmission, code, message, session: 0 };
  }
}
