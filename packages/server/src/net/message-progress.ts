/** Tracks how much of the current gRPC message a stream has received, using the length prefixes. */
import type { Buffer } from 'node:buffer';

/** Measured memory overhead of each buffered chunk of an incomplete message. */
export const CHUNK_OVERHEAD_BYTES = 128;

const prefixBytes = 5;

export class MessageProgress {
  /** Bytes received of the current incomplete message; 0 between messages. */
  bytes = 0;
  /** Number of chunks in which those bytes arrived. */
  chunks = 0;
  #prefixSeen = 0;
  #length = 0;
  #missing = 0;

  take(chunk: Buffer): void {
    let at = 0;
    this.chunks += 1;
    while (at < chunk.length) {
      if (this.#missing > 0) {
        const taken = Math.min(this.#missing, chunk.length - at);
        this.#missing -= taken;
        this.bytes += taken;
        at += taken;
        if (this.#missing === 0) this.#complete();
      } else {
        this.#takePrefix(chunk.readUInt8(at));
        at += 1;
      }
    }
    if (this.bytes === 0) this.chunks = 0;
  }

  /** The rest of the current chunk counts as the first chunk of the next message. */
  #complete(): void {
    this.bytes = 0;
    this.chunks = 1;
  }

  /** The prefix is a 1-byte compression flag followed by a 4-byte length. */
  #takePrefix(byte: number): void {
    this.#length = this.#prefixSeen === 0 ? 0 : this.#length * 256 + byte;
    this.#prefixSeen += 1;
    this.bytes += 1;
    if (this.#prefixSeen < prefixBytes) return;
    this.#prefixSeen = 0;
    this.#missing = this.#length;
    if (this.#missing === 0) this.#complete();
  }
}
