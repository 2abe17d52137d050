/**
 * A string that consecutive commands patch, for the same reason as a `Draft`. Only the blocks that
 * they change are copied, so that one bit of a large bitmap costs as much as one of a small bitmap.
 */
import type { Bytes, StringParts } from '@cashe/codec';

const BLOCK_BITS = 10;
const BLOCK_BYTES: number = 1 << BLOCK_BITS;

export class StringDraft implements StringParts {
  length: number;
  /** The greatest length so far. */
  lengthMax: number;
  /** The overlay's number for the change that patched the string last. */
  change = -1;
  readonly #base: StringParts;
  /** The changed blocks. Whatever a block or the base lacks at its end is zero. */
  readonly #blocks: Map<number, Bytes> = new Map();
  /** For each patch, the length before it and the bytes that it overwrote. */
  readonly #undo: { readonly length: number; readonly offset: number; readonly old: Bytes }[] = [];

  constructor(base: StringParts) {
    this.#base = base;
    this.length = base.length;
    this.lengthMax = base.length;
  }

  get position(): number {
    return this.#undo.length;
  }

  charCodeAt(at: number): number {
    const block = this.#blocks.get(at >>> BLOCK_BITS);
    if (block === undefined) return at < this.#base.length ? this.#base.charCodeAt(at) : 0;
    return at % BLOCK_BYTES < block.length ? block.charCodeAt(at % BLOCK_BYTES) : 0;
  }

  slice(start: number, end: number): Bytes {
    const last = Math.min(end, this.length);
    let text = '';
    // The unchanged bytes from `unread` on are read from the base in one piece.
    let unread = start;
    for (let at = start; at < last; at = nextBlock(at)) {
      const block = this.#blocks.get(at >>> BLOCK_BITS);
      if (block === undefined) continue;
      const stop = Math.min(last, nextBlock(at));
      const offset = at % BLOCK_BYTES;
      text += padded(this.#base, unread, at) + padded(block, offset, offset + stop - at);
      unread = stop;
    }
    return text + padded(this.#base, unread, last);
  }

  patch(offset: number, text: Bytes): void {
    const { length } = this;
    this.#undo.push({ length, offset, old: this.slice(offset, offset + text.length) });
    this.#write(offset, text);
    this.length = Math.max(length, offset + text.length);
    this.lengthMax = Math.max(this.lengthMax, this.length);
  }

  rewind(position: number): void {
    while (this.#undo.length > position) {
      const { length, offset, old } = this.#undo.pop()!;
      this.#write(offset, length < this.length ? old.padEnd(this.length - offset, '\0') : old);
      this.length = length;
    }
  }

  #write(offset: number, text: Bytes): void {
    for (let at = offset; at < offset + text.length; at = nextBlock(at)) {
      const number = at >>> BLOCK_BITS;
      const first = number * BLOCK_BYTES;
      const block = this.#blocks.get(number) ?? this.#base.slice(first, first + BLOCK_BYTES);
      const part = text.slice(at - offset, nextBlock(at) - offset);
      const after = block.slice(at - first + part.length);
      this.#blocks.set(number, padded(block, 0, at - first) + part + after);
    }
  }
}

function nextBlock(at: number): number {
  return (at | (BLOCK_BYTES - 1)) + 1;
}

function padded(source: StringParts, start: number, end: number): Bytes {
  return start < end ? source.slice(start, end).padEnd(end - start, '\0') : '';
}
