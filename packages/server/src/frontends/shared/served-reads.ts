/**
 * How many read batches of one stream are served at a time. Few when they ask for much, or may do
 * so. More while they are small and answers have been: each waits for a round among the nodes, and
 * none should wait for the rounds of others.
 */
import type { SessionLimits } from './limits.js';

type ReadLimits = Pick<SessionLimits, 'readsInFlightMax' | 'readBytesMax' | 'readAnswersBytesMax'>;

/** How much of what a large answer let expect remains after a small one. */
const memory = 0.9;

export class ServedReads {
  readonly #limits: ReadLimits;
  #count = 0;
  /** Of their ops. */
  #bytes = 0;
  /** What an answer is expected to take, by those before it. */
  #responseBytes: number;

  constructor(limits: ReadLimits) {
    this.#limits = limits;
    this.#responseBytes = limits.readAnswersBytesMax / limits.readsInFlightMax;
  }

  hasRoom(bytes: number): boolean {
    const { readsInFlightMax, readBytesMax, readAnswersBytesMax } = this.#limits;
    if (this.#count === 0) return true;
    if ((this.#count + 1) * this.#responseBytes > readAnswersBytesMax) return false;
    return this.#count < readsInFlightMax || this.#bytes + bytes <= readBytesMax;
  }

  begun(bytes: number): void {
    this.#count += 1;
    this.#bytes += bytes;
  }

  ended(bytes: number, answerBytes: number): void {
    this.#count -= 1;
    this.#bytes -= bytes;
    this.#responseBytes = Math.max(answerBytes, this.#responseBytes * memory);
  }
}
