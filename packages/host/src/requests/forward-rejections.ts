/** Builds error responses for every kind of forwarded call. */
import { type Code, Outcome } from '@cashe/codec';
import type { ForwardedCall, ForwardedResponse } from '../ports.js';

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
  const transmission = transmissionOf(call);
  switch (call.kind) {
    case 'write': {
      const rejected = { code, outcome: Outcome.NOT_COMMITTED, message };
      return { kind: 'write', transmission, ...rejected, firstRevision: 0, exceptions: [] };
    }
    case 'read': {
      const nothing = { revision: 0, ageMs: 0, results: [] };
      return { kind: 'read', transmission, code, message, ...nothing };
    }
    case 'open':
    case 'close':
      return { kind: 'session', transmission, code, message, session: 0 };
    case 'admin': {
      const outcome = Outcome.NOT_COMMITTED;
      return { kind: 'admin', result: 'rejected', code, outcome, message };
    }
  }
}
