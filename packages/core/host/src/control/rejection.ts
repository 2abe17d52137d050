import { type Code, Outcome } from '@cashe/codec';
import type { AdminResponse } from '../ports.js';

export type Rejection = Extract<AdminResponse, { result: 'rejected' }>;

/** The error response for a call that changed nothing. */
export function rejection(code: Code, message: string): Rejection {
  return { kind: 'admin', result: 'rejected', code, outcome: Outcome.NOT_COMMITTED, message };
}

/** The error response for a call that may have taken effect, or may still do so. */
export function unknown(code: Code, message: string): AdminResponse {
  return { kind: 'admin', result: 'rejected', code, outcome: Outcome.UNKNOWN, message };
}
