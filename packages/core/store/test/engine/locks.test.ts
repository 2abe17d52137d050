import { asLock, Code, DecodedOp, encodeTransaction, opFor, tagged } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { checkInvariants, SavedEntries } from '../../src/index.js';
import { Driver, restore, scanAll, setOp, snapshotOf } from '../support/driver.js';

const lockOp = (key: string, ttlMs = 10_000) => asLock(setOp(key, 'owner', ttlMs));

function fill(driver: Driver, count: number, value = 'x') {
  const ops = Array.from({ length: count }, (_, n) => setOp(`page:${n}`, value));
  expect(driver.write(ops).exceptions).toEqual([]);
  checkInvariants(driver.machine);
}

/** Takes locks in a new session until one is rejected. */
function lockUntilRejected(driver: Driver, prefix: string) {
  driver.session = 0;
  driver.sequence = 0;
  for (let taken = 0; ; taken++) {
    const [rejection] = driver.write([lockOp(`${prefix}:${taken}`)]).exceptions;
    if (rejection !== undefined) return { taken, code: rejection.code, message: rejection.message };
  }
}

function change(driver: Driver, changes) {
  expect(driver.control({ kind: 'changeSettings', changes, revision: 0 }).code).toBe(Code.OK);
}

describe('a lock', () => {
  it.each([{ entriesMax: 10 }, { bytesMax: 2_000 }])('is not evicted under %j', (limit) => {
    const driver = new Driver(limit);
    driver.write([lockOp('lock'), setOp('plain', 'x', 10_000)]);
    fill(driver, 100);
    expect([driver.get('lock'), driver.get('plain')]).toEqual(['owner', undefined]);
    expect(driver.machine.isWithinLimits()).toBe(true);
  });

  it('stays exempt in a snapshot, even if it is released while that is written', () => {
    const driver = new Driver({ entriesMax: 10 });
    driver.write([lockOp('lock')]);
    const index = driver.machine.appliedIndex;
    const { sequence } = driver;
    driver.machine.beginSnapshot();
    driver.delete('lock');
    driver.machine = restore(scanAll(driver.machine), index);
    driver.sequence = sequence;
    fill(driver, 100);
    expect(driver.get('lock')).toBe('owner');
  });

  it.each([
    ['a plain set', setOp('lock', 'x', 10_000)],
    ['a touch that removes its TTL', opFor.touch('lock', 0)],
  ])('becomes evictable after %s', (_, op) => {
    const driver = new Driver({ entriesMax: 10 });
    driver.write([lockOp('lock'), op]);
    fill(driver, 10);
    expect(driver.get('lock')).toBeUndefined();
  });

  it('makes writes fail that would fit only in its place', () => {
    const driver = new Driver({ bytesMax: 1_000 });
    driver.write([lockOp('lock')]);
    const large = setOp('large', 'x'.repeat(900));
    const requested = encodeTransaction({ conditions: [], ops: [large], elseOps: [] });
    const { exceptions } = driver.write([large, opFor.transaction('large', requested)]);
    expect(exceptions.map(({ code }) => code)).toEqual(Array(2).fill(Code.RESOURCE_EXHAUSTED));
    expect(driver.get('lock')).toBe('owner');
  });
});

