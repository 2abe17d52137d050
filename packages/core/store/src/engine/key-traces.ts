/**
 * By key hash, the last revisions of removals and of TTL changes, which leave no record to hold a
 * revision. This is not replicated state: a replica that knows less reports a later revision.
 */

const BUCKETS_MIN = 1_024;
const BUCKETS_MAX = 16_384;
/** A bucket takes 16 bytes, so a node's traces take at most 1/64 of its `cache.max_bytes`. */
const LIMIT_BYTES_PER_BUCKET = 1_024;

export class KeyTraces {
  /** Two revisions per bucket: that of a removal, and that of a TTL change. */
  #revisions = new Float64Array(0);
  #mask = -1;

  get bytes(): number {
    return this.#revisions.byteLength;
  }

  /** Starts tracing at `revision`, or adapts the table to the shard's memory limit. */
  fit(bytesMax: number, revision: number): void {
    const wanted = Math.max(BUCKETS_MIN, Math.min(BUCKETS_MAX, bytesMax / LIMIT_BYTES_PER_BUCKET));
    const length = 2 << (31 - Math.clz32(wanted));
    const before = this.#revisions;
    if (length === before.length) return;
    const after = new Float64Array(length);
    if (before.length === 0) after.fill(revision);
    else {
      for (let at = 0; at < Math.max(length, before.length); at++) {
        after[at % length] = Math.max(after[at % length]!, before[at % before.length]!);
      }
    }
    this.#revisions = after;
    this.#mask = length / 2 - 1;
  }

  get isStarted(): boolean {
    return this.#mask >= 0;
  }

  /** `exists` tells a TTL change from a removal. Requires `isStarted`, as does `revisionOf`. */
  add(hash: number, exists: boolean, revision: number): void {
    this.#revisions[2 * (hash & this.#mask) + Number(exists)] = revision;
  }

  revisionOf(hash: number, exists: boolean): number {
    return this.#revisions[2 * (hash & this.#mask) + Number(exists)]!;
  }
}
