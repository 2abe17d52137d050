import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { divideMemory, heldBy, planBudgets } from '../../src/placement/budget-plan.js';

const idle = { coldAgeMs: 0, growthSlots: 0, least: 1, pinnedSlots: 0, wantedSlots: 0 };

/** A shard whose keys can be evicted, and an eighth of which are cold. */
function cache(usedSlots, more = {}) {
  const warmSlots = Math.ceil((usedSlots * 7) / 8);
  return { ...idle, share: 512, budget: 512, usedSlots, warmSlots, ...more };
}
const queue = (slots, more = {}) => cache(slots, { pinnedSlots: slots, warmSlots: slots, ...more });
const oneNode = [{ shards: [0, 1], slots: 1024 }];
const plan = (...shards) => planBudgets(shards, oneNode, 1024);
const sumOf = (amounts, shards) => shards.reduce((sum, at) => sum + amounts[at], 0);

describe('the planner of budgets', () => {
  it.each([
    ['shards with room', cache(400, { growthSlots: 10 }), cache(0)],
    ['a full cache without writes', cache(512, { coldAgeMs: 10 }), cache(512, { coldAgeMs: 9000 })],
    [
      'shards that evict keys of a similar age',
      cache(512, { coldAgeMs: 1000, growthSlots: 50 }),
      cache(512, { coldAgeMs: 1100, growthSlots: 50 }),
    ],
    [
      'shards that report before and after a burst which replaces all keys',
      cache(512, { coldAgeMs: 200, growthSlots: 1100 }),
      cache(512, { coldAgeMs: 500, growthSlots: 1000 }),
    ],
    [
      'a full cluster whose consumers use their reserve',
      queue(530, { wantedSlots: 540 }),
      queue(512),
    ],
  ])('leaves the budgets of %s', (_, one, other) => {
    expect(plan(one, other)).toBeUndefined();
  });

  it('moves memory from old keys to young ones, and lowers before it raises', () => {
    const young = cache(512, { coldAgeMs: 1000, growthSlots: 200 });
    const old = cache(512, { coldAgeMs: 5000 });
    expect(plan(young, old)).toEqual([512, 448]);
    expect(plan(young, { ...old, budget: 448, usedSlots: 500, warmSlots: 448 })).toEqual([
      524, 448,
    ]);
    expect(plan(young, { ...old, budget: 448, usedSlots: 448, warmSlots: 448 })).toEqual([
      576, 448,
    ]);
  });

  it('divides memory by the rates of writes that replace all keys within a second', () => {
    for (const slots of [512, 1000]) {
      const late = cache(1024 - slots, { budget: 1024 - slots, coldAgeMs: 490, growthSlots: 1800 });
      const early = cache(slots, { budget: slots, coldAgeMs: 450, growthSlots: 2000 });
      const [budget] = divideMemory([late, early], oneNode);
      expect(budget).toBeGreaterThan(400);
      expect(budget).toBeLessThan(512);
    }
  });

  it('takes only the coldest eighth of a share, whenever the shards report a burst', () => {
    const report = fc.record({ coldAgeMs: fc.nat(3000), growthSlots: fc.nat(1500) });
    fc.assert(
      fc.property(fc.array(report, { minLength: 4, maxLength: 4 }), (reports) => {
        const shards = reports.map((one) => cache(256, { ...one, budget: 256, share: 256 }));
        const next = divideMemory(shards, [{ shards: [0, 1, 2, 3], slots: 1024 }]);
        expect(Math.min(...next)).toBeGreaterThanOrEqual(224);
      }),
    );
  });

  it('reaches the ratio of lasting rates in several plans', () => {
    let budgets = [512, 512];
    for (let plans = 0; plans < 16; plans++) {
      const shards = budgets.map((budget, at) =>
        cache(budget, { budget, growthSlots: [7000, 1000][at] }),
      );
      budgets = plan(...shards) ?? budgets;
    }
    expect(budgets[0] / budgets[1]).toBeGreaterThan(6);
    expect(budgets[0] / budgets[1]).toBeLessThanOrEqual(7);
  });

  it('puts a waiting write that cannot evict before the hottest keys', () => {
    const shards = [queue(500, { wantedSlots: 900 }), cache(512, { growthSlots: 100 })];
    expect(divideMemory(shards, oneNode)).toEqual([900, 124]);
  });

  it('takes memory only from shards on the same nodes', () => {
    const shards = [queue(250, { wantedSlots: 2000 }), cache(256), cache(256), cache(256)];
    const nodes = [
      [0, 1],
      [2, 3],
    ].map((shards) => ({ shards, slots: 512 }));
    const even = shards.map((one) => ({ ...one, share: 256, budget: 256 }));
    expect(divideMemory(even, nodes)).toEqual([511, 1, 256, 256]);
  });

  it('returns borrowed memory that is no longer used', () => {
    expect(plan(queue(700, { budget: 900 }), cache(10, { budget: 124 }))).toBeUndefined();
    expect(plan(queue(100, { budget: 900 }), cache(10, { budget: 124 }))).toEqual([512, 124]);
  });

  const anyShard = fc
    .record({
      budget: fc.integer({ min: 1, max: 170 }),
      usedSlots: fc.nat(200),
      pinnedSlots: fc.nat(200),
      wantedSlots: fc.constantFrom(0, 0, 150, 900),
      waitingSlots: fc.constantFrom(0, 0, 900),
      growthSlots: fc.constantFrom(0, 1, 80),
      coldAgeMs: fc.nat(5000),
    })
    .map((one) => {
      const pinnedSlots = Math.min(one.pinnedSlots, one.usedSlots);
      return cache(one.usedSlots, { ...one, pinnedSlots, share: 170 });
    });
  const anyCluster = fc.record({
    shards: fc.array(anyShard, { minLength: 6, maxLength: 6 }),
    placement: fc.array(fc.subarray([0, 1, 2, 3, 4, 5]), { minLength: 1, maxLength: 6 }),
  });

  it('takes no memory in use from a shard whose nodes have room, whatever is forecast', () => {
    fc.assert(
      fc.property(anyCluster, ({ placement, shards }) => {
        const loads = shards.map((one) => Math.max(1, one.usedSlots, one.wantedSlots));
        const full = placement.filter((node) => sumOf(loads, node) >= 750).flat();
        const next = divideMemory(
          shards,
          placement.map((node) => ({ shards: node, slots: 800 })),
        );
        const evicting = [...shards.keys()].filter((at) => next[at] < shards[at].usedSlots);
        expect(full).toEqual(expect.arrayContaining(evicting));
      }),
    );
  });

  it('overbooks no node, whichever shards have the plan, and keeps what cannot be evicted', () => {
    fc.assert(
      fc.property(anyCluster, ({ placement, shards }) => {
        const budgets = shards.map(({ budget }) => budget);
        const slots = Math.max(...placement.map((node) => sumOf(budgets, node)));
        const nodes = placement.map((node) => ({ shards: node, slots }));
        const next = planBudgets(shards, nodes, 1024) ?? budgets;
        const before = shards.map(heldBy);
        const worst = before.map((held, at) => Math.max(held, next[at]));
        for (const node of placement) {
          expect(sumOf(next, node)).toBeLessThanOrEqual(slots);
          expect(sumOf(worst, node)).toBeLessThanOrEqual(Math.max(slots, sumOf(before, node)));
        }
        expect(sumOf(next, [...next.keys()])).toBeLessThanOrEqual(1024);
        for (const [at, { budget, pinnedSlots }] of shards.entries()) {
          expect(next[at]).toBeGreaterThanOrEqual(Math.max(1, Math.min(budget, pinnedSlots)));
        }
      }),
    );
  });
});
