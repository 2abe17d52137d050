/** Collects changes to single bytes of a string, and logs them as a few patches. */
import { type Bytes, binaryOf, type StringParts } from '@cashe/codec';
import type { Keyspace } from '../command.js';

/** Changes that are closer than this share a patch, which is cheaper than logging the key again. */
const GAP_BYTES_MAX = 32;

export class ByteEdits {
  readonly #value: StringParts;
  readonly #changed = new Map<number, number>();

  constructor(value: StringParts) {
    this.#value = value;
  }

  get hasChanged(): boolean {
    return this.#changed.size > 0;
  }

  /** The string counts as padded with zeros. */
  get(at: number): number {
    return this.#changed.get(at) ?? (at < this.#value.length ? this.#value.charCodeAt(at) : 0);
  }

  /** Setting a byte beyond the end extends the string, even if the byte is zero. */
  set(at: number, byte: number): void {
    if (at >= this.#value.length || byte !== this.get(at)) this.#changed.set(at, byte);
  }

  save(keyspace: Keyspace, key: Bytes): void {
    const spans: [start: number, end: number][] = [];
    for (const at of [...this.#changed.keys()].sort((a, b) => a - b)) {
      const last = spans.at(-1);
      if (last !== undefined && at - last[1] <= GAP_BYTES_MAX) last[1] = at + 1;
      else spans.push([at, at + 1]);
    }
    for (const [start, end] of spans) {
      const bytes = new Uint8Array(end - start);
      const kept = Math.min(end, this.#value.length);
      for (let at = start; at < kept; at++) bytes[at - start] = this.#value.charCodeAt(at);
      for (const [at, byte] of this.#changed) if (at >= start && at < end) bytes[at - start] = byte;
      keyspace.patch(key, start, binaryOf(bytes));
    }
  }
}
