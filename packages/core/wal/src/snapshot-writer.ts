import {
  CHUNKS_PER_WRITE_MAX,
  type SnapshotWriter,
  type StorageDone,
  type WalError,
} from '@cashe/host';
import type { Directory, DiskFile } from './disk.js';
import { assert } from './errors.js';
import { TEMPORARY_SUFFIX } from './segment.js';
import {
  encodeFrame,
  encodeTrailer,
  FRAME_HEAD_BYTES,
  SNAPSHOT_CHUNK_BYTES_MAX,
} from './snapshot-format.js';

/**
 * A sync starts after this many bytes, so that one large flush at the end does not delay WAL syncs.
 * Writes continue meanwhile, until the next one is due.
 */
const UNSYNCED_BYTES_MAX = 8 * 1024 * 1024;

interface NewSnapshotFile {
  readonly directory: Directory;
  /** The file, open under its temporary name, with the header already written. */
  readonly file: DiskFile;
  readonly name: string;
  readonly headBytes: number;
}

/** Writes one snapshot file. Only one call may be in flight at a time. */
export class FileSnapshotWriter implements SnapshotWriter {
  readonly #target: NewSnapshotFile;
  #frames = new Uint8Array(0);
  #offset: number;
  #unsyncedBytes: number;
  #bytes = 0;
  #frameCount = 0;
  #busy = false;
  #ended = false;
  #isSyncing = false;
  /** A later sync would not report this error again. */
  #syncError: WalError | undefined;
  #onSynced: (() => void) | undefined;

  constructor(target: NewSnapshotFile) {
    this.#target = target;
    this.#offset = target.headBytes;
    this.#unsyncedBytes = target.headBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  write(bytes: Uint8Array, done: StorageDone): void {
    const count = Math.ceil(bytes.length / SNAPSHOT_CHUNK_BYTES_MAX);
    assert(count > 0, 'a snapshot chunk is not empty');
    assert(count <= CHUNKS_PER_WRITE_MAX, 'a snapshot write is within its size limit');
    this.#begin();
    const capacity = count * (FRAME_HEAD_BYTES + SNAPSHOT_CHUNK_BYTES_MAX);
    if (this.#frames.length < capacity) this.#frames = new Uint8Array(capacity);
    let length = 0;
    for (let at = 0; at < bytes.length; at += SNAPSHOT_CHUNK_BYTES_MAX) {
      const chunk = bytes.subarray(at, at + SNAPSHOT_CHUNK_BYTES_MAX);
      length += encodeFrame(this.#frames.subarray(length), chunk, this.#frameCount++).length;
    }
    this.#put(this.#frames.subarray(0, length), (error) => {
      this.#bytes += bytes.length;
      this.#busy = false;
      done(error);
    });
  }

  commit(done: (error: WalError | undefined, file: string) => void): void {
    this.#begin();
    this.#ended = true;
    this.#afterSync((error) =>
      error === undefined ? this.#commit(done) : this.#discard(error, done),
    );
  }

  #commit(done: (error: WalError | undefined, file: string) => void): void {
    const { directory, file, name } = this.#target;
    const trailer = encodeTrailer({ streamBytes: this.#bytes, frameCount: this.#frameCount });
    file.write(trailer, this.#offset, (writeError) => {
      if (writeError !== undefined) return this.#discard(writeError, done);
      file.datasync((syncError) => {
        if (syncError !== undefined) return this.#discard(syncError, done);
        file.close((closeError) => {
          if (closeError !== undefined) return this.#unlink(closeError, done);
          directory.rename(name + TEMPORARY_SUFFIX, name, (renameError) => {
            if (renameError !== undefined) return this.#unlink(renameError, done);
            directory.sync((error) => done(error, error === undefined ? name : ''));
          });
        });
      });
    });
  }

  abort(done: StorageDone): void {
    this.#begin();
    this.#ended = true;
    const { directory, file, name } = this.#target;
    this.#afterSync(() =>
      file.close((closeError) => {
        directory.unlink(name + TEMPORARY_SUFFIX, (unlinkError) => done(closeError ?? unlinkError));
      }),
    );
  }

  /** Closes and deletes a failed snapshot, so that it holds no disk space until the retry. */
  #discard(error: WalError, done: (error: WalError | undefined, file: string) => void): void {
    this.#target.file.close(() => this.#unlink(error, done));
  }

  /** Reports `error` even if the unlink fails. The next startup deletes any leftover file. */
  #unlink(error: WalError, done: (error: WalError | undefined, file: string) => void): void {
    const { directory, name } = this.#target;
    directory.unlink(name + TEMPORARY_SUFFIX, () => done(error, ''));
  }

  #begin(): void {
    assert(!this.#busy && !this.#ended, 'snapshot writes do not overlap or follow the end');
    this.#busy = true;
  }

  #put(frame: Uint8Array, done: StorageDone): void {
    const { file } = this.#target;
    file.write(frame, this.#offset, (writeError) => {
      if (writeError !== undefined) return done(writeError);
      this.#offset += frame.length;
      this.#unsyncedBytes += frame.length;
      if (this.#unsyncedBytes < UNSYNCED_BYTES_MAX) return done(undefined);
      this.#unsyncedBytes = 0;
      this.#afterSync((error) => {
        if (error === undefined) this.#startSync();
        done(error);
      });
    });
  }

  #startSync(): void {
    this.#isSyncing = true;
    this.#target.file.datasync((error) => {
      const waiting = this.#onSynced;
      this.#isSyncing = false;
      this.#syncError = error;
      this.#onSynced = undefined;
      waiting?.();
    });
  }

  #afterSync(next: StorageDone): void {
    if (this.#isSyncing) this.#onSynced = () => next(this.#syncError);
    else next(this.#syncError);
  }
}
