import { Code, type ControlOp } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { Driver, setOp } from '../../../store/test/support/driver.js';
import { planPlacement } from '../../src/placement/placement-plan.js';
import { estimateBudgets } from '../../src/placement/shard-memory.js';
import { finalBudget, SplitBudget, setBudget } from '../../src/placement/split-budget.js';
import type { Replica } from '../../src/replica/replica.js';
import { IN_1, IN_2 } from '../support/groups.js';

/**
 * A leader that applies each control op at once, and reports the results when `settle` is called.
 */
function leaderOf(driver: Driver): Replica & { settle(): void } {
  const pending: ((result: { code: Code }) => void)[] = [];
  return {
    group: driver.genesis.groupId,
    isSettled: true,
    store: driver.machine,
    proposeControl: (control: ControlOp, _deadlineMs: number, done: (typeof pending)[number]) => {
      pending.push(done);
      return driver.control(control).code === Code.OK;
    },
    settle: () => {
      for (const done of pending.splice(0)) done({ code: Code.OK });
    },
  } as unknown as Replica & { settle(): void };
}

describe('the final budget of a new shard', () => {
  const half = (used: number) => ({ slots: 512, used });

  it.each([
    ['follows the slots if both shards fit', 100, 300, 512],
    ['is most of the free memory if the shard is large', 700, 100, 846],
    ['is little more than it uses if the rest is large', 100, 700, 179],
    ['follows the data in an evenly filled cache', 520, 504, 520],
    ['follows the data in an unevenly filled cache', 800, 224, 800],
    ['evicts nothing for an almost empty rest', 1020, 2, 1022],
  ])('%s', (_, used, usedByRest, budget) => {
    expect(finalBudget(1024, half(used), half(usedByRest))).toBe(budget);
  });

  it('is one slot if an empty shard has lent all but one', () => {
    expect(finalBudget(1, half(0), half(0))).toBe(1);
  });

  it('lets the data of both shards fit whenever a few slots of memory are free', () => {
    const demand = fc.record({
      slots: fc.integer({ min: 1, max: 512 }),
      used: fc.double({ min: 0, max: 500, noNaN: true }),
    });
    fc.assert(
      fc.property(demand, demand, fc.integer({ min: 4, max: 500 }), (part, rest, free) => {
        const pool = Math.ceil(part.used + rest.used) + free;
        const budget = finalBudget(pool, part, rest);
        return budget >= part.used && pool - budget >= rest.used;
      }),
    );
  });
});

describe('a node whose shards add up to more than its limits', () => {
  function stepWithReportsOf(reported: readonly number[]) {
    const node = { nodeId: 'a', nodeUid: 'a', zone: '', leaving: false, cordoned: false };
    const configuration = { voters: [1], votersOutgoing: [], learners: [], replicaIdMax: 1 };
    const report = { leaderUid: 'a', configuration, caughtUp: new Set([1]), isWithinLimits: true };
    return planPlacement({
      hosts: [{ ...node, isAble: true }],
      replicas: [1, 2].map((group) => ({ group, nodeUid: 'a', replicaId: 1, leaving: false })),
      groups: new Map(reported.map((group) => [group, report])),
      groupCount: 4,
      replicationFactor: 1,
      groupsPerNode: 700,
      slots: new Map([1, 2].map((group) => [group, 512])),
    }).step;
  }

  it('lowers all limits at once, as after a returned loan', () => {
    expect(stepWithReportsOf([1, 2])).toEqual({ kind: 'share', groupsPerNode: 1024 });
  });

  it('keeps the limits while a shard that may be a lender has not reported', () => {
    expect(stepWithReportsOf([1])).toBeUndefined();
  });
});

it('keeps the share of an overfull target whose split began before budgets existed', () => {
  const drivers = [1, 2].map((groupId) => {
    const driver = new Driver({ eviction: 'noeviction' }, { groupId, groupCount: 3 });
    driver.write(Array.from({ length: 20 }, (_, at) => setOp(`key${at}`, 'value')));
    driver.control({ kind: 'changeSettings', changes: { entriesMax: 30 }, revision: 2 });
    return driver;
  });
  const [source, target] = drivers.map(leaderOf);
  const budget = new SplitBudget();
  budget.prepare(source!, target!);
  source!.settle();
  budget.prepare(source!, target!);
  expect(drivers.map(({ machine }) => machine.slots.state.grant?.slots)).toEqual([512, 512]);
});

