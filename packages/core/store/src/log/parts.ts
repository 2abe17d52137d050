/**
 * An entry that is too large for one log entry is cut into consecutive parts. Replicas stage the
 * parts, and apply the entry at the last one. See docs/internals/requests.md#large-payloads.
 */
import { allocate, type EntryPayload, MESSAGE_BYTES_LIMIT } from '@cashe/codec';
import { effectCountOf } from '../decoded-entry.js';
import type { DecodedEntry } from '../types.js';
import { encodeEntry, entryPieces } from './entry.js';

type PartPayload = Required<EntryPayload>;

/** Encodes an entry as parts of `partBytes`, without ever encoding it whole. */
export function partsOf(whole: DecodedEntry, partBytes: number): Uint8Array[] {
  const { clusterTimeMs, formatVersion, restartLeases } = whole.payload.header;
  const effectCount = effectCountOf(whole);
  const pieces = entryPieces(whole.payload);
  const totalBytes = pieces.reduce((sum, { length }) => sum + length, 0);
  const parts: Uint8Array[] = [];
  let offset = 0;
  for (const bytes of chunksOf(pieces, Math.min(partBytes, totalBytes))) {
    const header = {
      formatVersion,
      clusterTimeMs,
      restartLeases: restartLeases && offset + bytes.length === totalBytes,
      envelopes: [],
      recencyHints: [],
      digest: undefined,
      control: undefined,
    };
    const part = { offset, totalBytes, effectCount, bytes };
    parts.push(encodeEntry({ header, batches: [], part }));
    offset += bytes.length;
  }
  return parts;
}

/** Yields the concatenated pieces in chunks, each of which is valid only until the next. */
function* chunksOf(pieces: readonly Uint8Array[], chunkBytes: number): Generator<Uint8Array> {
  const chunk = allocate(chunkBytes);
  let used = 0;
  for (const piece of pieces) {
    for (let at = 0; at < piece.length; ) {
      const taken = piece.subarray(at, at + chunkBytes - used);
      at += taken.length;
      if (taken.length < chunkBytes) chunk.set(taken, used);
      used = (used + taken.length) % chunkBytes;
      if (used === 0) yield taken.length < chunkBytes ? chunk : taken;
    }
  }
  if (used > 0) yield chunk.subarray(0, used);
}

/** An entry that was reassembled from `partCount` parts. */
interface WholeEntry {
  readonly data: Uint8Array;
  readonly partCount: number;
}

const noBytes: Uint8Array = new Uint8Array(0);

/**
 * The parts that directly precede the next log entry. They have no effect on the state. Each is
 * copied to its place in the whole entry at once, so that the log can free it.
 */
export class StagedEntry {
  #parts: PartPayload[] = [];
  #whole: Uint8Array = noBytes;
  #bytes = 0;

  /** The staged parts, in order. A snapshot includes them, because the log before it is deleted. */
  get parts(): readonly EntryPayload[] {
    return this.#parts;
  }

  /**
   * Stages a part, and returns the entry that it completes. Anything but the next part discards
   * what was staged: the leader that wrote it lost its term before all the parts had committed.
   */
  add(payload: EntryPayload): WholeEntry | undefined {
    const { part } = payload;
    const isNext = part?.offset === this.#bytes;
    if (!isNext || part.totalBytes !== this.#parts[0]?.part.totalBytes) this.discard();
    if (part?.offset !== this.#bytes) return undefined;
    const { offset, totalBytes } = part;
    const end = offset + part.bytes.length;
    if (end > this.#whole.length) this.#grow(end, totalBytes);
    const data = this.#whole;
    data.set(part.bytes, offset);
    this.#parts.push({ ...payload, part: { ...part, bytes: data.subarray(offset, end) } });
    this.#bytes = end;
    if (end < totalBytes) return undefined;
    const partCount = this.#parts.length;
    this.discard();
    return { data, partCount };
  }

  discard(): void {
    if (this.#bytes === 0) return;
    this.#parts = [];
    this.#whole = noBytes;
    this.#bytes = 0;
  }

  /**
   * Memory that is not written yet costs nothing, so the first part allocates the whole entry. Only
   * a size that no request can have is not trusted.
   */
  #grow(neededBytes: number, totalBytes: number): void {
    const grown = allocate(
      totalBytes <= MESSAGE_BYTES_LIMIT ? totalBytes : Math.min(totalBytes, 2 * neededBytes),
    );
    grown.set(this.#whole.subarray(0, this.#bytes));
    this.#whole = grown;
  }
}
