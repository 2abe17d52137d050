import type { Bytes } from '@cashe/codec';

/** An ordered map as a sorted array. */
export class MapModel {
  readonly entries: (readonly [element: Bytes, value: Bytes])[];

  constructor(entries: MapModel['entries'] = []) {
    this.entries = [...entries];
  }

  rank(element: Bytes): number {
    let start = 0;
    for (let end = this.entries.length; start < end; ) {
      const middle = (start + end) >>> 1;
      if (this.entries[middle]![0] < element) start = middle + 1;
      else end = middle;
    }
    return start;
  }

  get(element: Bytes): Bytes | undefined {
    const entry = this.entries[this.rank(element)];
    return entry?.[0] === element ? entry[1] : undefined;
  }

  put(element: Bytes, value: Bytes): boolean {
    const isNew = this.get(element) === undefined;
    this.entries.splice(this.rank(element), isNew ? 0 : 1, [element, value]);
    return isNew;
  }

  deleteRange(start: number, end: number): void {
    this.entries.splice(start, end - start);
  }
}
