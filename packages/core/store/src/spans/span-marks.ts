/**
 * Remembers when a span last changed a key, so that a read of several shards can tell whether it
 * may have seen half of a transaction. This is not replicated state: a replica that knows less
 * reports a later revision, which only makes the reader try again.
 */
import { type Bytes, hashOfBinary, type ReadStamp } from '@cashe/codec';

const BUCKETS = 16_384;

export class SpanMarks {
  #revisions: Float64Array | undefined;
  #floor = 0;
  #span = '';

  /** The keys are without their database, as they are in `stampOf`. */
  changed(keys: readonly Bytes[], revision: number, span: string): void {
    this.#revisions ??= new Float64Array(BUCKETS);
    for (const key of keys) this.#revisions[bucketOf(key)] = revision;
    this.#span = span;
  }

  changedAll(revision: number): void {
    this.#floor = revision;
    this.#span = '';
  }

  stampOf(keys: readonly Bytes[], revision: number): ReadStamp {
    const revisions = this.#revisions;
    let changedAt = this.#floor;
    if (revisions !== undefined) {
      for (const key of keys) changedAt = Math.max(changedAt, revisions[bucketOf(key)]!);
    }
    return { revision, changedAt, span: this.#span };
  }
}

function bucketOf(key: Bytes): number {
  return hashOfBinary(key) & (BUCKETS - 1);
}
