/**
 * An in-memory disk that loses unsynced data in a crash. All callbacks run asynchronously through
 * `schedule`. After `crash`, synced pages and directory entries remain, and `survives` decides the
 * fate of each unsynced 4 KiB page and directory entry.
 */
import type { StorageDone } from '@cashe/host';
import {
  type Directory,
  type DiskFile,
  type FileDone,
  systemError,
} from '@cashe/server/simulation';
import type { DiskFaults, DiskOperation } from './disk-faults.js';
import { Inode } from './inode.js';
import type { SeededRandom } from './random.js';

type DiskError = NonNullable<Parameters<StorageDone>[0]>;

type ReadDone = (error: DiskError | undefined, bytesRead: number) => void;

type Node = Inode | Folder;

/** Reads and writes are atomic per sector. */
const SECTOR_BYTES = 512;

class Folder {
  durable: Map<string, Node> = new Map();
  current: Map<string, Node> = new Map();

  afterCrash(survives: () => boolean): Folder {
    const folder = new Folder();
    const copies = new Map<Node, Node>();
    for (const name of new Set([...this.durable.keys(), ...this.current.keys()])) {
      const before = this.durable.get(name);
      const after = this.current.get(name);
      const node = before === after || !survives() ? before : after;
      if (node === undefined) continue;
      const copy = copies.get(node) ?? node.afterCrash(survives);
      copies.set(node, copy);
      folder.current.set(name, copy);
    }
    folder.durable = new Map(folder.current);
    return folder;
  }
}

/** Schedules the completion of a disk operation. `sync` is true for the slower fsync. */
type DiskSchedule = (sync: boolean, run: () => void) => void;

export class MemoryDisk {
  readonly root: Directory;
  readonly #folder: Folder;
  /** Set by the process that currently uses the disk. */
  schedule: DiskSchedule = () => undefined;
  faults: DiskFaults | undefined;
  /** Fraction of reads that are slow and race with concurrent writes. */
  racingReads = 0;

  constructor(folder: Folder = new Folder()) {
    this.#folder = folder;
    this.root = new MemoryDirectory(this, folder, '/data');
  }

  /** Returns the disk as found after a reboot. This disk schedules no further callbacks. */
  crash(survives: () => boolean): MemoryDisk {
    this.schedule = () => undefined;
    return new MemoryDisk(this.#folder.afterCrash(survives));
  }

  later(sync: boolean, run: () => void): void {
    this.schedule(sync, run);
  }

  /** Returns the error to inject, or undefined if the operation should succeed. */
  failure(operation: DiskOperation, path: string): DiskError | undefined {
    const code = this.faults?.check(operation, path);
    if (code === undefined) return undefined;
    return systemError(operation, path, { code, message: `${code}, injected` });
  }

  /** Models a failed fsync: each dirty page is kept or lost at random. */
  loseUnsynced(inode: Inode): void {
    inode.loseUnsynced(() => this.faults?.random.chance(0.5) ?? false);
  }

  /** All files, in order of creation. */
  files(): { readonly path: string; readonly inode: Inode }[] {
    return filesOf(this.#folder, '/data');
  }
}

function filesOf(folder: Folder, path: string): { path: string; inode: Inode }[] {
  return [...folder.current].flatMap(([name, node]) =>
    node instanceof Inode
      ? [{ path: `${path}/${name}`, inode: node }]
      : filesOf(node, `${path}/${name}`),
  );
}

class MemoryDirectory implements Directory {
  readonly path: string;
  readonly #disk: MemoryDisk;
  readonly #folder: Folder;

  constructor(disk: MemoryDisk, folder: Folder, path: string) {
    this.#disk = disk;
    this.#folder = folder;
    this.path = path;
  }

  create(name: string, done: FileDone): void {
    this.#disk.later(false, () => {
      const error = this.#disk.failure('extend', `${this.path}/${name}`);
      if (error !== undefined) {
        done(error, undefined);
        return;
      }
      const inode = new Inode();
      this.#folder.current.set(name, inode);
      done(undefined, this.#file(name, inode));
    });
  }

  open(name: string, done: FileDone): void {
    this.#disk.later(false, () => {
      const inode = this.#folder.current.get(name);
      if (inode instanceof Inode) done(undefined, this.#file(name, inode));
      else done(missing('open', `${this.path}/${name}`), undefined);
    });
  }

