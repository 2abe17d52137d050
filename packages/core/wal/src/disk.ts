/**
 * The file system interface that the WAL uses. `node-disk.ts` is the production implementation. The
 * interface is small so that the simulator can replace it, crash at any write or sync, and tear
 * writes at 4 KiB pages.
 *
 * A write is durable only after a later `datasync`. Creating, renaming or deleting a file is
 * durable only after a later `sync` of its directory. Callbacks are never invoked synchronously.
 */
import type { StorageDone, WalError } from '@cashe/host';

export interface DiskFile {
  /** The full path, for error messages. */
  readonly path: string;
  /** Writes all of `data` at `offset`. `data` must not change before `done`. */
  write(data: Uint8Array, offset: number, done: StorageDone): void;
  /** Makes all earlier writes and the file size durable. */
  datasync(done: StorageDone): void;
  /**
   * `write` followed by `datasync`, in one call. Every acknowledged write goes through this method.
   * `data` must come from `Directory.allocate`. At most two calls may be in flight per directory
   * tree: one for a WAL block and one for zero-filling the next segment.
   */
  writeDurably(data: Uint8Array, offset: number, done: StorageDone): void;
  /** Fills `into` from `offset`. A short read happens only at the end of the file. */
  read(
    into: Uint8Array,
    offset: number,
    done: (error: WalError | undefined, bytesRead: number) => void,
  ): void;
  size(done: (error: WalError | undefined, bytes: number) => void): void;
  close(done: StorageDone): void;
}

export type FileDone = (error: WalError | undefined, file: DiskFile | undefined) => void;

/** The read-only methods of a directory. */
export interface ReadableDirectory {
  readonly path: string;
  /** Opens an existing file. Fails with an `io` error if it is missing. */
  open(name: string, done: FileDone): void;
  list(done: (error: WalError | undefined, names: readonly string[]) => void): void;
}

/** A writable directory. Here, `open` opens files for reading and writing. */
export interface Directory extends ReadableDirectory {
  /** Creates or truncates a file and opens it for reading and writing. */
  create(name: string, done: FileDone): void;
  rename(from: string, to: string, done: StorageDone): void;
  /** Succeeds if the file does not exist. */
  unlink(name: string, done: StorageDone): void;
  /** Makes earlier file creations, renames and deletions durable. */
  sync(done: StorageDone): void;
  /** Opens the subdirectory `name`, and creates it durably if it is missing. */
  directory(
    name: string,
    done: (error: WalError | undefined, directory: Directory | undefined) => void,
  ): void;
  /** Allocates a buffer that `writeDurably` can use without copying. */
  allocate(bytes: number): Uint8Array;
}

/** Promisifies a call that has no result. For startup and shutdown, not for the write path. */
export function completed(call: (done: StorageDone) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    call((error) => (error === undefined ? resolve() : reject(error)));
  });
}

/** Promisifies a call that has a result. For startup, not for the write path. */
export function result<T>(
  call: (done: (error: WalError | undefined, value: T | undefined) => void) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    call((error, value) => {
      if (error !== undefined || value === undefined) reject(error);
      else resolve(value);
    });
  });
}
