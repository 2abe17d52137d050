/**
 * The simulator's in-memory disk, driven by microtasks for crash tests. It counts every step that
 * modifies the disk and can hang permanently before any of them. `crash` then returns the disk as a
 * reboot would find it.
 */
import type { StorageDone, WalError } from '@cashe/host';
import {
  type DiskStep,
  Folder,
  Inode,
  MemoryDisk,
  type OpenFile,
  type Write,
} from '../../../../../tools/simulator/test/support/disk.js';
import { systemError } from '../../src/errors.js';

/** The steps that modify the disk. */
export type Step = Exclude<DiskStep, 'open' | 'list' | 'read' | 'size' | 'close'>;

const readOnlySteps: ReadonlySet<DiskStep> = new Set(['open', 'list', 'read', 'size', 'close']);

export class SteppedDisk extends MemoryDisk {
  /** Number of modifying steps so far. */
  steps = 0;
  /** Once this many modifying steps have run, the disk hangs permanently. */
  stopAtStep: number = Number.POSITIVE_INFINITY;
  /** Returns the code of an error to inject. All read-only steps are reported as `read`. */
  fault: (step: Step | 'read', path: string) => string | undefined = () => undefined;
  #onStopped: () => void = () => undefined;
  /** Resolves when the disk has reached `stopAtStep`. */
  readonly stopped: Promise<void> = new Promise((resolve) => {
    this.#onStopped = resolve;
  });

  /** A disk with these files, all durable. */
  static of(files: ReadonlyMap<string, Uint8Array>): SteppedDisk {
    const disk = new SteppedDisk();
    for (const [path, bytes] of files) {
      let folder = disk.folder;
      for (const part of path.split('/').slice(0, -1)) {
        const found = folder.current.get(part);
        const next = found instanceof Folder ? found : new Folder();
        link(folder, part, next);
        folder = next;
      }
      disk.put(path, bytes);
    }
    return disk;
  }

  /**
   * Returns the disk as a reboot would find it. `survives` decides whether each unsynced page and
   * directory entry is kept.
   */
  override crash(survives: () => boolean): SteppedDisk {
    return new SteppedDisk(this.folder.afterCrash(survives));
  }

  /** Returns the disk as the next process would find it, with the same page cache. */
  override kill(): SteppedDisk {
    return new SteppedDisk(this.folder.copy());
  }

  override step(
    step: DiskStep,
    path: string,
    effect: () => WalError | undefined,
    done: StorageDone,
  ): void {
    queueMicrotask(() => {
      if (this.steps >= this.stopAtStep) return this.#onStopped();
      const kind = readOnlySteps.has(step) ? 'read' : (step as Step);
      if (kind !== 'read') this.steps += 1;
      const code = this.fault(kind, path);
      done(code === undefined ? effect() : systemError(kind, path, { code, message: code }));
    });
  }

  override write(file: OpenFile, { data, offset, isDurable }: Write, done: StorageDone): void {
    const effect = (): undefined => void file.inode.write(data, offset);
    this.step('write', file.path, effect, (error) => {
      if (isDurable && error === undefined) this.datasync(file, done);
      else done(error);
    });
  }

  override datasync({ path, inode }: OpenFile, done: StorageDone): void {
    const effect = (): undefined => void inode.sync();
    this.step('datasync', path, effect, (error) => {
      if (error !== undefined) inode.failSync(() => false);
      done(error);
    });
  }

  /** A file's live bytes: modify them to corrupt it. `path` is relative to the root. */
  bytesOf(path: string): Uint8Array {
    const node = this.#find(path);
    if (!(node instanceof Inode)) throw new Error(`no file ${path}`);
    return node.contents();
  }

  /** Durably creates or replaces a file. */
  put(path: string, bytes: Uint8Array): void {
    const inode = new Inode();
    inode.write(bytes, 0);
    inode.sync();
    link(...this.#parentOf(path), inode);
  }

  remove(path: string): void {
    const [folder, name] = this.#parentOf(path);
    folder.current.delete(name);
    folder.durable.delete(name);
  }

  names(path: string): string[] {
    return [...this.#directory(path).current.keys()].sort();
  }

  /** A copy of every file, by its path relative to the root. */
  image(): Map<string, Uint8Array> {
    return new Map(
      this.files().map(({ path, inode }) => {
        const bytes = new Uint8Array(inode.bytes);
        inode.read(bytes, 0);
        return [path.slice(this.root.path.length + 1), bytes];
      }),
    );
  }

  #parentOf(path: string): [Folder, string] {
    const parts = path.split('/');
    const name = parts.pop() ?? '';
    return [this.#directory(parts.join('/')), name];
  }

  #directory(path: string): Folder {
    const node = path === '' ? this.folder : this.#find(path);
    if (!(node instanceof Folder)) throw new Error(`no directory ${path}`);
    return node;
  }

  #find(path: string): Folder | Inode | undefined {
    let node: Folder | Inode | undefined = this.folder;
    for (const part of path.split('/')) {
      node = node instanceof Folder ? node.current.get(part) : undefined;
    }
    return node;
  }
}

function link(folder: Folder, name: string, node: Folder | Inode): void {
  folder.current.set(name, node);
  folder.durable.set(name, node);
}