describe('the lock quota', () => {
  it('leaves half of the cache to other entries, and locks to other clients', () => {
    const driver = new Driver({ entriesMax: 80 });
    const greedy = lockUntilRejected(driver, 'a');
    expect(greedy).toMatchObject({ taken: 30, code: Code.RESOURCE_EXHAUSTED });
    expect(greedy.message).toContain("this client's share of the lock quota");
    const others = ['b', 'c', 'd', 'e'].map((prefix) => lockUntilRejected(driver, prefix));
    expect(others.map(({ taken }) => taken)).toEqual([7, 2, 1, 0]);
    expect(others[3].message).toContain('the lock quota is used up');
    fill(driver, 100);
    expect([driver.get('page:59'), driver.get('page:60')]).toEqual([undefined, 'x']);
  });

  it('limits bytes too, and is freed by expiry', () => {
    const driver = new Driver({ bytesMax: 4_000 });
    lockUntilRejected(driver, 'a');
    expect(driver.machine.stats().bytes).toBeLessThanOrEqual(1_500);
    driver.clock(10_000);
    expect(driver.write([lockOp('next')]).exceptions).toEqual([]);
  });

  it('keeps and renews held locks after the capacity is lowered below them', () => {
    const driver = new Driver({ entriesMax: 80 });
    const { taken } = lockUntilRejected(driver, 'a');
    change(driver, { entriesMax: 10 });
    fill(driver, 100);
    expect(driver.write([lockOp('a:0')]).exceptions).toEqual([]);
    expect(driver.machine.stats().entries).toBe(taken + 5);
    expect(driver.write([lockOp('new')]).exceptions).toHaveLength(1);
  });
});

describe('after a restart of all nodes', () => {
  it.each([
    ['continue', [undefined, 5_000, 10_000]],
    ['reset', [10_000, 20_000, 10_000]],
  ])('ttl_after_restart %s leaves the TTLs %j', (ttlAfterRestart, expected) => {
    const driver = new Driver({ ttlAfterRestart });
    driver.write([setOp('short', 'x', 10_000), setOp('long', 'x', 20_000), lockOp('lock')]);
    driver.entry({ clusterTimeMs: 15_000, restartLeases: true });
    expect(['short', 'long', 'lock'].map((key) => driver.read(key).ttlMs)).toEqual(expected);
  });
});

it('a replica restored from a snapshot treats locks like one that applied the log', () => {
  const key = fc.nat(11).map((n) => `k${n}`);
  const op = fc.oneof(
    fc.tuple(key, fc.integer({ min: 1, max: 200 })).map(([name, ttlMs]) => lockOp(name, ttlMs)),
    key.map((name) => tagged(lockOp(name), ['t'])),
    key.map((name) => setOp(name, 'x', 100)),
    key.map((name) => opFor.delete(name)),
    fc.tuple(key, fc.nat(2)).map(([name, ttlMs]) => opFor.touch(name, ttlMs * 50)),
    fc.constant(opFor.invalidateTag('t')),
  );
  const step = fc.record({
    ops: fc.array(op, { minLength: 1, maxLength: 4 }),
    restartLeases: fc.boolean(),
    changes: fc.record({
      entriesMax: fc.integer({ min: 1, max: 12 }),
      ttlAfterRestart: fc.constantFrom('reset', 'continue'),
    }),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 25, size: 'max' }), (steps) => {
      const [straight, restored] = [new Driver(), new Driver()];
      for (const { ops, restartLeases, changes } of steps) {
        for (const driver of [straight, restored]) {
          change(driver, changes);
          driver.clusterTimeMs += 20;
          driver.write(ops, { restartLeases });
          checkInvariants(driver.machine);
        }
        restored.machine = restore([snapshotOf(restored.machine)], restored.machine.appliedIndex);
        expect(restored.machine.digest()).toEqual(straight.machine.digest());
      }
    }),
    { numRuns: 15 },
  );
});

it('a ttl read reports the revision, by which holders check their locks', () => {
  const driver = new Driver();
  const { firstRevision } = driver.write([lockOp('lock')]);
  expect(driver.machine.read(DecodedOp.of(opFor.ttl('lock')), 0).revision).toBe(firstRevision);
});

it('a backup of an idle shard has the TTLs that are left when it is taken', () => {
  const driver = new Driver();
  driver.write([setOp('short', 'x', 1_000), setOp('long', 'x', 60_000)]);
  const saved = new SavedEntries(45_000).push(snapshotOf(driver.machine));
  expect(saved.map(({ ttlMs }) => ttlMs)).toEqual([15_000]);
});
