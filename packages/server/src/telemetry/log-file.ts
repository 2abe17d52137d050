/**
 * A rotating log file. Lines are appended in order in the background, and a full file is renamed to
 * NAME.1, NAME.2 and so on. Winston's file transport is not used because it loses lines that arrive
 * during rotation (a fifth of a burst of 2,500).
 */
import { appendFileSync, closeSync, constants, openSync } from 'node:fs';
import { type FileHandle, open, rename, rm } from 'node:fs/promises';
import { Writable } from 'node:stream';

interface LogFileOptions {
  readonly path: string;
  /**
   * Rotate before a line would take the file over this size. A longer line gets a file of its own.
   */
  readonly bytesMax: number;
  /** Number of files kept, including the current one. */
  readonly filesMax: number;
  /** Reports lines dropped because the queue was full; called after the next successful write. */
  onDropped(count: number): void;
}

/** Owner-only, because log lines contain keys, principals and addresses. */
export const LOG_FILE_MODE = 0o600;
const modeOfOthers = 0o007;

/** The most that a log queues for a slow disk or reader. Beyond it, lines are dropped. */
export const QUEUE_BYTES_MAX: number = 4 * 1024 * 1024;
/** How long an exit waits for a slow disk or reader. */
export const FLUSH_MS_MAX = 1_000;

export class LogFile extends Writable {
  readonly #options: LogFileOptions;
  readonly #queue: Uint8Array[] = [];
  #queueBytes = 0;
  #dropped = 0;
  #handle: FileHandle | undefined;
  #fileBytes = 0;
  /** A new file inherits the previous file's mode, in case an operator granted group access. */
  #mode = LOG_FILE_MODE;
  #draining: Promise<void> | undefined;
  /** When the pending disk operation began. */
  #busySinceMs = Number.POSITIVE_INFINITY;

  constructor(options: LogFileOptions) {
    super({ decodeStrings: true });
    this.#options = options;
  }

  /** Queues the line and completes immediately, so that logging never waits for the disk. */
  override _write(line: Uint8Array, _encoding: string, done: (error?: Error) => void): void {
    if (this.#queueBytes + line.length > QUEUE_BYTES_MAX) this.#dropped += 1;
    else {
      this.#queue.push(line);
      this.#queueBytes += line.length;
      this.#startDraining();
    }
    done();
  }

  override _final(done: (error?: Error | null) => void): void {
    const close = async (): Promise<void> => {
      while (this.#draining !== undefined) await this.#draining;
      await this.#handle?.close();
    };
    close().then(() => done(), done);
  }

  /** Appends the queued lines before it returns, without rotating. It skips a disk that hangs. */
  flushSync(): void {
    if (this.#queue.length === 0 || performance.now() - this.#busySinceMs > FLUSH_MS_MAX) return;
    const { O_APPEND, O_CREAT, O_NONBLOCK, O_WRONLY } = constants;
    this.#queueBytes = 0;
    try {
      // Without O_NONBLOCK, a named pipe would wait for its reader.
      const fd = openSync(
        this.#options.path,
        O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK,
        this.#mode,
      );
      appendFileSync(fd, Buffer.concat(this.#queue.splice(0)));
      closeSync(fd);
    } catch {
      // Standard error has the errors too.
    }
  }

  #startDraining(): void {
    if (this.#draining !== undefined) return;
    this.#draining = this.#drain()
      .catch((error: Error) => {
        this.destroy(error);
      })
      .finally(() => {
        this.#draining = undefined;
        this.#busySinceMs = Number.POSITIVE_INFINITY;
        // A line may have been queued after #drain last checked.
        if (this.#queue.length > 0 && !this.destroyed) this.#startDraining();
      });
  }

  async #drain(): Promise<void> {
    // A line stays queued while its caller runs, so that `flushSync` has it if the caller exits.
    await Promise.resolve();
    while (this.#queue.length > 0 && !this.destroyed) {
      this.#busySinceMs = performance.now();
      const handle = this.#handle ?? (await this.#open());
      if (this.#queue.length === 0) return;
      const batch = this.#nextBatch();
      if (batch.length === 0) {
        await this.#rotate(handle);
        continue;
      }
      await handle.appendFile(batch);
      this.#fileBytes += batch.length;
      this.#reportDropped();
    }
  }

  /** Dequeues the lines that fit into the current file; at least one if the file is empty. */
  #nextBatch(): Uint8Array {
    const { bytesMax } = this.#options;
    let bytes = 0;
    let count = 0;
    for (const line of this.#queue) {
      if (this.#fileBytes + bytes + line.length > bytesMax && this.#fileBytes + bytes > 0) break;
      bytes += line.length;
      count += 1;
    }
    this.#queueBytes -= bytes;
    return Buffer.concat(this.#queue.splice(0, count));
  }

  async #open(): Promise<FileHandle> {
    const handle = await open(this.#options.path, 'a', this.#mode);
    this.#handle = handle;
    const stats = await handle.stat();
    this.#fileBytes = stats.size;
    // Leave the mode of a terminal, a pipe or another user's file alone.
    const isOurs = stats.isFile() && stats.uid === process.getuid?.();
    if (isOurs) {
      this.#mode = stats.mode & 0o777 & ~modeOfOthers;
      if ((stats.mode & modeOfOthers) !== 0) await handle.chmod(this.#mode);
    }
    return handle;
  }

  async #rotate(handle: FileHandle): Promise<void> {
    const { path, filesMax } = this.#options;
    this.#handle = undefined;
    await handle.close();
    const name = (age: number): string => (age === 0 ? path : `${path}.${age}`);
    await rm(name(filesMax - 1), { force: true });
    for (let age = filesMax - 2; age >= 0; age -= 1) {
      await rename(name(age), name(age + 1)).catch((error: NodeJS.ErrnoException) => {
        // The older files may not exist yet.
        if (error.code !== 'ENOENT') throw error;
      });
    }
    await this.#open();
  }

  #reportDropped(): void {
    if (this.#dropped === 0) return;
    const count = this.#dropped;
    this.#dropped = 0;
    this.#options.onDropped(count);
  }
}
