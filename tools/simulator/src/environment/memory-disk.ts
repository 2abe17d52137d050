/**
 * An in-memory disk with a page cache that outlives the process but not the power. After `kill`,
 * unsynced 4 KiB pages and directory entries are still readable, and still unsynced. After `crash`,
 * the `survives` callback decides which of them remain. All callbacks run through `schedule`.
 */
import type { StorageDone } from '@cashe/host';
import { type Directory, type DiskFile, type FileDone, systemError } from '@cashe/wal';
import type { DiskFaults, DiskOperation } from './disk-faults.js';
import { Inode } from './inode.js';
import type { SeededRandom } from './random.js';

type DiskError = NonNullable<Parameters<StorageDone>[0]>;

type ReadDone = (error: DiskError | undefined, bytesRead: number) => void;

type Node = Inode | Folder;

/** Reads and writes are atomic per sector. */
const SECTOR_BYTES = 512;
/** How often the pages of a failed sync leave the page cache before anybody reads them. */
const EVICTION_CHANCE = 0.25;

export class Folder {
  durable: Map<string, Node> = new Map();
  current: Map<string, Node> = new Map();

  /** Returns an independent copy, in which the same entries and pages are unsynced. */
  copy(): Folder {
    const nodes = new Set([...this.durable.values(), ...this.current.values()]);
    const copies = new Map([...nodes].map((node) => [node, node.copy()]));
    const copied = (entries: Map<string, Node>): Map<string, Node> =>
      new Map([...entries].map(([name, node]) => [name, copies.get(node) ?? node]));
    const folder = new Folder();
    folder.durable = copied(this.durable);
    folder.current = copied(this.current);
    return folder;
  }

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

/** A file system call. Those from `open` to `close` do not modify the disk. */
export type DiskStep =
  | 'mkdir'
  | 'create'
  | 'rename'
  | 'unlink'
  | 'sync'
  | 'write'
  | 'datasync'
  | 'open'
  | 'list'
  | 'read'
  | 'size'
  | 'close';

/**
 * Performs a file system call on the in-memory files. Returns an error if the call is impossible.
 */
type Effect = () => DiskError | undefined;

/** Schedules the completion of a disk operation. `sync` is true for the slower fsync. */
type DiskSchedule = (sync: boolean, run: () => void) => void;

/**
 * By default, `schedule` controls the timing of operations and `faults` injects errors. A subclass
 * can override `step`, `write`, `datasync` and `read` to control both itself.
 */
export class MemoryDisk {
  readonly root: Directory;
  protected readonly folder: Folder;
  /** Schedules the completion of operations. The simulated node sets it at each start. */
  schedule: DiskSchedule = () => undefined;
  faults: DiskFaults | undefined;
  /** Fraction of reads that are slow and race with concurrent writes. */
  racingReads = 0;

  constructor(folder: Folder = new Folder()) {
    this.folder = folder;
    this.root = new MemoryDirectory(this, folder, '/data');
  }

  /** Returns the disk as the next process finds it. This disk schedules no further callbacks. */
  kill(): MemoryDisk {
    this.schedule = () => undefined;
    return new MemoryDisk(this.folder.copy());
  }

  /** Returns the disk as found after a reboot. This disk schedules no further callbacks. */
  crash(survives: () => boolean): MemoryDisk {
    this.schedule = () => undefined;
    return new MemoryDisk(this.folder.afterCrash(survives));
  }

  /** All files in all directories. */
  files(): { readonly path: string; readonly inode: Inode }[] {
    return filesOf(this.folder, '/data');
  }

