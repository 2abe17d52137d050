/**
 * The calls that have no answer yet. Not a Set: one that keeps changing leaves a chain of former
 * tables behind, and once one of them is among V8's old objects, all that passes through the later
 * ones gets there, too. That was every request, with all it refers to (docs/performance.md, "Unary
 * calls and REST").
 */

export interface OpenCall {
  /** Ends it before its answer is there. */
  readonly reject: (error: Error) => void;
  at: number;
}

export class OpenCalls {
  readonly #calls: OpenCall[] = [];

  get size(): number {
    return this.#calls.length;
  }

  /** In no order. */
  get all(): readonly OpenCall[] {
    return [...this.#calls];
  }

  add(reject: OpenCall['reject']): OpenCall {
    const call = { reject, at: this.#calls.length };
    this.#calls.push(call);
    return call;
  }

  /** Once for each that was added. */
  remove(call: OpenCall): void {
    const last = this.#calls.pop();
    if (last === undefined || last === call) return;
    last.at = call.at;
    this.#calls[call.at] = last;
  }
}
