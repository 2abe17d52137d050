// What a snapshot in progress keeps in memory while its keys change.
import { describe, expect, it } from '@jest/globals';
import { checkInvariants } from '../../src/index.js';
import type { Store } from '../../src/store.js';
import { Driver, restore, scanAll } from '../support/driver.js';
import { commit, effectFor, largeHash, numbered } from '../support/effects.js';
import { seeded } from '../support/random.js';

const KIB = 1024;
const KEYS = 400;
const VALUE_BYTES = 10_000;

function filled() {
  const driver = new Driver();
  driver.session = driver.open();
  const put = (key: number, letter: string, bytes = VALUE_BYTES): void =>
    commit(driver, [effectFor.put(`k${key}`, letter.repeat(bytes))]);
  for (let key = 0; key < KEYS; key++) put(key, 'a');
  return { driver, machine: driver.machine as Store, put };
}

function expectRestorable(chunks: Uint8Array[], digest: { readonly index: number }): void {
  const replica = restore(chunks, digest.index);
  checkInvariants(replica);
  expect(replica.digest()).toEqual(digest);
}

describe('strings', () => {
  it('are kept once, however often they are overwritten', () => {
    const { machine, put } = filled();
    const digest = machine.digest();
    const { allocated } = machine.engine.pages;
    machine.beginSnapshot();
    for (let at = 0; at < 1500; at++) put(at % 10, 'b', VALUE_BYTES + (at % 7) * 100);
    expect(Math.round(machine.snapshotBytes / VALUE_BYTES)).toBe(10);
    expect(machine.engine.pages.allocated).toBeLessThan(allocated + 7000 * KIB);
    expectRestorable(scanAll(machine), digest);
    expect(machine.engine.list.keptBytes).toBe(0);
  });

  it('are not copied when only their TTL changes', () => {
    const { driver, machine } = filled();
    machine.beginSnapshot();
    for (let key = 0; key < 100; key++) commit(driver, [effectFor.expire(`k${key}`, 5000)]);
    expect(machine.snapshotBytes).toBeLessThan(VALUE_BYTES);
  });

  it('survive compaction, whether or not their key still has them', () => {
    const { driver, machine, put } = filled();
    for (let key = KEYS; key < 4 * KEYS; key++) put(key, 'a');
    for (let key = 0; key < KEYS; key++) commit(driver, [effectFor.expire(`k${4 * key}`, 5000)]);
    const digest = machine.digest();
    machine.beginSnapshot();
    const chunks = [machine.scanSnapshot(3 * KEYS * VALUE_BYTES)];
    for (let key = 0; key < KEYS; key++) {
      commit(driver, [
        key % 2 ? effectFor.expire(`k${4 * key}`, 0) : effectFor.put(`k${4 * key}`, ''),
      ]);
    }
    const { allocated } = machine.engine.pages;
    for (let key = 0; key < 4 * KEYS; key++) {
      if (key % 4 !== 0) commit(driver, [effectFor.delete(`k${key}`)]);
    }
    expect(machine.engine.pages.allocated).toBeLessThan(allocated * 0.7);
    checkInvariants(machine);
    expectRestorable([...chunks, ...scanAll(machine)], digest);
    checkInvariants(machine);
  });

  it('cost nothing after a flush, until new keys take their place', () => {
    const { driver, machine, put } = filled();
    machine.beginSnapshot();
    commit(driver, [effectFor.flush(0)]);
    expect(machine.stats().entries).toBe(0);
    expect(machine.snapshotBytes).toBeLessThan(VALUE_BYTES);
    for (let key = 0; key < 50; key++) put(key, 'b');
    expect(Math.round(machine.snapshotBytes / VALUE_BYTES)).toBe(50);
  });

  it('are written before their turn once they exceed the threshold', () => {
    const { machine, put } = filled();
    const digest = machine.digest();
    machine.beginSnapshot(5 * VALUE_BYTES);
    const chunks: Uint8Array[] = [];
    // In LRU order, the snapshot would reach these keys last.
    for (let key = KEYS - 1; key >= KEYS / 2; key--) {
      put(key, 'b');
      chunks.push(machine.scanSnapshot(VALUE_BYTES));
      expect(machine.snapshotBytes).toBeLessThan(6 * VALUE_BYTES);
    }
    expectRestorable([...chunks, ...scanAll(machine)], digest);
  });
});

describe('a large collection', () => {
  const FIELDS = 20_000;

  function edited(edits: number, earlyAboveBytes?: number) {
    const driver = new Driver();
    driver.session = driver.open();
    commit(driver, largeHash('hash', FIELDS));
    const { machine } = driver;
    const digest = machine.digest();
    machine.beginSnapshot(earlyAboveBytes);
    const random = seeded(1);
    for (let at = 0; at < edits; at++) {
      commit(driver, [effectFor.putElement('hash', numbered(random(FIELDS)), 'other')]);
    }
    return { digest, machine };
  }

  it('costs the leaves that were edited', () => {
    const { machine } = edited(10);
    expect(machine.snapshotBytes).toBeGreaterThan(25 * KIB);
    expect(machine.snapshotBytes).toBeLessThan(50 * KIB);
  });

  it('reserves memory for the keys that change while it is written, and frees it evenly', () => {
    const { machine } = edited(0, 1000);
    const reserves = [1, 2, 3, 4].map(
      () => machine.scanSnapshot(60 * KIB) && machine.snapshotBytes,
    );
    expect(reserves.map((bytes) => Math.round(bytes / 400))).toEqual([4, 3, 2, 1]);
  });

  it('costs less with each part that is written', () => {
    const { digest, machine } = edited(500);
    const before = machine.snapshotBytes;
    const first = machine.scanSnapshot(150 * KIB);
    expect(machine.snapshotBytes / before).toBeCloseTo(0.5, 1);
    expectRestorable([first, ...scanAll(machine)], digest);
    expect((machine as Store).engine.list.keptBytes).toBe(0);
  });
});
