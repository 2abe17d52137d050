/** Samples a group's keys, to estimate how its data is spread. */
import { binaryOf } from '@cashe/codec';
import type { Engine } from '../engine/engine.js';
import type { SampleVisitor } from './types.js';

/** A group with fewer keys is measured exactly. */
const SAMPLES_MAX = 16_384;
/** Spreads the samples, which a fixed step would bias if kinds of keys are written in turn. */
const GOLDEN_RATIO = 0.618_033_988_75;

export function sampleKeys(engine: Engine, visit: SampleVisitor): void {
  const { collections, databases, pages } = engine;
  const report = (record: number, keys: number, size: number): void => {
    const key = pages.peek(record);
    if (databases.isFlushed(record) || engine.isForeign?.(key)) return;
    visit(binaryOf(key.bytes, key.keyStart, key.keyEnd), keys, size);
  };
  sampleRecords(engine, SAMPLES_MAX, (record, keys) => {
    report(record, keys, keys * (engine.bytesOf(record) - collections.bytesOf(record)));
  });
  // One collection can be most of the data, so large ones are sampled by their size.
  const stepBytes = engine.capacity.treeBytes / SAMPLES_MAX;
  let passedBytes = 0;
  collections.forEach((record, bytes) => {
    passedBytes += bytes;
    if (passedBytes < stepBytes) return;
    report(record, 0, passedBytes);
    passedBytes = 0;
  });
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
