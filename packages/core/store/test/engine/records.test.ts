/**
 * Tests the high bits of the 48-bit counters, which share words with other fields and stay 0 in
 * most tests.
 */
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { Hash64 } from '../../src/digest/hash.js';
import {
  Counter,
  NONE,
  PAGE_NUMBER_MAX,
  Records,
  SNAPSHOT_NUMBER_MAX,
} from '../../src/engine/records.js';

const counter = fc.oneof(
  fc.constantFrom(1, 2 ** 31, 2 ** 32 - 1, 2 ** 32),
  fc.integer({ min: 1, max: 2 ** 48 - 1 }),
);
const fields = fc.record({
  stamp: counter,
  revision: counter,
  version: counter,
  page: fc.nat(PAGE_NUMBER_MAX),
  snapshotNumber: fc.nat(SNAPSHOT_NUMBER_MAX),
});

it('stores and hashes every field, also when a record is reused', () => {
  const records = new Records();
  const property = fc.property(fields, (given) => {
    const record = records.create();
    records.setSnapshotNumber(record, given.snapshotNumber);
    records.setCounter(record, Counter.version, given.version - 1);
    records.setPlace(record, given.page, 5);
    records.append(NONE, record, given.stamp);
    records.renew(record, given.revision, 3, 4);
    expect({
      stamp: records.counter(record, Counter.stamp),
      revision: records.counter(record, Counter.revision),
      version: records.counter(record, Counter.version),
      page: records.pageOf(record),
      snapshotNumber: records.snapshotNumberOf(record),
    }).toEqual(given);
    const [hash, expected] = [new Hash64(), new Hash64()];
    records.hashInto(record, hash);
    expected.startFrom(3, 4);
    for (const value of [given.revision, given.version, given.stamp]) expected.integer(value);
    expect(hash).toEqual(expected);
    records.release(record);
  });
  fc.assert(property);
});
