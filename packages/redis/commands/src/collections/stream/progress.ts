/**
 * How far a consumer group has read, counted in entries that were ever added. The count is unknown
 * where XDEL may have left gaps. The rules are those of Redis 8, so `lag` has the same values.
 */
import type { GroupPosition } from './groups.js';
import { MIN_ID, type StreamId } from './ids.js';
import type { Metadata, Stream } from './stream.js';

export class Progress {
  readonly #metadata: Metadata;
  readonly #stream: Stream;
  #knownLength: bigint | undefined;
  #knownFirstId: StreamId | undefined;

  constructor(stream: Stream) {
    this.#metadata = stream.metadata();
    this.#stream = stream;
  }

  /** Read on demand, because an ordinary delivery does not need it. */
  get #length(): bigint {
    this.#knownLength ??= BigInt(this.#stream.length);
    return this.#knownLength;
  }

  get #firstId(): StreamId {
    this.#knownFirstId ??= this.#stream.firstId;
    return this.#knownFirstId;
  }

  /** Returns a group's position after it has delivered the entry `id`. */
  after({ entriesRead, lastId }: GroupPosition, id: StreamId): GroupPosition {
    // Before the first entry, the group may have missed entries that were trimmed.
    if (entriesRead !== undefined && lastId >= this.#firstId && !this.#hasGapFrom(lastId)) {
      return { lastId: id, entriesRead: BigInt.asIntN(64, entriesRead + 1n) };
    }
    const isCounted = this.#metadata.entriesAdded > 0n;
    return { lastId: id, entriesRead: isCounted ? this.#addedThrough(id) : entriesRead };
  }

  /** Returns the number of entries after the position, or undefined if it is unknown. */
  lag({ lastId, entriesRead }: GroupPosition): bigint | undefined {
    const { entriesAdded, maxDeletedId } = this.#metadata;
    if (entriesAdded === 0n || this.#length === 0n) return 0n;
    if (lastId < this.#firstId && maxDeletedId < this.#firstId) return this.#length;
    const isExact = entriesRead !== undefined && !this.#hasGapFrom(lastId);
    const read = isExact ? entriesRead : this.#addedThrough(lastId);
    return read === undefined ? undefined : entriesAdded - read;
  }

  #hasGapFrom(id: StreamId): boolean {
    const { maxDeletedId } = this.#metadata;
    return maxDeletedId !== MIN_ID && id <= maxDeletedId;
  }

  /** The count is known only at the two ends of the stream. */
  #addedThrough(id: StreamId): bigint | undefined {
    const { entriesAdded, lastId, maxDeletedId } = this.#metadata;
    if (id < maxDeletedId) return undefined;
    if (id === lastId) return entriesAdded;
    if (id > this.#firstId || maxDeletedId >= this.#firstId) return undefined;
    return entriesAdded - this.#length + (id === this.#firstId ? 1n : 0n);
  }
}
