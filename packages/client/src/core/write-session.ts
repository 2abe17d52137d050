import type { NumberedBatch } from './batch.js';

/**
 * A write session with one group. It assigns sequence numbers and tracks the batches without a
 * final response. Invariant: `outstanding` holds consecutive sequence numbers up to the latest, and
 * its first batch is live.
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
   * Drops the leading batches that are not live. The next batch's `firstOutstanding` then makes the
   * server skip any abandoned ones.
   */
  advance(): void {
    let count = 0;
    for (; count < this.outstanding.length; count++) {
      if (this.outstanding[count]?.state === 'live') break;
    }
    if (count > 0) this.outstanding.splice(0, count);
  }

  /** The highest sequence number up to `bound` that a read must wait for, or 0. */
  lastLiveSequence(bound: number): number {
    for (let at = this.outstanding.length - 1; at >= 0; at--) {
      const batch = this.outstanding[at];
      if (batch?.state === 'live' && batch.sequence <= bound) return batch.sequence;
    }
    return 0;
  }

  get lastSequence(): number {
    return this.#nextSequence - 1;
  }

  /**
   * The batches to send now, in order. Batches after the last live one are not needed. A dead batch
   * blocks those after it until it reaches the front and is skipped.
   */
  toSend(): NumberedBatch[] {
    const batches: NumberedBatch[] = [];
    const last = this.lastLiveSequence(this.lastSequence);
    for (const batch of this.outstanding) {
      if (batch.sequence > last || batch.state === 'dead') break;
      if (batch.needsSend && batch.state !== 'executed') batches.push(batch);
    }
    return batches;
  }

  /** True while a dead batch keeps later ones from being sent. */
  get isBlocked(): boolean {
    return this.outstanding.some(({ state }) => state === 'dead');
  }

  /** True if the session is evicted and no live batch can still get a response. */
  get isOver(): boolean {
    return (
      this.isEvicted &&
      this.outstanding.every(({ state, pending }) => state !== 'live' || pending === 0)
    );
  }
}
