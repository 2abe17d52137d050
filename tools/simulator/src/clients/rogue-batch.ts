/**
 * A write batch that `RogueClient` sends any number of times. Its outcome is derived from all
 * responses: it is "not committed" only if every transmission was rejected.
 */
import { Code, Outcome, type WriteResponse } from '@cashe/codec';
import type { CallRecord } from './call-record.js';
import type { Recorder } from './recorder.js';

interface Sending {
  readonly sequence: number;
  readonly ops: Uint8Array;
  readonly waitMs: number;
}

export class RogueBatch {
  readonly sequence: number;
  readonly ops: Uint8Array;
  readonly waitMs: number;
  readonly #recorder: Recorder;
  readonly #records: readonly CallRecord[];
  /** How many times the batch was sent, minus the responses that said "not committed". */
  #open = 0;
  #isSettled = false;
  #isRejected = false;

  constructor(recorder: Recorder, records: readonly CallRecord[], sending: Sending) {
    this.#recorder = recorder;
    this.#records = records;
    this.sequence = sending.sequence;
    this.ops = sending.ops;
    this.waitMs = sending.waitMs;
  }

  get isSettled(): boolean {
    return this.#isSettled;
  }

  get mayBeSentAgain(): boolean {
    return !this.#isRejected;
  }

  transmitted(): void {
    this.#open += 1;
  }

  onResponse({ code, outcome, firstRevision, exceptions }: WriteResponse): void {
    if (outcome === Outcome.NOT_COMMITTED) this.#open -= 1;
    if (this.#isSettled) return;
    if (code === Code.OK) {
      const failed = new Map(exceptions.map((exception) => [exception.index, exception.code]));
      this.#settle((index) => {
        const earlier = [...failed.keys()].filter((other) => other < index).length;
        const revision = firstRevision + index - earlier;
        const exception = failed.get(index);
        if (exception === undefined) return { outcome: 'committed', revision };
        return { outcome: 'notCommitted', code: `code ${exception}` };
      });
    } else if (this.#open === 0) {
      this.#isRejected = true;
      this.#settle(() => ({ outcome: 'notCommitted', code: `code ${code}` }));
    }
  }

  giveUp(): void {
    if (!this.#isSettled) this.#settle(() => ({ outcome: 'unknown', code: 'DEADLINE_EXCEEDED' }));
  }

  #settle(settled: (index: number) => Parameters<Recorder['settle']>[1]): void {
    this.#isSettled = true;
    for (const [index, record] of this.#records.entries()) {
      this.#recorder.settle(record, settled(index));
    }
  }
}
