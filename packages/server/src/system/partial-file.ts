/**
 * A file that is written under a temporary name, and renamed after fsync. A later writer of the
 * file takes that name over, so a killed writer's data is freed, and a running one cannot commit.
 */
import { renameSync, rmSync, type Stats, statSync } from 'node:fs';
import { type FileHandle, open, readlink, realpath, rm, stat } from 'node:fs/promises';
import { dirname, isAbsolute } from 'node:path';
import { syncName } from '@cashe/wal/files';

const DESCRIPTORS = /^(\/dev\/|\/proc\/.+\/)?fd$/;
/** The same limit as in Linux. */
const LINKS_MAX = 40;

export class PartialFile {
  readonly #file: string;
  readonly #handle: FileHandle;
  readonly #inode: bigint;
  #bytes = 0;

  private constructor(file: string, handle: FileHandle, inode: bigint) {
    this.#file = file;
    this.#handle = handle;
    this.#inode = inode;
  }

  /** If `path` is a symbolic link, it stays, and its target is written. */
  static async create(path: string): Promise<PartialFile> {
    // This also fails if the kernel forbids following a link, such as another user's in /tmp.
    const existing = await stat(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error;
      return undefined;
    });
    // Renaming would fail on a directory, and would replace a device or a pipe.
    if (existing?.isFile() === false) throw new Error(`${path} is ${kindOf(existing)}`);
    const file = await targetOf(path);
    await rm(`${file}.partial`, { force: true });
    const handle = await open(`${file}.partial`, 'wx+', 0o600);
    return new PartialFile(file, handle, (await handle.stat({ bigint: true })).ino);
  }

  /** Creates a file that has no name, so that nothing is left behind. It cannot be committed. */
  static async unnamed(file: string): Promise<PartialFile> {
    const created = await PartialFile.create(file);
    await rm(`${created.#file}.partial`);
    return created;
  }

  get bytes(): number {
    return this.#bytes;
  }

  async append(bytes: Uint8Array): Promise<void> {
    await this.overwrite(bytes, this.#bytes);
    this.#bytes += bytes.length;
  }

  async overwrite(bytes: Uint8Array, position: number): Promise<void> {
    // A write can be partial when the disk fills up.
    for (let at = 0; at < bytes.length; ) {
      at += (await this.#handle.write(bytes, at, bytes.length - at, position + at)).bytesWritten;
    }
  }

  /** Resolves to the number of bytes read. */
  async read(buffer: Uint8Array, position: number): Promise<number> {
    return (await this.#handle.read(buffer, 0, buffer.length, position)).bytesRead;
  }

  async truncate(bytes: number): Promise<void> {
    await this.#handle.truncate(bytes);
    this.#bytes = bytes;
  }

  /** Resolves once the file and its name are durable. */
  async commit(): Promise<void> {
    await this.#handle.sync();
    if (!this.#hasName()) {
      throw new Error(`another process has replaced or deleted ${this.#file}.partial`);
    }
    // Waiting for anything here would give another writer time to take the name.
    renameSync(`${this.#file}.partial`, this.#file);
    await this.#handle.close();
    await syncName(this.#file);
  }

  async abandon(): Promise<void> {
    try {
      this.unlink();
    } finally {
      await this.#handle.close();
    }
  }

  /** Synchronous, so that a process can call it just before it ends. */
  unlink(): void {
    if (this.#hasName()) rmSync(`${this.#file}.partial`, { force: true });
  }

  #hasName(): boolean {
    const named = statSync(`${this.#file}.partial`, { bigint: true, throwIfNoEntry: false });
    return named?.ino === this.#inode;
  }
}

/** Unlike `realpath`, this also follows a link to a file that does not exist yet. */
async function targetOf(path: string): Promise<string> {
  let file = path;
  for (let count = 0; count <= LINKS_MAX; count++) {
    const target = await readlink(file).catch(() => undefined);
    if (target === undefined) return file;
    // If the stream goes to a file, /dev/stdout passes for one, which would be replaced.
    const directory = await realpath(dirname(file));
    if (DESCRIPTORS.test(directory) || DESCRIPTORS.test(dirname(target))) {
      throw new Error(`${path} is a stream of this process`);
    }
    // `join` would misread a `..` that follows a linked directory.
    file = isAbsolute(target) ? target : `${directory}/${target}`;
  }
  throw new Error(`${path} leads through more than ${LINKS_MAX} symbolic links`);
}

export function kindOf(stats: Stats): string {
  return stats.isDirectory() ? 'a directory' : 'a pipe or a device';
}
