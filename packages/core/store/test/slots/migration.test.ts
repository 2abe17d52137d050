/** Memory limits, key counts and flushes while slots migrate. */
import { Code, SLOT_COUNT, slotOfKey, storedKeyOf } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { checkInvariants } from '../../src/index.js';
import { MIGRATION_CHUNK_BYTES } from '../../src/limits.js';
import { Driver, restore, snapshotOf } from '../support/driver.js';
import { commit, contentsOf, effectFor, largeHash } from '../support/effects.js';
import { Migration } from '../support/migration.js';

const small = { eviction: 'lru', bytesMax: 64 * 1024, valueBytesMax: 1024 } as const;
const budget = (slots: number) => ({ kind: 'setBudget', slots, partner: 0, pool: 0 }) as const;

describe('a budget', () => {
  it('grows with an import, also across a snapshot, and keeps the memory afterwards', () => {
    const migration = new Migration(small);
    const { source, target } = migration;
    commit(source, largeHash('h', 2000));
    target.control(budget(1));
    migration.begin();
    while (!migration.isAtEnd) {
      migration.copy(2);
      const digest = target.machine.digest();
      target.machine = restore([snapshotOf(target.machine)], target.machine.appliedIndex);
      expect(target.machine.digest()).toEqual(digest);
      target.clock(0);
    }
    expect(target.machine.slotsNeeded()).toBe(0);
    expect(migration.finish()).toBe(Code.OK);
    target.clock(0);
    expect(contentsOf(target.machine)).toEqual(contentsOf(source.machine));
    const slots = 1 + Math.round(source.machine.slotsNeeded());
    expect(target.machine.slots.state.grant).toMatchObject({ slots, imported: { bytes: 0 } });
  });

  it('is not given by entries of older formats, which evict as they always did', () => {
    const migration = new Migration({ entriesMax: 160 }, 64);
    const { source, target } = migration;
    for (let at = 0; at < 30; at++) source.set(`{${keyBelow(64)}}${at}`, 'value');
    migration.begin();
    migration.finish();
    expect(target.machine.stats()).toMatchObject({ entries: 10, evictions: 20 });
  });

  it('that was raised applies to the control ops of the very next entry', () => {
    const driver = new Driver({ ...small, entriesMax: SLOT_COUNT });
    driver.control(budget(2));
    driver.session = driver.open();
    driver.control(budget(4));
    commit(
      driver,
      ['a', 'b', 'c', 'd'].map((key) => effectFor.put(key, 'value')),
    );
    expect(driver.machine.stats()).toMatchObject({ entries: 4, evictions: 0 });
  });
});

it.each([
  ['before', []],
  ['during', [undefined]],
])('tells all watchers that begin %s an import of the keys %j', (when, expected) => {
  const migration = new Migration();
  const { source, target } = migration;
  const missed = [];
  const observer = { wants: () => 'nothing', changed: () => {}, missed: (key) => missed.push(key) };
  source.set('key', 'value');
  if (when === 'before') target.machine.watchChanges(observer);
  migration.begin();
  migration.copy();
  if (when === 'during') target.machine.watchChanges(observer);
  migration.finish();
  expect(missed).toStrictEqual(expected);
});

describe('the size of a database', () => {
  it('counts a migrating key only in the shard that serves it', () => {
    const migration = new Migration();
    const { source, target } = migration;
    const sizes = () =>
      [source, target].flatMap(({ machine }) => {
        checkInvariants(machine);
        return [machine.keyView(0).size(0), machine.keyView(0).size(3), machine.keyCount()];
      });
    commit(
      source,
      ['a', 'b', storedKeyOf(3, 'a')].map((key) => effectFor.put(key, 'value')),
    );
    migration.begin();
    migration.copy();
    target.machine = restore([snapshotOf(target.machine)], target.machine.appliedIndex);
    expect(sizes()).toEqual([2, 1, 3, 0, 0, 0]);
    commit(source, [effectFor.flush(3)], [effectFor.delete('b')]);
    expect(sizes()).toEqual([1, 0, 1, 0, 0, 0]);
    migration.give();
    expect(migration.finish()).toBe(Code.OK);
    expect(sizes()).toEqual([0, 0, 0, 1, 0, 1]);
  });
});

describe('a flush', () => {
  it('in the target restarts the import if it deletes a copy, which the source may serve', () => {
    const migration = new Migration();
    commit(migration.source, largeHash('h', 5));
    migration.begin();
    migration.copy();
    commit(migration.target, [effectFor.flush(0)]);
    expect(migration.finish()).toBe(Code.ABORTED);
    checkInvariants(migration.target.machine);
  });

  it('in the target lets the import continue if the database has no copies', () => {
    const migration = new Migration();
    commit(migration.source, largeHash('h', 5));
    migration.begin();
    migration.copy();
    commit(migration.target, [effectFor.flush(1)]);
    expect(migration.finish()).toBe(Code.OK);
    expect(Object.keys(contentsOf(migration.target.machine))).toEqual(['h']);
  });

  it('in the source deletes the copies, even half a collection, but no later write', () => {
    const migration = new Migration();
    const { source, target } = migration;
    commit(source, [effectFor.put('a', 'old'), effectFor.put('b', 'old')], largeHash('h', 12_000));
    migration.begin();
    migration.copy();
    expect(migration.isAtEnd).toBe(false);
    commit(source, [effectFor.flush(0)], [effectFor.put('b', 'new')]);
    expect(migration.finish()).toBe(Code.OK);
    expect(contentsOf(target.machine)).toEqual({ b: 'string until 0: new' });
  });
});

describe('a collection whose TTL is extended', () => {
  function extended(eviction: 'lru' | 'noeviction'): Migration {
    const migration = new Migration({ eviction });
    commit(migration.source, largeHash('h', 500, 10));
    migration.begin();
    migration.copy();
    commit(migration.source, [effectFor.expire('h', 1000)]);
    migration.target.clock(10);
    return migration;
  }

  it.each(['lru', 'noeviction'] as const)('is sent again if its copy expired: %s', (eviction) => {
    const migration = extended(eviction);
    migration.source.clock(10);
    expect(migration.finish()).toBe(Code.OK);
    expect(contentsOf(migration.target.machine)).toEqual(contentsOf(migration.source.machine));
  });

  it.each(['lru', 'noeviction'] as const)('restarts the import if too late: %s', (eviction) => {
    const migration = extended(eviction);
    expect(migration.copy()).toBe(Code.ABORTED);
    expect(migration.finish()).toBe(Code.ABORTED);
  });
});

it('sends a large value in a chunk of its own, which fits in a log entry', () => {
  const migration = new Migration();
  const { source, target } = migration;
  const large = 'x'.repeat(2 * MIGRATION_CHUNK_BYTES);
  source.set('first', 'x'.repeat(MIGRATION_CHUNK_BYTES - 1000));
  source.set('large', large);
  source.set('last', 'value');
  migration.begin();
  expect(migration.finish()).toBe(Code.OK);
  expect(Math.max(...target.log.map((entry) => entry.length))).toBeLessThan(large.length + 1000);
  expect([target.get('large')?.length, target.machine.keyCount()]).toEqual([large.length, 3]);
});

function keyBelow(end: number): string {
  for (let at = 0; ; at++) if (slotOfKey(`k${at}`) < end) return `k${at}`;
}