it('takes no memory for a new partner by a view from before their partnership', () => {
  const [source, target] = [1, 2].map((groupId) => ({
    ...leaderOf(new Driver({}, { groupId, groupCount: 5 })),
    memory: { waitingSlots: 300 },
  }));
  const view = { resize: (_groups, _budget, need) => need };
  const budget = new SplitBudget();
  const nextPool = () => {
    budget.prepare(source, target);
    for (const leader of [source, target]) leader.settle();
    return source.store.slots.state.grant.pool;
  };
  budget.observe(view);
  expect([nextPool(), nextPool()]).toEqual([512, 512]);
  budget.observe(view);
  expect(nextPool()).toBeGreaterThanOrEqual(600);
});

describe.each(['prepare', 'finish'])('a full pair whose budgets are rounded in %s', (step) => {
  it.each([
    ['keeps room for its keys if its nodes have room', 100, 11],
    ['stays within its pool if its nodes are full', 10, 10],
  ])('%s', (_, freeSlots, slots) => {
    // A slot holds four keys, so the shards use 4.25 and 5.25 of their 10 slots.
    const drivers = [17, 21].map((length, at) => {
      const driver = new Driver({ entriesMax: 4096 }, { groupId: at + 1, groupCount: 3 });
      const keys = Array.from({ length }, (_key, n) => `{${[IN_1, IN_2][at]}}${n}`);
      driver.write(keys.map((key) => setOp(key, 'value')));
      return driver;
    });
    const pair = drivers.map((one) => ({ ...leaderOf(one), memory: { waitingSlots: 0 } }));
    const budget = new SplitBudget();
    budget.observe({ resize: (_groups, _budget, need) => Math.min(freeSlots, Math.ceil(need)) });
    budget.prepare(...pair);
    pair[0].settle();
    drivers[0].control(setBudget(6, 2, 10));
    drivers[1].control(setBudget(7));
    budget[step](...pair, []);
    for (const leader of pair) leader.settle();
    expect(pair[0].store.slots.budget + pair[1].store.slots.budget).toBe(slots);
  });
});

describe('group 0 gets all memory back after a cancelled first split', () => {
  function shrunken() {
    const driver = new Driver({});
    driver.control(setBudget(400));
    return leaderOf(driver);
  }

  it('when the last slots return to it', () => {
    const slots = { count: 0, state: { grant: { pool: 400 } } };
    const [emptied, meta] = [{ store: { slots, slotsNeeded: () => 0 } }, shrunken()];
    new SplitBudget().finish(emptied, meta);
    expect(meta.store.slots.budget).toBe(1024);
  });

  it('if the split has ended before that', () => {
    const meta = shrunken();
    expect(meta.store.slots.budget).toBe(400);
    new SplitBudget().release(meta, meta.store.groups());
    expect(meta.store.slots.budget).toBe(1024);
  });
});

it.each([
  ['1 soft 1=10', 20],
  ['1 soft 1=10-4', 16],
  ['1 soft 1=18-4', 18],
  ['1 1=10', 10],
])('a shard with 20 keys that gets the plan %s keeps %i', (shardBudgets, kept) => {
  const driver = new Driver({ entriesMax: 1024 }, { groupId: 1, groupCount: 3 });
  driver.write(Array.from({ length: 20 }, (_, at) => setOp(`key${at}`, 'value')));
  driver.control({ kind: 'changeSettings', changes: { shardBudgets }, revision: 2 });
  driver.control({ ...setBudget(1), isSoft: true });
  expect([driver.machine.stats().entries, driver.machine.slots.budget]).toEqual([kept, kept]);
});

it('releases a source that recovery has left with the partner of a finished split', () => {
  const driver = new Driver({}, { groupId: 1, groupCount: 3 });
  const source = leaderOf(driver);
  const budget = new SplitBudget();
  // Group 3 has no slots in the table, so this node may just not know of the split yet.
  driver.control(setBudget(400, 3, 1024));
  budget.release(source, driver.machine.groups());
  expect(driver.machine.slots.state.grant?.partner).toBe(3);
  driver.control(setBudget(400, 2, 1024));
  budget.release(source, driver.machine.groups());
  expect(driver.machine.slots.state.grant).toMatchObject({ slots: 400, partner: 0, pool: 0 });
});

it.each([
  ['lenders', [900, undefined, undefined], [900, 62, 62]],
  ['a borrower', [undefined, 60, 64], [900, 60, 64]],
  ['shards without loans', [0, undefined, undefined], [512, 256, 256]],
])('estimates the budgets of %s that have not reported', (_, reports, expected) => {
  const budgets = estimateBudgets(new Map([512, 256, 256].entries()), (group) => {
    const budgetSlots = reports[group];
    return budgetSlots === undefined ? undefined : { budgetSlots };
  });
  expect([0, 1, 2].map((group) => budgets.get(group))).toEqual(expected);
});
