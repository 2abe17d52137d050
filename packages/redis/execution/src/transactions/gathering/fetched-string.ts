/**
 * A long string in another shard, fetched in blocks. A block that has not arrived reads as zeros.
 */
import type { Bytes, StringParts } from '@cashe/codec';
import { bytesOf } from '../message-fields.js';
import type { ElementSource } from './fetched-elements.js';

const BLOCK_BYTES: number = 64 * 1024;

export class FetchedString implements StringParts {
  readonly length: number;
  readonly #source: ElementSource;
  readonly #blocks = new Map<number, Bytes>();

  constructor(length: number, source: ElementSource) {
    this.length = length;
    this.#source = source;
  }

  charCodeAt(at: number): number {
    return this.#block(at - (at % BLOCK_BYTES))?.charCodeAt(at % BLOCK_BYTES) ?? 0;
  }

  slice(start: number, end: number): Bytes {
    const last = Math.min(end, this.length);
    let text = '';
    for (let at = start - (start % BLOCK_BYTES); at < last && start < last; at += BLOCK_BYTES) {
      const [from, to] = [Math.max(0, start - at), Math.min(BLOCK_BYTES, last - at)];
      text += this.#block(at)?.slice(from, to) ?? '\0'.repeat(to - from);
    }
    return text;
  }

  #block(start: number): Bytes | undefined {
    const block = this.#blocks.get(start);
    if (block !== undefined) return block;
    const source = this.#source;
    source.want(['bytes', source.key, start, start + BLOCK_BYTES], BLOCK_BYTES, (result) => {
      this.#blocks.set(start, bytesOf(result));
    });
    return undefined;
  }
}