  rename(from: string, to: string, done: StorageDone): void {
    this.#disk.later(false, () => {
      const node = this.#folder.current.get(from);
      if (node === undefined) {
        done(missing('rename', `${this.path}/${from}`));
        return;
      }
      this.#folder.current.delete(from);
      this.#folder.current.set(to, node);
      done(undefined);
    });
  }

  unlink(name: string, done: StorageDone): void {
    this.#disk.later(false, () => {
      this.#folder.current.delete(name);
      done(undefined);
    });
  }

  list(done: (error: DiskError | undefined, names: readonly string[]) => void): void {
    this.#disk.later(false, () => done(undefined, [...this.#folder.current.keys()]));
  }

  sync(done: StorageDone): void {
    this.#disk.later(true, () => {
      const error = this.#disk.failure('sync', this.path);
      if (error === undefined) this.#folder.durable = new Map(this.#folder.current);
      done(error);
    });
  }

  directory(
    name: string,
    done: (error: DiskError | undefined, directory: Directory | undefined) => void,
  ): void {
    this.#disk.later(false, () => {
      const found = this.#folder.current.get(name);
      const folder = found instanceof Folder ? found : new Folder();
      this.#folder.current.set(name, folder);
      const directory = new MemoryDirectory(this.#disk, folder, `${this.path}/${name}`);
      this.sync((error) => done(error, error === undefined ? directory : undefined));
    });
  }

  allocate(bytes: number): Uint8Array {
    return new Uint8Array(bytes);
  }

  #file(name: string, inode: Inode): DiskFile {
    return new MemoryFile(this.#disk, inode, `${this.path}/${name}`);
  }
}

class MemoryFile implements DiskFile {
  readonly path: string;
  readonly #disk: MemoryDisk;
  readonly #inode: Inode;

  constructor(disk: MemoryDisk, inode: Inode, path: string) {
    this.#disk = disk;
    this.#inode = inode;
    this.path = path;
  }

  /** The data enters the page cache immediately, so some may survive a crash before `done` runs. */
  write(data: Uint8Array, offset: number, done: StorageDone): void {
    const error = this.#write(data, offset);
    this.#disk.later(false, () => done(error));
  }

  datasync(done: StorageDone): void {
    this.#disk.later(true, () => {
      const error = this.#disk.failure('sync', this.path);
      if (error === undefined) this.#inode.sync();
      else this.#disk.loseUnsynced(this.#inode);
      done(error);
    });
  }

  writeDurably(data: Uint8Array, offset: number, done: StorageDone): void {
    const error = this.#write(data, offset);
    if (error === undefined) this.datasync(done);
    else this.#disk.later(false, () => done(error));
  }

  read(into: Uint8Array, offset: number, done: ReadDone): void {
    const { racingReads, faults } = this.#disk;
    if (racingReads > 0 && faults?.random.chance(racingReads)) {
      this.#readRacing(into, offset, faults.random, done);
      return;
    }
    this.#disk.later(false, () => {
      const error = this.#disk.failure('read', this.path);
      done(error, error === undefined ? this.#inode.read(into, offset) : 0);
    });
  }

  /** A slow read in which each sector may or may not reflect a concurrent write. */
  #readRacing(into: Uint8Array, offset: number, random: SeededRandom, done: ReadDone): void {
    const bytesRead = this.#inode.read(into, offset);
    const sectors = Math.ceil(into.length / SECTOR_BYTES);
    const from = random.chance(0.5) ? 0 : random.below(sectors) * SECTOR_BYTES;
    const to = random.pick([from, from + SECTOR_BYTES, into.length]);
    // Take longer than a write plus its fsync.
    this.#disk.later(true, () => {
      this.#inode.read(into.subarray(from, to), offset + from);
      this.#disk.later(true, () => {
        const error = this.#disk.failure('read', this.path);
        done(error, error === undefined ? bytesRead : 0);
      });
    });
  }

  #write(data: Uint8Array, offset: number): DiskError | undefined {
    const grows = offset + data.length > this.#inode.bytes;
    const error =
      (grows ? this.#disk.failure('extend', this.path) : undefined) ??
      this.#disk.failure('write', this.path);
    // A write that fails for any reason other than ENOSPC may still have written data.
    if (error?.kind !== 'noSpace') this.#inode.write(data, offset);
    return error;
  }

  size(done: (error: DiskError | undefined, bytes: number) => void): void {
    this.#disk.later(false, () => done(undefined, this.#inode.bytes));
  }

  close(done: StorageDone): void {
    this.#disk.later(false, () => done(undefined));
  }
}

function missing(call: string, path: string): DiskError {
  return systemError(call, path, { code: 'ENOENT', message: 'no such file' });
}
