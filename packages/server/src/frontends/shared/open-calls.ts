/**
 * The in-flight calls, kept in an array. A Set with high churn leaves a chain of old hash tables
 * behind. Once one of them reaches V8's old generation, everything that passes through the later
 * tables is promoted too, which here meant every request and all that it references.
 */
import type { Origin } from '@cashe/codec';

interface SheddableCall {
  readonly origin: Origin;
  readonly startedMs: number;
  readonly hasWritten: boolean;
  readonly isRepeatable: boolean;
  cancel(): void;
}

export interface MovableCaller {
  /** Returns true if the call is to be failed now, so that its client tries another node. */
  moveOn(): boolean;
}

export interface OpenCall {
  /** Fails the call without waiting for its result. */
  readonly reject: (error: Error) => void;
  readonly context: SheddableCall | undefined;
  /** Set if the call may be left to another node. */
  readonly caller: MovableCaller | undefined;
  at: number;
}

export class OpenCalls {
  readonly #calls: OpenCall[] = [];

  get size(): number {
    return this.#calls.length;
  }

  /** A copy of the in-flight calls, in no particular order. */
  get all(): readonly OpenCall[] {
    return [...this.#calls];
  }

  add(reject: OpenCall['reject'], context?: SheddableCall, caller?: MovableCaller): OpenCall {
    const call = { reject, context, caller, at: this.#calls.length };
    this.#calls.push(call);
    return call;
  }

  /** Must be called exactly once for each added call. */
  remove(call: OpenCall): void {
    const last = this.#calls.pop();
    if (last === undefined || last === call) return;
    last.at = call.at;
    this.#calls[call.at] = last;
  }
}
