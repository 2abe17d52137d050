/** Migrates all slots from one store to another while collections change. */
import { BASE_FORMAT, Code, FeatureFormat } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { checkInvariants } from '../../src/index.js';
import type { Store } from '../../src/store.js';
import { restore, snapshotOf } from '../support/driver.js';
import { EffectModel } from '../support/effect-model.js';
import { commit, contentsOf, effectFor, largeHash, numbered } from '../support/effects.js';
import { Migration } from '../support/migration.js';
import { seeded } from '../support/random.js';

it.each([1, 2, 3, 4])('moves the final state of randomly changing keys: seed %d', (seed) => {
  const random = seeded(seed);
  const model = new EffectModel(random);
  const migration = new Migration();
  const { source, target } = migration;
  for (let step = 0; step < 300; step++) {
    commit(source, model.change());
    if (step === 100) migration.begin();
    if (step >= 100) expect(migration.copy(1 + random(8))).toBe(Code.OK);
    if (step === 200)
      target.machine = restore([snapshotOf(target.machine)], target.machine.appliedIndex);
  }
  expect(migration.finish()).toBe(Code.OK);
  expect(contentsOf(target.machine)).toEqual(model.contents());
  expect(target.machine.stats().bytes).toBe(source.machine.stats().bytes);
  checkInvariants(target.machine);
});

it.each([false, true])('moves the mark that lets a flush remove a lock: %s', (isImplied) => {
  const migration = new Migration();
  const { source, target } = migration;
  commit(source, [effectFor.lock('k', 'v', 60_000, isImplied)]);
  migration.begin();
  expect(migration.finish()).toBe(Code.OK);
  expect(migration.formatMax).toBe(isImplied ? FeatureFormat.keptLocks : BASE_FORMAT);
  target.machine = restore([snapshotOf(target.machine)], target.machine.appliedIndex);
  commit(target, [effectFor.flush(0, true)]);
  expect(Object.keys(contentsOf(target.machine))).toEqual(isImplied ? [] : ['k']);
});

it('catches up with a large collection that changes between all chunks', () => {
  const size = 60_000;
  const random = seeded(1);
  const migration = new Migration();
  const { source, target } = migration;
  commit(source, largeHash('queue', size));
  const { bytes } = source.machine.stats();
  migration.begin();
  let next = size;
  for (let steps = 0; steps === 0 || !migration.isAtEnd; steps++) {
    expect(steps).toBeLessThan(40);
    const effects = [effectFor.deleteElements('queue', 0, 100)];
    for (let at = 0; at < 100; at++)
      effects.push(effectFor.putElement('queue', numbered(next++), ''));
    for (let at = 0; at < 20; at++) {
      effects.push(effectFor.putElement('queue', numbered(next - random(size)), 'changed'));
    }
    commit(source, effects);
    migration.copy();
  }
  expect(migration.finish()).toBe(Code.OK);
  expect(migration.sentBytes).toBeLessThan(bytes);
  expect(contentsOf(target.machine)['queue'] === contentsOf(source.machine)['queue']).toBe(true);
  checkInvariants(target.machine);
});

it('keeps few old leaves of the collections that it has sent while it sends other keys', () => {
  const bytesMax = 8 << 20;
  const [hashes, size] = [8, 8000];
  const random = seeded(1);
  const migration = new Migration({ eviction: 'noeviction', bytesMax });
  const { source, target } = migration;
  for (let at = 0; at < hashes; at++) commit(source, largeHash(`hash${at}`, size));
  commit(
    source,
    Array.from({ length: 20_000 }, (_, at) => effectFor.put(`string${at}`, 'v')),
  );
  const { memory } = (source.machine as Store).engine.collections;
  const { usedBytes } = memory;
  migration.begin();
  while (target.machine.stats().entries <= hashes) migration.copy(100);
  let keptBytes = 0;
  for (let step = 0; step < 150; step++) {
    const edit = () =>
      effectFor.putElement(`hash${random(hashes)}`, numbered(random(size)), 'other');
    commit(source, [edit(), edit(), edit(), edit()]);
    expect(migration.copy(100)).toBe(Code.OK);
    keptBytes = Math.max(keptBytes, memory.usedBytes - usedBytes);
  }
  expect(keptBytes).toBeGreaterThan(bytesMax / 64);
  expect(keptBytes).toBeLessThan(bytesMax / 16);
  expect(migration.finish()).toBe(Code.OK);
  expect(contentsOf(target.machine)).toEqual(contentsOf(source.machine));
});
