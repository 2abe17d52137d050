import type { NumberedBatch } from '../batching/batch.js';

/**
 * A write session with one group. It assigns sequence numbers and tracks the batches without a
 * final response. Invariant: `outstanding` holds consecutive sequence numbers up to the latest, and
 * callers are still waiting for its first batch.
 */
export class WriteSession {
  readonly id: number;
  readonly outstanding: NumberedBatch[] = [];
  /**
   * The group has evicted the session. Nothing more is sent, but responses in flight are awaited.
   */
  isEvicted = false;
  /** An upper bound on the result bytes that the server still caches for this session. */
  payloadBytes = 0;
  #nextSequence = 1;

  constructor(id: number) {
    this.id = id;
  }

  /** The lowest sequence number without a final response. */
  get firstOutstanding(): number {
    return this.outstanding[0]?.sequence ?? this.#nextSequence;
  }

  hasRoom(window: number): boolean {
    return !this.isEvicted && this.outstanding.length < window;
  }

  number(batch: NumberedBatch): void {
    if (this.outstanding.length === 0) this.payloadBytes = 0;
    batch.sequence = this.#nextSequence;
    this.#nextSequence += 1;
    this.outstanding.push(batch);
  }

  /**
   * Drops the leading batches that no caller is waiting for. The next request's `firstOutstanding`
   * then tells the server to skip any of them that never executed.
   */
  advance(): void {
    let count = 0;
    for (; count < this.outstanding.length; count++) {
      if (this.outstanding[count]?.state === 'live') break;
    }
    if (count > 0) this.outstanding.splice(0, count);
  }

  /**
   * Returns the batches to send now, in order, up to the last one that callers wait for. A `dead`
   * batch must never be sent, so it blocks later batches until it reaches the front and is dropped.
   */
  toSend(): NumberedBatch[] {
    const batches: NumberedBatch[] = [];
    const last = this.outstanding.findLast(({ state }) => state === 'live')?.sequence ?? 0;
    for (const batch of this.outstanding) {
      if (batch.sequence > last || batch.state === 'dead') break;
      if (batch.needsSend && batch.state !== 'executed' && batch.state !== 'shed')
        batches.push(batch);
    }
    return batches;
  }

  /** True while a `dead` batch keeps later ones from being sent. */
  get isBlocked(): boolean {
    return this.outstanding.some(({ state }) => state === 'dead');
  }

  /**
   * True if the session is evicted, and no batch that callers wait for can still get a response.
   */
  get isOver(): boolean {
    return (
      this.isEvicted &&
      this.outstanding.every(({ state, pending }) => state !== 'live' || pending === 0)
    );
  }
}
