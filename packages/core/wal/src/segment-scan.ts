/**
 * Scans a WAL segment at startup and reports each valid block. After the first invalid block it
 * checks every later 4 KiB boundary. A valid block there proves that synced data is corrupt, as
 * opposed to a torn final write. It buffers 1 MiB at a time, or one block if that is larger.
 */
import {
  BLOCK_HEADER_BYTES,
  type BlockHeader,
  blockBytes,
  checkBlock,
  PAGE_BYTES,
  peekBlock,
} from './block.js';
import { type DiskFile, result } from './disk.js';
import { corrupt } from './errors.js';
import type { SegmentName } from './segment.js';

const SLICE_BYTES = 1 << 20;

export interface ScannedBlock {
  readonly header: BlockHeader;
  readonly offset: number;
  /** The whole block; valid only until the callback returns. */
  readonly bytes: Uint8Array;
}

export interface SegmentScan {
  /** The offset at which the next block will be written. */
  readonly endOffset: number;
  /** The number of the last valid block, or `previousNumber` if there is none. */
  readonly lastNumber: number;
  /** The end of the last non-zero page at or after `endOffset`, or 0 if the rest is all zeros. */
  readonly dirtyEnd: number;
}

/**
 * Calls `onBlock` for each valid block. `previousNumber` is the number of the previous segment's
 * last block, or undefined for the oldest segment. Throws a `corrupt` error if a valid block
 * follows an invalid block.
 */
export async function scanSegment(
  file: DiskFile,
  name: SegmentName,
  previousNumber: number | undefined,
  onBlock: (block: ScannedBlock) => void,
): Promise<SegmentScan> {
  const window = new Window(file, name.bytes);
  let offset = 0;
  let last = previousNumber;
  while (offset < name.bytes) {
    const block = await blockAt(window, name, offset);
    if (block === undefined) break;
    const expected = last === undefined ? block.header.number : last + 1;
    // The salt and CRC are valid, so this is not a torn write: blocks have been lost.
    if (block.header.number !== expected) {
      throw corrupt(
        file.path,
        offset,
        `block ${block.header.number} follows block ${expected - 1}`,
      );
    }
    if (block.header.checkpoint !== (offset === 0)) {
      throw corrupt(file.path, offset, 'missing or misplaced checkpoint block');
    }
    onBlock(block);
    last = block.header.number;
    offset += blockBytes(block.header.payloadBytes);
  }
  const lastNumber = last ?? 0;
  const dirtyEnd = await followUp(window, name, offset, lastNumber);
  return { endOffset: offset, lastNumber, dirtyEnd };
}

/**
 * Scans the segment after its last valid block. Returns the end offset of the last non-zero page,
 * or 0 if there is none. Throws if it finds a valid block numbered above `lastNumber`.
 */
async function followUp(
  window: Window,
  name: SegmentName,
  from: number,
  lastNumber: number,
): Promise<number> {
  let dirtyEnd = 0;
  for (let offset = from; offset < name.bytes; offset += PAGE_BYTES) {
    const page = await window.view(offset, Math.min(PAGE_BYTES, name.bytes - offset));
    if (isZero(page)) continue;
    dirtyEnd = offset + page.length;
    if (peekBlock(page, name.salt, name.bytes - offset) === undefined) continue;
    const block = await blockAt(window, name, offset);
    if (block === undefined || block.header.number <= lastNumber) continue;
    throw corrupt(
      window.file.path,
      from,
      `no valid block here, but block ${block.header.number} is intact at byte ${offset}`,
    );
  }
  return dirtyEnd;
}

async function blockAt(
  window: Window,
  name: SegmentName,
  offset: number,
): Promise<ScannedBlock | undefined> {
  const left = name.bytes - offset;
  const head = await window.view(offset, Math.min(BLOCK_HEADER_BYTES, left));
  const header = peekBlock(head, name.salt, left);
  if (header === undefined) return undefined;
  const bytes = await window.view(offset, blockBytes(header.payloadBytes));
  return checkBlock(bytes, header) ? { header, offset, bytes } : undefined;
}

const ZERO_PAGE = new Uint8Array(PAGE_BYTES);

/** Uses a native comparison, because startup checks every page of a mostly empty segment. */
function isZero(page: Uint8Array): boolean {
  return Buffer.compare(page, ZERO_PAGE.subarray(0, page.length)) === 0;
}

/** A sliding window over the file. It buffers SLICE_BYTES, or one block if that is larger. */
class Window {
  readonly file: DiskFile;
  readonly #bytes: number;
  #buffer = new Uint8Array(0);
  #from = 0;
  #length = 0;

  constructor(file: DiskFile, bytes: number) {
    this.file = file;
    this.#bytes = bytes;
  }

  /** The result is valid until the next call. The range must lie within the file. */
  async view(offset: number, length: number): Promise<Uint8Array> {
    if (offset < this.#from || offset + length > this.#from + this.#length) {
      await this.#load(offset, length);
    }
    const at = offset - this.#from;
    return this.#buffer.subarray(at, at + length);
  }

  async #load(offset: number, length: number): Promise<void> {
    const wanted = Math.min(Math.max(length, SLICE_BYTES), this.#bytes - offset);
    if (wanted > this.#buffer.length) this.#buffer = new Uint8Array(wanted);
    const into = this.#buffer.subarray(0, wanted);
    const read = await result<number>((done) => this.file.read(into, offset, done));
    if (read < wanted) throw corrupt(this.file.path, offset + read, 'unexpected end of file');
    this.#from = offset;
    this.#length = wanted;
  }
}
