/**
 * Limits the concurrent read batches of one stream. The limit is low when responses are, or may be,
 * large. It is higher while requests and recent responses are small, so that a read does not queue
 * behind the ReadIndex rounds of other reads.
 */
import type { SessionLimits } from '../../config/call-limits.js';

type ReadLimits = Pick<SessionLimits, 'readsInFlightMax' | 'readBytesMax' | 'readAnswersBytesMax'>;

/** Decay factor applied to the response size estimate after each response. */
const decay = 0.9;

export class ReadConcurrency {
  readonly #limits: ReadLimits;
  #count = 0;
  /** Total op bytes of the reads being served. */
  #bytes = 0;
  /** Estimated size of the next response: a decaying maximum of earlier ones. */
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

  ended(bytes: number, responseBytes: number): void {
    this.#count -= 1;
    this.#bytes -= bytes;
    this.#responseBytes = Math.max(responseBytes, this.#responseBytes * decay);
  }
}
