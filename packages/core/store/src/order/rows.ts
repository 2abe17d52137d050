/**
 * Storage for the B+ tree's nodes (rows) in chunks of typed arrays, so growing copies nothing and
 * the GC has nothing to trace. Each element (place) of a row is one or two words, of which the
 * first is a record number.
 */

/** A row starts with its element count and a link to the next row. */
const HEADER_WORDS = 2;
const ROW_BITS = 7;
const ROW_WORDS: number = 1 << ROW_BITS;
const CHUNK_BITS = 8;
const CHUNK_ROWS: number = 1 << CHUNK_BITS;
const CHUNK_MASK: number = CHUNK_ROWS - 1;

/** The null row number. */
export const NO_ROW = 0;

export class Rows {
  private readonly chunks: Int32Array[] = [];
  /** Head of the free list of rows. */
  private released: number = NO_ROW;
  /** The lowest row number that has never been allocated. */
  private fresh = 1;

  /** Allocates an empty row. */
  allocate(): number {
    const row = this.released;
    if (row !== NO_ROW) {
      this.released = this.link(row);
      this.setLink(row, NO_ROW);
      return row;
    }
    if (this.fresh >>> CHUNK_BITS === this.chunks.length) {
      this.chunks.push(new Int32Array(CHUNK_ROWS * ROW_WORDS));
    }
    return this.fresh++;
  }

  release(row: number): void {
    this.setCount(row, 0);
    this.setLink(row, this.released);
    this.released = row;
  }

  /** Returns the number of elements in the row. */
  count(row: number): number {
    return this.chunkOf(row)[startOf(row)]!;
  }

  link(row: number): number {
    return this.chunkOf(row)[startOf(row) + 1]!;
  }

  setLink(row: number, link: number): void {
    this.chunkOf(row)[startOf(row) + 1] = link;
  }

  word(row: number, at: number): number {
    return this.chunkOf(row)[startOf(row) + HEADER_WORDS + at]!;
  }

  setWord(row: number, at: number, value: number): void {
    this.chunkOf(row)[startOf(row) + HEADER_WORDS + at] = value;
  }

  /** Returns the index of a record in a leaf, which must contain it. */
  find(row: number, record: number): number {
    const first = startOf(row) + HEADER_WORDS;
    return this.chunkOf(row).indexOf(record, first) - first;
  }

  /** Inserts a gap of one element, `width` words wide, at index `at`. */
  open(row: number, at: number, width: number): void {
    const chunk = this.chunkOf(row);
    const start = startOf(row);
    const first = start + HEADER_WORDS + at * width;
    const end = start + HEADER_WORDS + chunk[start]! * width;
    for (let word = end - 1; word >= first; word--) chunk[word + width] = chunk[word]!;
    chunk[start]!++;
  }

  /** Removes the element at index `at`. */
  close(row: number, at: number, width: number): void {
    const chunk = this.chunkOf(row);
    const start = startOf(row);
    const first = start + HEADER_WORDS + at * width;
    const end = start + HEADER_WORDS + chunk[start]! * width;
    for (let word = first + width; word < end; word++) chunk[word - width] = chunk[word]!;
    chunk[start]!--;
  }

  /** Moves a row's last elements to the start of its right sibling. */
  moveRight(from: number, to: number, places: number, width: number): void {
    const words = places * width;
    const target = this.chunkOf(to);
    const start = startOf(to) + HEADER_WORDS;
    target.copyWithin(start + words, start, start + this.count(to) * width);
    const end = startOf(from) + HEADER_WORDS + this.count(from) * width;
    target.set(this.chunkOf(from).subarray(end - words, end), start);
    this.setCount(from, this.count(from) - places);
    this.setCount(to, this.count(to) + places);
  }

  /** Moves a row's first elements to the end of its left sibling. */
  moveLeft(from: number, to: number, places: number, width: number): void {
    const words = places * width;
    const source = this.chunkOf(from);
    const start = startOf(from) + HEADER_WORDS;
    const end = startOf(to) + HEADER_WORDS + this.count(to) * width;
    this.chunkOf(to).set(source.subarray(start, start + words), end);
    source.copyWithin(start, start + words, start + this.count(from) * width);
    this.setCount(from, this.count(from) - places);
    this.setCount(to, this.count(to) + places);
  }

  private setCount(row: number, count: number): void {
    this.chunkOf(row)[startOf(row)] = count;
  }

  private chunkOf(row: number): Int32Array {
    return this.chunks[row >>> CHUNK_BITS]!;
  }
}

/** Returns how many elements of `width` words fit in a row. */
export function placesOf(width: number): number {
  return Math.trunc((ROW_WORDS - HEADER_WORDS) / width);
}

function startOf(row: number): number {
  return (row & CHUNK_MASK) << ROW_BITS;
}
