/**
 * How far a consumer group has read, counted in entries that were ever added. The count is unknown
 * where XDEL may have left gaps. The rules are those of Redis 7.0, so `lag` has the same values.
 */
import type { GroupPosition } from './groups.js';
import { MIN_ID, type StreamId } from './ids.js';
import type { Metadata, Stream } from './stream.js';

export class Progress {
  readonly #metadata: Metadata;
  readonly #length: bigint;
  readonly #firstId: StreamId;

  constructor(stream: Stream) {
    this.#metadata = stream.metadata();
    this.#length = BigInt(stream.length);
    this.#firstId = stream.firstId;
  }

  /** Returns a group's position after it has delivered the entry `id`. */
  after({ entriesRead }: GroupPosition, id: StreamId): GroupPosition {
    if (entriesRead !== undefined && !this.#hasGapFrom(id)) {
      return { lastId: id, entriesRead: BigInt.asIntN(64, entriesRead + 1n) };
    }
    const isCounted = this.#metadata.entriesAdded > 0n;
    return { lastId: id, entriesRead: isCounted ? this.#addedThrough(id) : entriesRead };
  }

  /** Returns the number of entries after the position, or undefined if it is unknown. */
  lag({ lastId, entriesRead }: GroupPosition): bigint | undefined {
    const { entriesAdded } = this.#metadata;
    if (entriesAdded === 0n) return 0n;
    const isExact = entriesRead !== undefined && !this.#hasGapFrom(lastId);
    const read = isExact ? entriesRead : this.#addedThrough(lastId);
    return read === undefined ? undefined : entriesAdded - read;
  }

  #hasGapFrom(id: StreamId): boolean {
    const { maxDeletedId } = this.#metadata;
    if (this.#length === 0n || maxDeletedId === MIN_ID) return false;
    return this.#firstId <= maxDeletedId && id <= maxDeletedId;
  }

  /** The count is known only at the two ends of the stream. */
  #addedThrough(id: StreamId): bigint | undefined {
    const { entriesAdded, lastId } = this.#metadata;
    if (id > lastId) return undefined;
    if (id === lastId || this.#length === 0n) return entriesAdded;
    if (id > this.#firstId || this.#hasGapFrom(MIN_ID)) return undefined;
    return entriesAdded - this.#length + (id === this.#firstId ? 1n : 0n);
  }
}
