/** The encoded effects of an overlay, addressed by their offset in bytes. */
import type { Bytes } from '@cashe/codec';

/**
 * An encoded effect is a tree of concatenated strings. Joining this many into one flat string lets
 * those trees die young, which saves a long command a fifth of its time.
 */
const JOINED_COUNT = 256;

export class EffectList {
  /** In bytes. */
  length = 0;
  readonly #parts: Bytes[] = [];
  /** The number of leading parts that are joined already. */
  #joined = 0;

  push(effect: Bytes): void {
    const parts = this.#parts;
    this.length += effect.length;
    if (parts.push(effect) - this.#joined < JOINED_COUNT) return;
    parts.push(parts.splice(this.#joined).join(''));
    this.#joined = parts.length;
  }

  since(offset: number): Bytes {
    const parts = this.#parts;
    let first = parts.length;
    let start = this.length;
    while (start > offset) start -= parts[--first]!.length;
    const text = first === parts.length - 1 ? parts[first]! : parts.slice(first).join('');
    return start === offset ? text : text.slice(offset - start);
  }

  truncate(length: number): void {
    const parts = this.#parts;
    while (this.length > length) {
      const last = parts.pop()!;
      this.length -= last.length;
      if (this.length >= length) continue;
      parts.push(last.slice(0, length - this.length));
      this.length = length;
    }
    this.#joined = Math.min(this.#joined, parts.length);
  }
}
