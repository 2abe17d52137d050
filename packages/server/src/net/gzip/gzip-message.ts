/** One complete gzip message, which is inflated at once if it is small, and otherwise in pieces. */
import { createGunzip, type Gunzip, gunzipSync } from 'node:zlib';

/** The most input and output of one job on a thread, and the most output of `inflateWhole`. */
const PIECE_BYTES = 256 * 1024;
/** Some input is slow to inflate although it has no output. */
const SMALL_INPUT_BYTES_MAX = 64 * 1024;
/** zlib's window and tables, and the pieces of input and output that it may hold. */
export const INFLATING_BYTES: number = 64 * 1024 + 3 * PIECE_BYTES;
/** A gzip member has a header of at least 10 bytes, and a trailer of 8. */
const GZIP_BYTES_MIN = 18;
const GZIP_MAGIC = 0x1f8b;

export class GzipMessage {
  /** The inflated size according to the trailer. No more is inflated, whatever the data holds. */
  readonly size: number;
  readonly isSmall: boolean;
  /** True once `nextPiece` has returned the last piece. */
  isInflated = false;
  readonly #chunks: readonly Buffer[];
  #writtenChunks = 0;
  #inflatedBytes = 0;
  #gunzip: Gunzip | undefined;
  #lastPiece: Buffer = Buffer.alloc(0);
  #onProgress = (): void => undefined;

  /** The chunks are not empty, and have `bytes` in all. Throws unless they begin as gzip does. */
  constructor(chunks: readonly Buffer[], bytes: number) {
    if (
      bytes < GZIP_BYTES_MIN ||
      Buffer.concat(chunks.slice(0, 2), 2).readUInt16BE() !== GZIP_MAGIC
    ) {
      throw new Error('it is not gzip data');
    }
    const tail = Buffer.concat(chunks.slice(-4).map((chunk) => chunk.subarray(-4)));
    this.size = tail.readUInt32LE(tail.length - 4);
    this.isSmall = this.size <= PIECE_BYTES && bytes <= SMALL_INPUT_BYTES_MAX;
    this.#chunks = chunks;
  }

  inflateWhole(): Buffer {
    // One byte more shows zlib the end of the data, and 64 bytes are the least that it takes.
    const room = Math.max(64, this.size + 1);
    try {
      const message = gunzipSync(Buffer.concat(this.#chunks), {
        chunkSize: room,
        maxOutputLength: room,
      });
      if (message.length === this.size) return message;
    } catch (error) {
      if (Object(error).code !== 'ERR_BUFFER_TOO_LARGE') throw error;
    }
    throw wrongSize();
  }

  /**
   * Runs at most one job on a thread, and returns the next piece, which may be empty. The last one
   * comes only after the checksum has been verified, so a damaged message is never complete.
   */
  async nextPiece(): Promise<Buffer> {
    this.#gunzip ??= this.#open();
    const gunzip = this.#gunzip;
    if (gunzip.errored !== null) throw gunzip.errored;
    if (gunzip.readableEnded) {
      if (this.#inflatedBytes !== this.size) throw wrongSize();
      this.isInflated = true;
      return this.#lastPiece;
    }
    const progress = new Promise<void>((resolve) => {
      this.#onProgress = resolve;
    });
    const piece: Buffer | null = gunzip.read();
    if (piece === null && gunzip.writableLength === 0 && !gunzip.writableEnded) this.#feed(gunzip);
    this.#inflatedBytes += piece?.length ?? 0;
    if (this.#inflatedBytes > this.size) throw wrongSize();
    await progress;
    if (piece !== null && this.#inflatedBytes < this.size) return piece;
    if (piece !== null) this.#lastPiece = piece;
    return Buffer.alloc(0);
  }

  close(): void {
    this.#gunzip?.destroy();
  }

  #open(): Gunzip {
    // With this high-water mark, zlib stops after each piece until that has been read.
    const options = { chunkSize: PIECE_BYTES, readableHighWaterMark: 1 };
    const gunzip = createGunzip(options);
    for (const event of ['readable', 'end', 'error', 'close'])
      gunzip.on(event, () => this.#onProgress());
    return gunzip;
  }

  #feed(gunzip: Gunzip): void {
    const chunks = this.#chunks;
    const first = this.#writtenChunks;
    for (let bytes = 0; bytes < PIECE_BYTES && this.#writtenChunks < chunks.length; ) {
      bytes += chunks[this.#writtenChunks++]!.length;
    }
    if (first === chunks.length) gunzip.end();
    else
      gunzip.write(Buffer.concat(chunks.slice(first, this.#writtenChunks)), () =>
        this.#onProgress(),
      );
  }
}

function wrongSize(): Error {
  return new Error('its size differs from that in its gzip trailer, or it has several members');
}
