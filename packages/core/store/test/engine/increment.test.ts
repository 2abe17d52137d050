// An increment must update its counter atomically, respect its bounds, and return the same response
// when retried.
import { COUNT_MAX, COUNT_MIN, Code, type IncrementInput, opFor } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { batchOf, Driver, restore, setOp, snapshotOf } from '../support/driver.js';

function count(driver: Driver, step: IncrementInput = {}, ttlMs?: number | null): unknown[] {
  const { exceptions } = driver.write([opFor.increment('n', step, ttlMs)]);
  expect(exceptions).toHaveLength(1);
  const [{ code, counted } = { code: Code.UNSPECIFIED, counted: undefined }] = exceptions;
  return [code, counted?.count, counted?.ttlMs];
}

describe('an increment', () => {
  it('adds to the current value, stored as text', () => {
    const driver = new Driver();
    expect(count(driver)).toEqual([Code.OK, 1, undefined]);
    expect(count(driver, { by: 41 })).toEqual([Code.OK, 42, undefined]);
    expect(count(driver, { by: -50 })).toEqual([Code.OK, -8, undefined]);
    expect(driver.get('n')).toBe('-8');
    expect(driver.read('n')).toMatchObject({ revision: 3, version: 3 });
    driver.set('n', '7');
    expect(count(driver)).toEqual([Code.OK, 8, undefined]);
  });

  it('starts from the given initial value', () => {
    const driver = new Driver();
    expect(count(driver, { by: 5, initial: 100 })).toEqual([Code.OK, 105, undefined]);
    expect(count(driver, { by: 5, initial: 100 })).toEqual([Code.OK, 110, undefined]);
  });

  it('changes nothing if the result is out of bounds or range', () => {
    const driver = new Driver();
    const failed = Code.CONDITION_FAILED;
    expect(count(driver, { by: 3, max: 2 })).toEqual([failed, 0, undefined]);
    expect(driver.get('n')).toBeUndefined();
    expect(count(driver, { by: 2, max: 2 })).toEqual([Code.OK, 2, undefined]);
    expect(count(driver, { max: 2 })).toEqual([failed, 2, undefined]);
    expect(count(driver, { by: -3, min: 0 })).toEqual([failed, 2, undefined]);
    expect(count(driver, { by: Number.MAX_SAFE_INTEGER })).toEqual([failed, 2, undefined]);
    expect(driver.read('n')).toMatchObject({ revision: 1, version: 1 });
  });

  it('keeps an existing key’s TTL unless renewTtl is set', () => {
    const driver = new Driver();
    expect(count(driver, {}, 100)).toEqual([Code.OK, 1, 100]);
    driver.clusterTimeMs += 40;
    expect(count(driver, {}, 100)).toEqual([Code.OK, 2, 60]);
    expect(count(driver, { max: 2 }, 100)).toEqual([Code.CONDITION_FAILED, 2, 60]);
    expect(count(driver, { renewTtl: true }, 100)).toEqual([Code.OK, 3, 100]);
    expect(count(driver, { renewTtl: true })).toEqual([Code.OK, 4, 100]);
    expect(count(driver, { renewTtl: true }, null)).toEqual([Code.OK, 5, undefined]);
    expect(count(driver, {}, 100)).toEqual([Code.OK, 6, undefined]);
    driver.set('n', '9', 10);
    driver.clusterTimeMs += 11;
    expect(count(driver, {}, 100)).toEqual([Code.OK, 1, 100]);
  });

  it('rejects a value that is not an integer', () => {
    const driver = new Driver();
    driver.set('n', 'seven');
    const { exceptions } = driver.write([opFor.increment('n', {})]);
    const message = 'the value is no integer that can be counted';
    expect(exceptions).toEqual([{ index: 0, code: Code.INVALID_ARGUMENT, message, revision: 0 }]);
    expect(driver.get('n')).toBe('seven');
  });

  it('takes the next revision among the ops of its batch', () => {
    const driver = new Driver();
    const ops = [setOp('a', '1'), opFor.increment('n', {}), setOp('b', '2')];
    const { exceptions, firstRevision } = driver.write(ops);
    expect([firstRevision, exceptions.map(({ index }) => index)]).toEqual([1, [1]]);
    const revisions = ['a', 'n', 'b'].map((key) => driver.read(key).revision);
    expect(revisions).toEqual([1, 2, 3]);
    expect(driver.write([opFor.increment('n', {})]).firstRevision).toBe(4);
  });

  it('keeps its response across a snapshot', () => {
    const driver = new Driver();
    count(driver, {}, 100);
    const { appliedIndex } = driver.machine;
    const restored = restore([snapshotOf(driver.machine)], appliedIndex);
    expect(restored.digest()).toEqual(driver.machine.digest());
  });
});

