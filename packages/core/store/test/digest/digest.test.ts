import { describe, expect, it } from '@jest/globals';
import { Store } from '../../src/store.js';
import { Driver, setOp } from '../support/driver.js';

function sumOf({ machine }: Driver): readonly number[] {
  if (!(machine instanceof Store)) throw new Error('not a store');
  return [machine.engine.sum.high, machine.engine.sum.low];
}

describe('the digest of records', () => {
  it('is the same in every release that writes this format', () => {
    const driver = new Driver();
    driver.write([setOp('a', '1'), setOp('b', 'three'), setOp('c', 'x'.repeat(300), 5_000)]);
    driver.write([setOp('a', '', 0, true), setOp('ключ', 'value'), setOp('🔑', '')]);
    expect(sumOf(driver)).toEqual([1_034_004_840, -792_053_866]);
  });

  it('is also stable when counters exceed 32 bits', () => {
    const driver = new Driver();
    if (!(driver.machine instanceof Store)) throw new Error('not a store');
    driver.machine.engine.revision = 2 ** 33;
    driver.write([setOp('a', '1')]);
    driver.machine.engine.list.moves = 2 ** 34 + 5;
    driver.write([setOp('a', '2'), setOp('b', '3', 1_000)]);
    expect(sumOf(driver)).toEqual([2_075_549_886, 26_120_029]);
  });
});
