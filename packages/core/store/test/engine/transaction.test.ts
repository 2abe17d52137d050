// A transaction must be atomic, return a result for each op, and return the same response when
// retried.
import {
  Code,
  decodeTransactionResult,
  encodeTransaction,
  type KeyCondition,
  keySpanOf,
  type Op,
  opFor,
  TRANSACTION_VALUE_BYTES_MAX,
  type TransactionResult,
} from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { checkInvariants } from '../../src/index.js';
import { counted, Driver, restore, setOp, snapshotOf, text } from '../support/driver.js';

const { get, increment, touch } = opFor;

interface Requested {
  readonly conditions?: readonly KeyCondition[];
  readonly ops?: readonly Op[];
  readonly elseOps?: readonly Op[];
}

function transaction({ conditions = [], ops = [], elseOps = [] }: Requested): Op {
  return opFor.transaction('{t}', encodeTransaction({ conditions, ops, elseOps }));
}

function run(
  driver: Driver,
  requested: Requested,
): TransactionResult & { code: Code; message: string } {
  const [exception] = driver.write([transaction(requested)]).exceptions;
  checkInvariants(driver.machine);
  const { code = Code.UNSPECIFIED, message = '', result = text('') } = exception ?? {};
  return { code, message, ...decodeTransactionResult(result) };
}

