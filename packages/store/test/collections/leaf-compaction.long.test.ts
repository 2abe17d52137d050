import { expect, it } from '@jest/globals';
import { checkInvariants } from '../../src/index.js';
import { Driver, restore, snapshotOf } from '../support/driver.js';
import { commit, effectFor, numbered } from '../support/effects.js';

const MIB = 2 ** 20;
const KEYS = 8;
const FIELDS = 1500;
const fieldValue = (key: number, field: number) => `${key}:${field}`.padEnd(3000, 'v');

/** Fills hashes in turn, so that every page holds leaves of each. They take 36 MB. */
function filled() {
  const driver = new Driver({ bytesMax: 1024 * MIB });
  driver.session = driver.open();
  for (let field = 0; field < FIELDS; field += 50) {
    for (let key = 0; key < KEYS; key++) {
      const effects = field === 0 ? [effectFor.create(`h${key}`, 'hash')] : [];
      for (let at = field; at < field + 50; at++) {
        effects.push(effectFor.putElement(`h${key}`, numbered(at), fieldValue(key, at)));
      }
      commit(driver, effects);
    }
  }
  return driver;
}

/** The sizes of the buffers that the collections keep alive. */
function bufferSizes(machine): number[] {
  const { byRecord, compaction, memory } = machine.engine.collections;
  const buffers = new Set<ArrayBufferLike>();
  const reached = new Set<object>([byRecord, compaction, memory]);
  for (const next of reached) {
    if (ArrayBuffer.isView(next)) buffers.add(next.buffer);
    else {
      for (const value of next instanceof Map ? next.values() : Object.values(next)) {
        if (typeof value === 'object' && value !== null) reached.add(value);
      }
    }
  }
  return [...buffers].map(({ byteLength }) => byteLength);
}

const sum = (sizes: number[]) => sizes.reduce((total, size) => total + size, 0);

it('keeps large collections in pages, also after a restore', () => {
  const { machine } = filled();
  for (const store of [machine, restore([snapshotOf(machine)], machine.appliedIndex)]) {
    const sizes = bufferSizes(store);
    expect(sum(sizes)).toBeGreaterThan(34 * MIB);
    expect(sum(sizes.filter((size) => size < MIB))).toBeLessThan(9 * MIB);
  }
});

it('frees the pages that deleted collections shared with one that is being edited', () => {
  const driver = filled();
  commit(driver, [effectFor.copy('h0', 'copy')]);
  for (let key = 1; key < KEYS; key++) commit(driver, [effectFor.delete(`h${key}`)]);
  const edited = (field: number) => field % 10 === 0;
  for (let field = 0; field < FIELDS; field += 10) {
    commit(driver, [effectFor.putElement('h0', numbered(field), 'short')]);
  }
  expect(sum(bufferSizes(driver.machine))).toBeLessThan(10 * MIB);

  checkInvariants(driver.machine);
  const view = driver.machine.keyView(0);
  for (const key of ['h0', 'copy']) {
    const { elements } = view.lookup(key, false);
    const expected = Array.from({ length: FIELDS }, (_, at) => [
      numbered(at),
      key === 'h0' && edited(at) ? 'short' : fieldValue(0, at),
    ]);
    expect(elements.range(0, elements.size).join() === expected.join()).toBe(true);
  }
});
