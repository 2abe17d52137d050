/** Messages on a gRPC stream: one byte for compression, four for the length, then the message. */
const prefixBytes = 5;

export function framed(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(prefixBytes + message.length);
  frame[0] = 0;
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, prefixBytes);
  return frame;
}

/** Puts messages together from what arrives; a message within one chunk is a view of it. */
export class FrameReader {
  readonly #messageBytesMax: number;
  #chunks: Buffer[] = [];
  #length = 0;
  /** With so many bytes there is something to read. */
  #needed = prefixBytes;

  constructor(messageBytesMax: number) {
    this.#messageBytesMax = messageBytesMax;
  }

  /** The messages that are complete now; throws for what no node sends. */
  read(chunk: Buffer): Uint8Array[] {
    this.#chunks.push(chunk);
    this.#length += chunk.length;
    if (this.#length < this.#needed) return [];
    const bytes = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks, this.#length);
    const messages: Uint8Array[] = [];
    let start = 0;
    this.#needed = prefixBytes;
    while (bytes.length - start >= prefixBytes) {
      const size = prefixBytes + this.#messageBytes(bytes, start);
      if (bytes.length - start < size) {
        this.#needed = size;
        break;
      }
      messages.push(bytes.subarray(start + prefixBytes, start + size));
      start += size;
    }
    this.#chunks = start === bytes.length ? [] : [bytes.subarray(start)];
    this.#length = bytes.length - start;
    return messages;
  }

  #messageBytes(bytes: Buffer, start: number): number {
    if (bytes[start] !== 0) throw new Error('a message is compressed, which was not asked for');
    const length = bytes.readUInt32BE(start + 1);
    if (length <= this.#messageBytesMax) return length;
    throw new Error(`a message of ${length} bytes is more than ${this.#messageBytesMax}`);
  }
}