  /**
   * Runs a file system call asynchronously: either injects a fault or applies `effect`, then calls
   * `done`.
   */
  step(step: DiskStep, path: string, effect: Effect, done: StorageDone): void {
    this.schedule(step === 'sync', () => {
      const operation = step === 'create' ? 'extend' : step;
      const canFail = operation === 'extend' || operation === 'sync' || operation === 'read';
      done((canFail ? this.#failure(operation, path) : undefined) ?? effect());
    });
  }

  /**
   * Writes, and syncs if `isDurable`. The data enters the page cache immediately, so some may
   * survive a crash before `done` runs.
   */
  write({ path, inode }: OpenFile, write: Write, done: StorageDone): void {
    const { data, offset, isDurable } = write;
    const grows = offset + data.length > inode.bytes;
    const error =
      (grows ? this.#failure('extend', path) : undefined) ?? this.#failure('write', path);
    // A write that fails for any reason other than ENOSPC may still have written data.
    if (error?.kind !== 'noSpace') inode.write(data, offset);
    if (isDurable && error === undefined) this.datasync({ path, inode }, done);
    else this.schedule(false, () => done(error));
  }

  /** If the sync fails, each dirty page reaches the disk or is dropped at random. */
  datasync({ path, inode }: OpenFile, done: StorageDone): void {
    this.schedule(true, () => {
      const error = this.#failure('sync', path);
      if (error === undefined) inode.sync();
      else {
        inode.failSync(() => this.faults?.random.chance(0.5) ?? false);
        if (this.faults?.random.chance(EVICTION_CHANCE)) inode.evict();
      }
      done(error);
    });
  }

  read(file: OpenFile, into: Uint8Array, offset: number, done: ReadDone): void {
    if (this.racingReads > 0 && this.faults?.random.chance(this.racingReads)) {
      this.#readRacing(file, { into, offset, random: this.faults.random }, done);
      return;
    }
    let bytesRead = 0;
    const effect = (): undefined => {
      bytesRead = file.inode.read(into, offset);
    };
    this.step('read', file.path, effect, (error) => done(error, bytesRead));
  }

  /** A slow read in which each sector may or may not reflect a concurrent write. */
  #readRacing(
    { path, inode }: OpenFile,
    { into, offset, random }: RacingRead,
    done: ReadDone,
  ): void {
    const bytesRead = inode.read(into, offset);
    const sectors = Math.ceil(into.length / SECTOR_BYTES);
    const from = random.chance(0.5) ? 0 : random.below(sectors) * SECTOR_BYTES;
    const to = random.pick([from, from + SECTOR_BYTES, into.length]);
    // Wait for two sync latencies, so that the read outlasts a concurrent write and its fsync.
    this.schedule(true, () => {
      inode.read(into.subarray(from, to), offset + from);
      this.schedule(true, () => {
        const error = this.#failure('read', path);
        done(error, error === undefined ? bytesRead : 0);
      });
    });
  }

  /** Returns the error to inject, or undefined if the operation should succeed. */
  #failure(operation: DiskOperation, path: string): DiskError | undefined {
    const code = this.faults?.check(operation, path);
    if (code === undefined) return undefined;
    return systemError(operation, path, { code, message: `${code}, injected` });
  }
}

export interface OpenFile {
  readonly path: string;
  readonly inode: Inode;
}

export interface Write {
  readonly data: Uint8Array;
  readonly offset: number;
  readonly isDurable: boolean;
}

interface RacingRead {
  readonly into: Uint8Array;
  readonly offset: number;
  readonly random: SeededRandom;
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
    const path = `${this.path}/${name}`;
    const inode = new Inode();
    const effect = (): undefined => void this.#folder.current.set(name, inode);
    this.#disk.step('create', path, effect, (error) => {
      done(error, error === undefined ? new MemoryFile(this.#disk, { path, inode }) : undefined);
    });
  }

  open(name: string, done: FileDone): void {
    const path = `${this.path}/${name}`;
    this.#disk.step('open', path, noEffect, (error) => {
      const inode = this.#folder.current.get(name);
      if (error !== undefined) done(error, undefined);
      else if (inode instanceof Inode) done(undefined, new MemoryFile(this.#disk, { path, inode }));
      else done(missing('open', path), undefined);
    });
  }

  rename(from: string, to: string, done: StorageDone): void {
    const effect: Effect = () => {
      const node = this.#folder.current.get(from);
      if (node === undefined) return missing('rename', `${this.path}/${from}`);
      this.#folder.current.delete(from);
      this.#folder.current.set(to, node);
      return undefined;
    };
    this.#disk.step('rename', `${this.path}/${to}`, effect, done);
  }

  unlink(name: string, done: StorageDone): void {
    const effect = (): undefined => void this.#folder.current.delete(name);
    this.#disk.step('unlink', `${this.path}/${name}`, effect, done);
  }

  list(done: (error: DiskError | undefined, names: readonly string[]) => void): void {
    this.#disk.step('list', this.path, noEffect, (error) => {
      done(error, [...this.#folder.current.keys()]);
    });
  }

  sync(done: StorageDone): void {
    const effect = (): undefined => {
      this.#folder.durable = new Map(this.#folder.current);
    };
    this.#disk.step('sync', this.path, effect, done);
  }

  directory(
    name: string,
    done: (error: DiskError | undefined, directory: Directory | undefined) => void,
  ): void {
    const path = `${this.path}/${name}`;
    let folder = new Folder();
    const effect = (): undefined => {
      const found = this.#folder.current.get(name);
      if (found instanceof Folder) folder = found;
      else this.#folder.current.set(name, folder);
    };
    const finish: StorageDone = (error) => {
      done(error, error === undefined ? new MemoryDirectory(this.#disk, folder, path) : undefined);
    };
    this.#disk.step('mkdir', path, effect, (error) => {
      if (error === undefined) this.sync(finish);
      else finish(error);
    });
  }

  allocate(bytes: number): Uint8Array {
    return new Uint8Array(bytes);
  }
}

class MemoryFile implements DiskFile {
  readonly path: string;
  readonly #disk: MemoryDisk;
  readonly #file: OpenFile;

  constructor(disk: MemoryDisk, file: OpenFile) {
    this.#disk = disk;
    this.#file = file;
    this.path = file.path;
  }

  write(data: Uint8Array, offset: number, done: StorageDone): void {
    this.#disk.write(this.#file, { data, offset, isDurable: false }, done);
  }

  datasync(done: StorageDone): void {
    this.#disk.datasync(this.#file, done);
  }

  writeDurably(data: Uint8Array, offset: number, done: StorageDone): void {
    this.#disk.write(this.#file, { data, offset, isDurable: true }, done);
  }

  read(into: Uint8Array, offset: number, done: ReadDone): void {
    this.#disk.read(this.#file, into, offset, done);
  }

  size(done: (error: DiskError | undefined, bytes: number) => void): void {
    this.#disk.step('size', this.path, noEffect, (error) => done(error, this.#file.inode.bytes));
  }

  close(done: StorageDone): void {
    this.#disk.step('close', this.path, noEffect, done);
  }
}

function noEffect(): undefined {}

function missing(call: string, path: string): DiskError {
  return systemError(call, path, { code: 'ENOENT', message: 'no such file' });
}
