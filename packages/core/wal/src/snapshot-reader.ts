import type { SnapshotReader, StorageDone, WalError } from '@cashe/host';
import type { SnapshotMeta } from '@cashe/raft';
import { ByteReader, MalformedBytes } from './bytes.js';
import type { DiskFile } from './disk.js';
import { assert, corrupt } from './errors.js';
import {
  decodeFrame,
  decodeHead,
  decodeTrailer,
  FRAME_HEAD_BYTES,
  HEAD_PREFIX_BYTES,
  headBytes,
  SNAPSHOT_CHUNK_BYTES_MAX,
  type SnapshotHead,
  type SnapshotTrailer,
  TRAILER_BYTES,
} from './snapshot-format.js';

type Done<T> = (error: WalError | undefined, value: T | undefined) => void;

const FRAME_BYTES_MAX: number = FRAME_HEAD_BYTES + SNAPSHOT_CHUNK_BYTES_MAX;

interface Extent {
  readonly headBytes: number;
  readonly fileBytes: number;
}

/** Verifies the snapshot's header and trailer. Frames are verified later, as they are read. */
export function openSnapshot(file: DiskFile, done: Done<FileSnapshotReader>): void {
  file.size((sizeError, fileBytes) => {
    if (sizeError !== undefined) return done(sizeError, undefined);
    readHead(file, (headError, found) => {
      if (found === undefined) return done(headError, undefined);
      const at = Math.max(fileBytes - TRAILER_BYTES, found.bytes);
      readPart(file, at, TRAILER_BYTES, decodeTrailer, (trailerError, trailer) => {
        if (trailer === undefined) return done(trailerError, undefined);
        const extent = { headBytes: found.bytes, fileBytes };
        done(undefined, new FileSnapshotReader(file, found.head, trailer, extent));
      });
    });
  });
}

class FileSnapshotReader implements SnapshotReader {
  readonly meta: SnapshotMeta;
  readonly group: number;
  readonly bytes: number;
  readonly #file: DiskFile;
  readonly #trailer: SnapshotTrailer;
  readonly #framesEnd: number;
  #offset: number;
  #frame = 0;
  #bytesRead = 0;
  #busy = false;

  /** Do not call this directly. Use `openSnapshot`. */
  constructor(file: DiskFile, head: SnapshotHead, trailer: SnapshotTrailer, extent: Extent) {
    this.meta = head.meta;
    this.group = head.group;
    this.bytes = trailer.streamBytes;
    this.#file = file;
    this.#trailer = trailer;
    this.#offset = extent.headBytes;
    this.#framesEnd = extent.fileBytes - TRAILER_BYTES;
  }

  read(done: Done<Uint8Array>, chunksMax = 1): void {
    assert(!this.#busy, 'one read at a time');
    this.#busy = true;
    const left = this.#framesEnd - this.#offset;
    const into = new Uint8Array(Math.min(left, chunksMax * FRAME_BYTES_MAX));
    // At the end of the file, still read zero bytes, so that `done` is never called synchronously.
    this.#file.read(into, this.#offset, (error, read) => {
      this.#busy = false;
      if (error !== undefined) return done(error, undefined);
      if (left === 0) return done(this.#endError(), undefined);
      const chunks = this.#decode(into.subarray(0, read), chunksMax);
      if (chunks instanceof Uint8Array) done(undefined, chunks);
      else done(chunks, undefined);
    });
  }

  close(done: StorageDone): void {
    this.#file.close(done);
  }

  /** Checks the frames at the start of `bytes`, and joins their chunks in place. */
  #decode(bytes: Uint8Array, chunksMax: number): Uint8Array | WalError {
    let rest = bytes;
    let end = FRAME_HEAD_BYTES;
    try {
      do {
        const chunk = decodeFrame(rest, this.#frame);
        if (rest !== bytes) bytes.set(chunk, end);
        rest = rest.subarray(FRAME_HEAD_BYTES + chunk.length);
        end += chunk.length;
        this.#offset += FRAME_HEAD_BYTES + chunk.length;
        this.#frame += 1;
        this.#bytesRead += chunk.length;
      } while (chunksMax > 1 && startsWithFrame(rest));
    } catch (error) {
      return asCorrupt(error, this.#file, this.#offset);
    }
    return bytes.subarray(FRAME_HEAD_BYTES, end);
  }

  #endError(): WalError | undefined {
    const { streamBytes, frameCount } = this.#trailer;
    if (this.#bytesRead === streamBytes && this.#frame === frameCount) return undefined;
    return corrupt(this.#file.path, this.#offset, 'the snapshot is shorter than its trailer says');
  }
}

function startsWithFrame(bytes: Uint8Array): boolean {
  const chunkBytesMax = bytes.length - FRAME_HEAD_BYTES;
  return chunkBytesMax > 0 && new ByteReader(bytes).u32() <= chunkBytesMax;
}

function readHead(
  file: DiskFile,
  done: Done<{ readonly head: SnapshotHead; readonly bytes: number }>,
): void {
  readPart(file, 0, HEAD_PREFIX_BYTES, headBytes, (prefixError, bytes) => {
    if (bytes === undefined) return done(prefixError, undefined);
    readPart(file, 0, bytes, decodeHead, (error, head) => {
      done(error, head === undefined ? undefined : { head, bytes });
    });
  });
}

function readPart<T>(
  file: DiskFile,
  offset: number,
  bytes: number,
  decode: (bytes: Uint8Array) => T,
  done: Done<T>,
): void {
  const into = new Uint8Array(bytes);
  file.read(into, offset, (error, read) => {
    if (error !== undefined) return done(error, undefined);
    let value: T;
    try {
      value = decode(into.subarray(0, read));
    } catch (failure) {
      return done(asCorrupt(failure, file, offset), undefined);
    }
    done(undefined, value);
  });
}

function asCorrupt(error: unknown, file: DiskFile, offset: number): WalError {
  if (!(error instanceof MalformedBytes)) throw error;
  return corrupt(file.path, offset, error.message);
}
