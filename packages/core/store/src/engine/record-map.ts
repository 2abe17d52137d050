/**
 * A map from record numbers to objects. One `Map` throws at 2^24 entries, and stalls the event loop
 * long before that whenever it grows, so each range of records has its own.
 */
const RANGE_BITS = 17;

export class RecordMap<Value> {
  size = 0;
  private readonly ranges: Map<number, Value>[] = [];

  get(record: number): Value | undefined {
    return this.ranges[record >>> RANGE_BITS]?.get(record);
  }

  set(record: number, value: Value): void {
    const { ranges } = this;
    while (ranges.length <= record >>> RANGE_BITS) ranges.push(new Map());
    const range = ranges[record >>> RANGE_BITS]!;
    this.size -= range.size;
    this.size += range.set(record, value).size;
  }

  forEach(visit: (value: Value, record: number) => void): void {
    for (const range of this.ranges) range.forEach(visit);
  }

  delete(record: number): void {
    if (this.ranges[record >>> RANGE_BITS]?.delete(record)) this.size--;
  }
}

interface ByRecord<Value> {
  get(record: number): Value | undefined;
  set(record: number, value: Value): void;
  delete(record: number): void;
}

/** Moves a record's value, if it has one, to the record's new number. */
export function renumberIn<Value>(map: ByRecord<Value>, from: number, to: number): void {
  const value = map.get(from);
  if (value === undefined) return;
  map.delete(from);
  map.set(to, value);
}