describe('a transaction', () => {
  it('runs all ops under one revision, with a result for each', () => {
    const driver = new Driver();
    driver.set('{t}old', 'was', 50);
    driver.set('{t}gone', 'x');
    const ops = [
      get('{t}old'),
      setOp('{t}old', 'is'),
      get('{t}old'),
      increment('{t}n', { by: -3 }, 70),
      opFor.delete('{t}gone'),
      touch('{t}none', 5),
    ];
    const { code, results, revision, succeeded } = run(driver, { ops });
    expect([code, succeeded, revision]).toEqual([Code.OK, true, 3]);
    expect(results.map(({ found, value }) => [found, Buffer.from(value).toString()])).toEqual([
      [true, 'was'],
      [true, ''],
      [true, 'is'],
      [true, ''],
      [true, ''],
      [false, ''],
    ]);
    expect(results[0]).toMatchObject({ revision: 1, version: 1, ttlMs: 50 });
    expect(results[3]).toMatchObject({ count: -3, ttlMs: 70 });
    const revisions = ['{t}old', '{t}n', '{t}gone'].map((key) => driver.read(key).revision);
    expect(revisions).toEqual([3, 3, 0]);
    expect(driver.set('{t}next', 'x').firstRevision).toBe(4);
  });

  it.each<[string, KeyCondition, KeyCondition]>([
    ['existence', { key: '{t}a', exists: true }, { key: '{t}a', exists: false }],
    ['absence', { key: '{t}b', exists: false }, { key: '{t}b', exists: true }],
    ['a revision', { key: '{t}a', revision: 2 }, { key: '{t}a', revision: 1 }],
    ['no revision', { key: '{t}b', revision: 0 }, { key: '{t}a', revision: 0 }],
    ['a version', { key: '{t}a', version: 2 }, { key: '{t}a', version: 3 }],
    ['a value', { key: '{t}a', value: text('two') }, { key: '{t}a', value: text('one') }],
    ['no value', { key: '{t}b', version: 0 }, { key: '{t}b', value: text('') }],
  ])('depends on %s', (_name, met, unmet) => {
    const driver = new Driver();
    driver.set('{t}a', 'one');
    driver.set('{t}a', 'two');
    const requested = { ops: [setOp('{t}c', 'then')], elseOps: [setOp('{t}c', 'else')] };
    expect(run(driver, { ...requested, conditions: [met] }).succeeded).toBe(true);
    expect(driver.get('{t}c')).toBe('then');
    expect(run(driver, { ...requested, conditions: [met, unmet] }).succeeded).toBe(false);
    expect(driver.get('{t}c')).toBe('else');
  });

  it('sees no key that has expired', () => {
    const driver = new Driver();
    driver.set('{t}a', 'one', 10);
    driver.clusterTimeMs += 10;
    const conditions = [{ key: '{t}a', exists: false }];
    expect(run(driver, { conditions, ops: [get('{t}a')] })).toMatchObject({
      succeeded: true,
      results: [{ found: false }],
    });
  });

  it('changes nothing when an op is rejected, and names that op', () => {
    const driver = new Driver();
    driver.set('{t}word', 'seven');
    const ops = [setOp('{t}a', 'x'), increment('{t}word', {})];
    const message = 'op 1: the value is no integer that can be counted; nothing was changed';
    expect(run(driver, { ops })).toMatchObject({ code: Code.INVALID_ARGUMENT, message });
    const conditions = [{ key: '{t}word', exists: false }];
    expect(run(driver, { conditions, elseOps: ops }).message).toBe(`else ${message}`);
    const bounded = [setOp('{t}a', 'x'), increment('{t}n', { by: -1, min: 0 })];
    expect(run(driver, { ops: bounded })).toMatchObject({
      code: Code.CONDITION_FAILED,
      message: 'op 1: the sum is out of its bounds; nothing was changed',
    });
    expect([driver.get('{t}a'), driver.machine.stats().revision]).toEqual([undefined, 1]);
  });

  it('evicts other keys to fit its writes, never its own', () => {
    const driver = new Driver({ entriesMax: 3 });
    for (const key of ['{t}a', '{t}b', '{t}c']) driver.set(key, key);
    run(driver, { ops: [get('{t}a'), setOp('{t}d', 'd'), setOp('{t}e', 'e'), get('{t}b')] });
    expect(['a', 'b', 'c', 'd', 'e'].filter((key) => driver.read(`{t}${key}`).found)).toEqual([
      'b',
      'd',
      'e',
    ]);
    const four = ['1', '2', '3', '4'].map((key) => setOp(`{t}${key}`, key));
    const message = 'op 3: the cache has no room for it; nothing was changed';
    expect(run(driver, { ops: four })).toMatchObject({ code: Code.RESOURCE_EXHAUSTED, message });
    expect(driver.machine.stats().entries).toBe(3);
  });

  it('can reuse space that it frees under noeviction', () => {
    const size = counted(4, 10);
    const driver = new Driver({ eviction: 'noeviction', bytesMax: 2 * size });
    const value = '0123456789';
    driver.set('{t}a', value);
    driver.set('{t}b', value);
    expect(run(driver, { ops: [setOp('{t}c', value)] }).code).toBe(Code.RESOURCE_EXHAUSTED);
    const ops = [setOp('{t}c', value), opFor.delete('{t}a')];
    expect(run(driver, { ops }).code).toBe(Code.OK);
    expect([driver.get('{t}a'), driver.get('{t}c')]).toEqual([undefined, value]);
  });

  it('has a size limit on the values it returns', () => {
    const driver = new Driver();
    const value = 'v'.repeat(TRANSACTION_VALUE_BYTES_MAX / 2);
    for (const key of ['{t}a', '{t}b']) driver.set(key, value);
    driver.set('{t}c', 'c');
    const ops = [get('{t}a'), get('{t}b')];
    expect(run(driver, { ops }).results).toHaveLength(2);
    expect(run(driver, { ops: [...ops, get('{t}c')] })).toMatchObject({
      code: Code.RESOURCE_EXHAUSTED,
      message: 'op 2: the values have more than 262144 bytes together; nothing was changed',
    });
  });

  it('expires its keys in the same order on all replicas', () => {
    const driver = new Driver();
    const names = Array.from({ length: 100 }, (_, at) => `{t}${(at * 37) % 100}`);
    for (let round = 0; round < 25; round++) {
      run(driver, { ops: names.map((name) => setOp(`${name}.${round}`, 'x', 9)) });
    }
    const { appliedIndex } = driver.machine;
    // A restore inserts TTLs into the heap in LRU order, not in write order.
    const hints = names.map((name) => `${name}.24`).toReversed();
    driver.entry({ recencyHints: hints.map(keySpanOf) });
    const restored = restore([snapshotOf(driver.machine)], appliedIndex + 1);
    driver.clock(9);
    restored.apply(appliedIndex + 2, driver.log.at(-1)!, undefined);
    expect(driver.machine.stats().entries).toBe(500);
    expect(restored.digest()).toEqual(driver.machine.digest());
  });

  it('has its response cached, also in snapshots', () => {
    const driver = new Driver();
    driver.set('{t}a', 'one');
    const response = run(driver, { ops: [get('{t}a'), setOp('{t}a', 'two')] });
    const { appliedIndex } = driver.machine;
    const restored = restore([snapshotOf(driver.machine)], appliedIndex);
    expect(restored.digest()).toEqual(driver.machine.digest());
    const log = driver.log.at(-1)!;
    for (const machine of [driver.machine, restored]) {
      const [again] = machine.apply(appliedIndex + 1, log, undefined).responses;
      const result = decodeTransactionResult(again?.exceptions[0]?.result ?? text(''));
      expect(response).toMatchObject(result);
    }
    expect(driver.read('{t}a')).toMatchObject({ version: 2 });
  });
});
