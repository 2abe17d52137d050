/**
 * A file's contents in 4 KiB pages, in two versions: on disk and in the OS page cache. The versions
 * share synced pages, with copy-on-write.
 */
import { Buffer } from 'node:buffer';

const PAGE_BYTES = 4096;
const ZEROS: Uint8Array = new Uint8Array(PAGE_BYTES);

/** Undefined stands for a page of zeros, which is most of a preallocated WAL segment. */
type Page = Uint8Array | undefined;

export class Inode {
  #durable: Page[] = [];
  #durableBytes = 0;
  #current: Page[] = [];
  #currentBytes = 0;
  /** Unsynced pages. Only these may be modified in place. */
  readonly #dirty: Set<number> = new Set();
  /** Pages that a failed sync has dropped: readable, but not on disk and no longer dirty. */
  readonly #dropped: Set<number> = new Set();
  /**
   * The buffer that `contents` last returned. The pages are views into it. Cleared when the file
   * changes.
   */
  #contents: Uint8Array | undefined;

  /**
   * Returns the whole file as one buffer that shares memory with the pages. A test can modify it to
   * corrupt the file, but only until the file next changes.
   */
  contents(): Uint8Array {
    if (this.#contents !== undefined) return this.#contents;
    const count = Math.ceil(this.#currentBytes / PAGE_BYTES);
    const buffer = new Uint8Array(count * PAGE_BYTES);
    this.read(buffer, 0);
    for (let index = 0; index < count; index += 1) {
      this.#current[index] = buffer.subarray(index * PAGE_BYTES, (index + 1) * PAGE_BYTES);
      const isOnDisk = !this.#dirty.has(index) && !this.#dropped.has(index);
      if (isOnDisk) this.#durable[index] = this.#current[index];
    }
    this.#contents = buffer.subarray(0, this.#currentBytes);
    return this.#contents;
  }

  get bytes(): number {
    return this.#currentBytes;
  }

  write(data: Uint8Array, offset: number): void {
    this.#contents = undefined;
    let from = 0;
    while (from < data.length) {
      const at = (offset + from) % PAGE_BYTES;
      const to = Math.min(data.length, from + PAGE_BYTES - at);
      this.#writePage((offset + from - at) / PAGE_BYTES, data.subarray(from, to), at);
      from = to;
    }
    this.#currentBytes = Math.max(this.#currentBytes, offset + data.length);
  }

  /** Returns the number of bytes read. */
  read(into: Uint8Array, offset: number): number {
    const count = Math.max(0, Math.min(into.length, this.#currentBytes - offset));
    let done = 0;
    while (done < count) {
      const at = (offset + done) % PAGE_BYTES;
      const bytes = Math.min(count - done, PAGE_BYTES - at);
      const page = this.#current[(offset + done - at) / PAGE_BYTES];
      if (page === undefined) into.fill(0, done, done + bytes);
      else into.set(page.subarray(at, at + bytes), done);
      done += bytes;
    }
    return count;
  }

  sync(): void {
    for (const page of this.#dirty) this.#durable[page] = this.#current[page];
    this.#durableBytes = Math.max(this.#durableBytes, this.#currentBytes);
    this.#dirty.clear();
  }

  /**
   * Models a failed fsync on Linux: all pages are marked clean, whether or not they reached the
   * disk, so a later fsync skips them. They stay readable until `evict` or a reboot.
   */
  failSync(reachesDisk: () => boolean): void {
    for (const page of this.#dirty) {
      if (reachesDisk()) this.#durable[page] = this.#current[page];
      else this.#dropped.add(page);
    }
    this.#durableBytes = Math.max(this.#durableBytes, this.#currentBytes);
    this.#dirty.clear();
  }

  /** Removes the clean pages from the page cache, so that reads return what is on disk. */
  evict(): void {
    this.#contents = undefined;
    for (const page of this.#dropped) this.#current[page] = this.#durable[page];
    this.#dropped.clear();
  }

  /** Flips a bit both on disk and in the page cache. */
  flipBit(offset: number, bit: number): void {
    this.#contents = undefined;
    const index = Math.floor(offset / PAGE_BYTES);
    const page = copyOf(this.#durable[index]);
    const at = offset % PAGE_BYTES;
    page[at] = (page[at] ?? 0) ^ (1 << bit);
    this.#durable[index] = page;
    this.#current[index] = page;
  }

  truncate(bytes: number): void {
    this.#contents = undefined;
    this.#dirty.clear();
    this.#dropped.clear();
    this.#resize(this.#durable.slice(0), bytes);
  }

  /** Returns an independent copy with the same page cache. */
  copy(): Inode {
    this.#contents = undefined;
    const inode = new Inode();
    inode.#durable = [...this.#durable];
    inode.#durableBytes = this.#durableBytes;
    inode.#current = [...this.#current];
    inode.#currentBytes = this.#currentBytes;
    for (const page of this.#dropped) inode.#dropped.add(page);
    for (const page of this.#dirty) {
      inode.#dirty.add(page);
      inode.#current[page] = this.#current[page]?.slice();
    }
    return inode;
  }

  /**
   * Returns the file as found after a reboot. `survives` is called for each unsynced page and
   * returns whether to keep it.
   */
  afterCrash(survives: () => boolean): Inode {
    this.#contents = undefined;
    const inode = new Inode();
    const isLonger = this.#currentBytes > this.#durableBytes && survives();
    const bytes = isLonger ? this.#currentBytes : this.#durableBytes;
    const pages = [...this.#durable];
    for (const page of this.#dirty) if (survives()) pages[page] = this.#current[page];
    // Synced pages are immutable and can be shared. Unsynced ones may still be written in place.
    for (const page of this.#dirty) pages[page] = pages[page]?.slice();
    inode.#resize(pages, bytes);
    return inode;
  }

  #resize(pages: Page[], bytes: number): void {
    pages.length = Math.ceil(bytes / PAGE_BYTES);
    const last = pages.at(-1);
    const used = bytes % PAGE_BYTES;
    if (last !== undefined && used > 0) {
      pages[pages.length - 1] = last.slice();
      pages[pages.length - 1]?.fill(0, used);
    }
    this.#durable = pages;
    this.#current = [...pages];
    this.#durableBytes = bytes;
    this.#currentBytes = bytes;
  }

  #writePage(index: number, data: Uint8Array, at: number): void {
    const known = this.#current[index];
    const isDirty = this.#dirty.has(index);
    this.#dirty.add(index);
    this.#dropped.delete(index);
    if (known === undefined && isZero(data)) {
      if (this.#current.length <= index) this.#current[index] = undefined;
      return;
    }
    const page = isDirty && known !== undefined ? known : copyOf(known);
    page.set(data, at);
    this.#current[index] = page;
  }
}

function isZero(data: Uint8Array): boolean {
  const zeros = data.length === PAGE_BYTES ? ZEROS : ZEROS.subarray(0, data.length);
  return Buffer.compare(data, zeros) === 0;
}

function copyOf(page: Page): Uint8Array {
  return page === undefined ? new Uint8Array(PAGE_BYTES) : page.slice();
}
