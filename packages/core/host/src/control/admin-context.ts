import type { Origin } from '@cashe/codec';
import type { CancelSignal } from '../ports.js';

/** The caller of an admin call, with its deadline and cancellation signal. */
export interface AdminContext {
  readonly origin: Origin;
  readonly deadlineMs: number;
  readonly signal?: CancelSignal | undefined;
}
