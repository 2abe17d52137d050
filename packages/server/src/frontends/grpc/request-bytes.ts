const prefixBytes = 5;

/** Accumulates a gRPC request: a 1-byte compression flag, a 4-byte length, then the message. */
export class RequestBytes {
  readonly #messageBytesMax: number;
  readonly #chunks: Buffer[] = [];
  #bytes = 0;
  #isRejected = false;

  constructor(messageBytesMax: number) {
    this.#messageBytesMax = messageBytesMax;
  }

  /**
   * Buffers a chunk. Returns false for the first chunk at which the received or declared size
   * exceeds the limit. Later chunks are dropped and return true, so the caller fails only once.
   */
  take(chunk: Buffer): boolean {
    if (this.#isRejected) return true;
    const hadPrefix = this.#bytes >= prefixBytes;
    this.#bytes += chunk.length;
    this.#chunks.push(chunk);
    const isTooLong =
      !hadPrefix && this.#bytes >= prefixBytes && this.#announced() > this.#bytesMax;
    if (!isTooLong && this.#bytes <= this.#bytesMax) return true;
    this.reject();
    return false;
  }

  reject(): void {
    this.#isRejected = true;
    this.#chunks.length = 0;
  }

  get isCompressed(): boolean {
    return (this.#chunks.find(({ length }) => length > 0)?.[0] ?? 0) !== 0;
  }

  /** Returns undefined unless the request is exactly one uncompressed message. */
  message(): Buffer | undefined {
    if (this.#isRejected || this.#bytes < prefixBytes) return undefined;
    if (this.#announced() !== this.#bytes) return undefined;
    // Copy, because a view would keep the whole network packet alive.
    const bytes = Buffer.concat(this.#chunks, this.#bytes);
    this.#chunks.length = 0;
    return bytes.readUInt8(0) === 0 ? bytes.subarray(prefixBytes) : undefined;
  }

  get #bytesMax(): number {
    return prefixBytes + this.#messageBytesMax;
  }

  /** The request's total length according to its length prefix, including the prefix itself. */
  #announced(): number {
    const [first] = this.#chunks;
    const isInFirst = first !== undefined && first.length >= prefixBytes;
    const start = isInFirst ? first : Buffer.concat(this.#chunks, prefixBytes);
    return prefixBytes + start.readUInt32BE(1);
  }
}
