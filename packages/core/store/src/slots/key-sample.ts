/** Samples a group's keys, to estimate how its data is spread. */
import { binaryOf } from '@cashe/codec';
import type { Engine } from '../engine/engine.js';
import { SHARED_ITEM_BYTES_MAX } from '../engine/pages.js';
import type { SampleVisitor } from './types.js';

/** A group with fewer keys is measured exactly. */
const SAMPLES_MAX = 16_384;
/** Spreads the samples, which a fixed step would bias if kinds of keys are written in turn. */
const GOLDEN_RATIO = 0.618_033_988_75;

export function sampleKeys(engine: Engine, visit: SampleVisitor): void {
  const { collections, databases, pages, records } = engine;
  const report = (record: number, keys: number, size: number): void => {
    const key = pages.peek(record);
    if (databases.isFlushed(record) || engine.isForeign?.(key)) return;
    visit(binaryOf(key.bytes, key.keyStart, key.keyEnd), keys, size);
  };
  const ownBytes = (record: number): number => engine.bytesOf(record) - collections.bytesOf(record);
  sampleRecords(engine, SAMPLES_MAX, (record, keys) => {
    if (pages.itemBytes(record) > SHARED_ITEM_BYTES_MAX) return;
    report(record, keys, keys * ownBytes(record));
  });
  // One collection or value can be most of the data, so large ones are sampled by their size.
  const addCollection = samplerBySize(engine.capacity.treeBytes, report);
  collections.forEach((record, bytes) => {
    addCollection(record, 0, bytes);
  });
  const addValue = samplerBySize(pages.allocated, report);
  pages.forEachLarge((record) => {
    if (!records.isIdempotency(record)) addValue(record, 1, ownBytes(record));
  });
}

type Report = (record: number, keys: number, bytes: number) => void;

/** Reports a record after each equal part of `totalBytes`, with the sums since the previous one. */
function samplerBySize(totalBytes: number, report: Report): Report {
  let passedKeys = 0;
  let passedBytes = 0;
  return (record, keys, bytes) => {
    passedKeys += keys;
    passedBytes += bytes;
    if (passedBytes < totalBytes / SAMPLES_MAX) return;
    report(record, passedKeys, passedBytes);
    passedKeys = 0;
    passedBytes = 0;
  };
}

/** Visits up to `samplesMax` records, each with the number of keys that it stands for. */
export function sampleRecords(
  { records }: Engine,
  samplesMax: number,
  visit: (record: number, keys: number) => void,
): void {
  const step = Math.ceil(records.end / samplesMax);
  for (let at = 0; at * step < records.end; at++) {
    const record = 1 + Math.floor((at + ((at * GOLDEN_RATIO) % 1)) * step);
    if (records.isLive(record) && !records.isIdempotency(record)) visit(record, step);
  }
}
