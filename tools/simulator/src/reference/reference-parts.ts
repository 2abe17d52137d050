/** A simple, independent model of how the parts of a large entry are staged. */
import type { EntryPayload } from '@cashe/codec';

export class ReferenceParts {
  /** How many entries were completed, and how many were abandoned after some of their parts. */
  readonly counts = { completed: 0, abandoned: 0 };
  #parts: Uint8Array[] = [];
  /** The log index of the first staged part. */
  #firstIndex = 0;

  /** Returns the whole entry if this is its last part. Only consecutive log entries form one. */
  add(
    index: number,
    { bytes, offset, totalBytes }: NonNullable<EntryPayload['part']>,
  ): { readonly data: Uint8Array; readonly firstIndex: number } | undefined {
    if (offset === 0) {
      if (this.#parts.length > 0) this.counts.abandoned += 1;
      this.#parts = [];
      this.#firstIndex = index;
    }
    if (index !== this.#firstIndex + this.#parts.length) return undefined;
    this.#parts.push(bytes);
    if (offset + bytes.length < totalBytes) return undefined;
    const data = new Uint8Array(Buffer.concat(this.#parts));
    this.#parts = [];
    this.counts.completed += 1;
    return { data, firstIndex: this.#firstIndex };
  }
}