describe('a 64-bit increment', () => {
  const beyond = 2n ** 53n;
  const [done, failed] = [Code.OK, Code.CONDITION_FAILED];

  it('is exact on both sides of the safe integer limit', () => {
    const driver = new Driver();
    driver.set('n', '9007199254740990');
    expect(count(driver, { by: 1, max: COUNT_MAX })).toEqual([done, 2 ** 53 - 1, undefined]);
    expect(count(driver, { by: 2, max: COUNT_MAX })).toEqual([done, beyond + 1n, undefined]);
    expect(driver.get('n')).toBe('9007199254740993');
    expect(count(driver, { by: -3, max: COUNT_MAX })).toEqual([done, 2 ** 53 - 2, undefined]);
    expect(count(driver, { by: -(2n ** 54n) })).toEqual([done, -beyond - 2n, undefined]);
  });

  it('stops at its bounds and the int64 range, returning the current count', () => {
    const driver = new Driver();
    expect(count(driver, { initial: COUNT_MAX, by: 0 })).toEqual([done, COUNT_MAX, undefined]);
    expect(count(driver, { max: COUNT_MAX })).toEqual([failed, COUNT_MAX, undefined]);
    expect(count(driver, { by: COUNT_MAX })).toEqual([failed, COUNT_MAX, undefined]);
    expect(count(driver, { min: COUNT_MIN, max: 5 })).toEqual([failed, COUNT_MAX, undefined]);
    expect(count(driver, { by: COUNT_MIN })).toEqual([done, -1, undefined]);
    expect(count(driver, { by: COUNT_MIN })).toEqual([failed, -1, undefined]);
    expect(count(driver, { by: COUNT_MIN + 1n })).toEqual([done, COUNT_MIN, undefined]);
    expect(count(driver, { by: -1, min: COUNT_MIN })).toEqual([failed, COUNT_MIN, undefined]);
    expect(driver.read('n')).toMatchObject({ revision: 3, version: 3 });
  });

  it('is required for large counters; others behave as in older releases', () => {
    const driver = new Driver();
    driver.set('n', String(2 ** 53 - 1));
    expect(count(driver)).toEqual([failed, 2 ** 53 - 1, undefined]);
    driver.set('n', String(beyond));
    expect(count(driver, { by: -1 })).toEqual([Code.INVALID_ARGUMENT, undefined, undefined]);
    expect(count(driver, { by: -1, max: beyond })).toEqual([done, 2 ** 53 - 1, undefined]);
    driver.set('n', '9223372036854775808');
    expect(count(driver, { by: COUNT_MIN })[0]).toBe(Code.INVALID_ARGUMENT);
  });

  it('returns the same response on retry, also after a restore', () => {
    const driver = new Driver();
    const first = driver.write([opFor.increment('n', { by: beyond + 1n })]);
    expect(first.exceptions).toMatchObject([{ code: done, counted: { count: beyond + 1n } }]);
    const bytes = snapshotOf(driver.machine);
    const restored = restore([bytes], driver.machine.appliedIndex);
    expect(restored.digest()).toEqual(driver.machine.digest());
    driver.machine = restored;
    const again = driver.entry({ envelopes: [driver.envelope({})] }, [batchOf([setOp('x', '')])]);
    expect(again.responses).toEqual([first]);
    expect(driver.get('n')).toBe(String(beyond + 1n));
  });
});
