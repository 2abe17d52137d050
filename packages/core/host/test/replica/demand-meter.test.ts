// A shard's growth counts what clients write, however its budget changes meanwhile.
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { DemandMeter } from '../../src/replica/demand-meter.js';

/** A full shard in which each key takes one slot. */
function fullShard() {
  const stats = { entries: 500, evictions: 0 };
  const store = {
    slots: { count: 512, state: { map: {} } },
    stats: () => stats,
    slotsNeeded: () => stats.entries,
    isWithinLimits: () => true,
    coldKeys: () => ({ ageMs: 0, warmSlots: 0 }),
    slotsPerNode: () => 1024,
    slotsPinned: () => 0,
  };
  const loanWait = { demand: () => ({ waiting: 0, wanted: 0 }), forget: () => undefined };
  const meter = new DemandMeter({ store, clusterClock: { stamp: (ms) => ms } }, loanWait);
  let nowMs = 0;
  meter.sample(nowMs);
  return {
    /** Adds keys, loses `cut` keys to a lower budget, and returns the growth after a sample. */
    step(added, cut, migration = undefined) {
      stats.evictions += added + cut;
      stats.entries -= cut;
      if (cut > 0 || migration) store.slots.state = { ...store.slots.state, ...migration };
      nowMs += 100;
      meter.sample(nowMs);
      return meter.read(nowMs).growthSlots;
    },
  };
}

it('counts every write, and no key that a plan evicts', () => {
  const step = fc.tuple(fc.constantFrom(0, 1, 30, 2000), fc.constantFrom(0, 1, 40));
  fc.assert(
    fc.property(fc.array(step, { maxLength: 10 }), (steps) => {
      const shard = fullShard();
      let written = 0;
      for (const [added, cut] of steps) {
        written += added;
        expect(shard.step(added, cut)).toBe(written);
      }
    }),
  );
});

it('does not count the keys of a migration', () => {
  const shard = fullShard();
  expect(shard.step(100, 0, { taking: { portions: 1 } })).toBe(0);
  expect(shard.step(100, 0, { taking: { portions: 2 } })).toBe(0);
  expect(shard.step(100, 0, { taking: undefined, map: {} })).toBe(0);
});
