/**
 * An entry that is too large for one log entry is cut into consecutive parts. Replicas stage the
 * parts, and apply the entry at the last one. See docs/internals.md#large-payloads.
 */
import { allocate, type EntryPayload, LARGE_FORMAT } from '@cashe/codec';
import { effectCountOf } from '../decoded-entry.js';
import type { DecodedEntry } from '../types.js';

type PartPayload = Required<EntryPayload>;

/** Cuts the encoded entry `data`, whose decoded form is `whole`, into parts of `partBytes`. */
export function partsOf(whole: DecodedEntry, data: Uint8Array, partBytes: number): PartPayload[] {
  const { clusterTimeMs, formatVersion, restartLeases } = whole.payload.header;
  const effectCount = effectCountOf(whole);
  const parts: PartPayload[] = [];
  for (let offset = 0; offset < data.length; offset += partBytes) {
    const bytes = data.subarray(offset, offset + partBytes);
    parts.push({
      header: {
        formatVersion: Math.max(formatVersion, LARGE_FORMAT),
        clusterTimeMs,
        restartLeases: restartLeases && offset + bytes.length === data.length,
        envelopes: [],
        recencyHints: [],
        digest: undefined,
        control: undefined,
      },
      batches: [],
      part: { offset, totalBytes: data.length, effectCount, bytes },
    });
  }
  return parts;
}

/** An entry that was reassembled from `partCount` parts. */
interface WholeEntry {
  readonly data: Uint8Array;
  readonly partCount: number;
}

/** The parts that directly precede the next log entry. They have no effect on the state. */
export class StagedEntry {
  #parts: PartPayload[] = [];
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
    this.#parts.push({ ...payload, part });
    this.#bytes += part.bytes.length;
    if (this.#bytes < part.totalBytes) return undefined;
    const data = allocate(this.#bytes);
    for (const staged of this.#parts) data.set(staged.part.bytes, staged.part.offset);
    const partCount = this.#parts.length;
    this.discard();
    return { data, partCount };
  }

  discard(): void {
    if (this.#bytes === 0) return;
    this.#parts = [];
    this.#bytes = 0;
  }
}
