/** gRPC message framing: a one-byte compression flag, a four-byte length, then the message. */
const prefixBytes = 5;

export function framed(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(prefixBytes + message.length);
  frame[0] = 0;
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, prefixBytes);
  return frame;
}

export class OversizedMessage extends Error {}

/** Reassembles messages from received chunks. A message within a single chunk is not copied. */
export class FrameReader {
  readonly #messageBytesMax: number;
  #chunks: Buffer[] = [];
  #length = 0;
  /** How many bytes must be buffered before parsing can continue. */
  #needed = prefixBytes;

  constructor(messageBytesMax: number) {
    this.#messageBytesMax = messageBytesMax;
  }

  /**
   * Returns the messages that this chunk completes. Throws for a compressed or oversized message.
   */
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
    if (bytes[start] !== 0) throw new Error('compressed messages are not supported');
    const length = bytes.readUInt32BE(start + 1);
    if (length <= this.#messageBytesMax) return length;
    throw new OversizedMessage(
      `a message of ${length} bytes exceeds the limit of ${this.#messageBytesMax}`,
    );
  }
}
