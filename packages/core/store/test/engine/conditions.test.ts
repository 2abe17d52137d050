// A conditional write that fails must change nothing, report the key's current revision, and return
// the same response when retried.
import { Code, opFor, provided } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { Driver, restore, setOp, snapshotOf } from '../support/driver.js';

const unmet = (index: number, revision: number) => {
  return { index, code: Code.CONDITION_FAILED, message: '', revision };
};

describe('a set', () => {
  it('with ifAbsent succeeds once', () => {
    const driver = new Driver();
    const op = provided(setOp('a', 'one'), { ifAbsent: true });
    expect(driver.write([op]).exceptions).toEqual([]);
    const revision = driver.read('a').revision;
    expect(driver.write([provided(setOp('a', 'two'), { ifAbsent: true })]).exceptions).toEqual([
      unmet(0, revision),
    ]);
    expect(driver.read('a')).toMatchObject({ revision, version: 1 });
  });

  it('with ifPresent succeeds only on a key that has not expired', () => {
    const driver = new Driver();
    const op = provided(setOp('a', 'two'), { ifPresent: true });
    expect(driver.write([op]).exceptions).toEqual([unmet(0, 0)]);
    driver.set('a', 'one', 10);
    expect(driver.write([op]).exceptions).toEqual([]);
    driver.set('a', 'one', 10);
    driver.clusterTimeMs += 11;
    expect(driver.write([op]).exceptions).toEqual([unmet(0, 0)]);
  });

  it('with ifRevision overwrites only that revision, also within a batch', () => {
    const driver = new Driver();
    driver.set('a', 'one');
    const { revision } = driver.read('a');
    const swap = (value: string) => provided(setOp('a', value), { ifRevision: revision });
    expect(driver.write([swap('two'), swap('three')]).exceptions).toEqual([unmet(1, revision + 1)]);
    expect(
      driver.write([provided(opFor.delete('a'), { ifRevision: revision })]).exceptions,
    ).toEqual([unmet(0, revision + 1)]);
  });
});

describe('a cached CONDITION_FAILED response', () => {
  it('is included in snapshots', () => {
    const driver = new Driver();
    driver.write([provided(setOp('a', 'two'), { ifPresent: true })]);
    const { appliedIndex } = driver.machine;
    const restored = restore([snapshotOf(driver.machine)], appliedIndex);
    expect(restored.digest()).toEqual(driver.machine.digest());
  });
});
