import { describe, expect, it } from '@jest/globals';
import { LoanWait } from '../../src/replica/loan-wait.js';

const added = { entries: 1, bytes: 1 };
const full = { free: 0, unclaimed: 0, evictable: 1000, perNode: 1024 };
/** A shard that needs 200 slots with the write. */
const shard = (budget: number, used = 50) => ({
  slots: { budget },
  slotsPerNode: () => 1024,
  hasRoomFor: () => budget >= 200,
  slotsNeeded: (write) => (write ? 200 : used),
});

/** Whether the write waits, as the budget changes at intervals. */
function waitsAt(budgets: readonly number[], gapMs = 600, reach = full): boolean[] {
  const wait = Object.assign(new LoanWait(), { reach });
  return budgets.map((budget, at) => wait.holds(shard(budget), added, 200, gapMs * at));
}

describe('a write that does not fit', () => {
  it('waits while the budget keeps rising', () => {
    expect(waitsAt([100, 110, 120, 130, 140, 150])).not.toContain(false);
  });

  it('claims the same memory after the slots have doubled in size', () => {
    const wait = Object.assign(new LoanWait(), { reach: full });
    wait.holds(shard(100), added, 200, 0);
    expect(wait.demand({ ...shard(50, 25), slotsPerNode: () => 512 }, 500).wanted).toBe(100);
  });

  it('stops waiting if its budget only grows with the size of the slots', () => {
    const wait = Object.assign(new LoanWait(), { reach: full });
    const waits = [1024, 1020, 1016, 1012, 1008].map((perNode, at) =>
      wait.holds({ ...shard(100), slotsPerNode: () => perNode }, added, 200, 600 * at),
    );
    expect(waits).toEqual([true, true, true, true, false]);
  });

  it('stops waiting if the budget only moves back and forth', () => {
    expect(waitsAt([100, 80, 100, 80, 80, 80])).toEqual([true, true, true, true, false, false]);
  });

  it('starts a new wait if it comes back after its claim has lapsed', () => {
    expect(waitsAt([100, 100, 100], 1_500)).not.toContain(false);
  });

  it('adds up its waits if it keeps losing what it was granted', () => {
    const waits = waitsAt([200, 100, 200, 100, 200, 100, 200, 100, 200, 100]);
    expect([waits[1], waits.at(-1)]).toEqual([true, false]);
  });

  it('never goes ahead while its nodes have unclaimed memory', () => {
    const roomy = { ...full, free: 900, unclaimed: 900 };
    expect(waitsAt(Array(100).fill(100), 600, roomy)).not.toContain(false);
  });

  it('goes ahead in the end if other writes have been granted the free memory', () => {
    const claimed = { ...full, free: 900, unclaimed: 110 };
    expect(waitsAt(Array(5).fill(100), 600, claimed)).toEqual([true, true, true, true, false]);
  });

  it.each([
    [900, true],
    [160, false],
  ])('may take memory without a plan if %i slots are unclaimed: %s', (unclaimed, mayTake) => {
    const wait = Object.assign(new LoanWait(), { reach: { ...full, free: unclaimed, unclaimed } });
    const overdue = [0, 800, 1600].map(
      (nowMs) => wait.holds(shard(100, 100), added, 200, nowMs) && wait.isOverdue(100),
    );
    expect(overdue).toEqual([false, false, mayTake]);
  });

  it.each([
    ['has just been flushed', [50, 0, 90], true],
    ['was flushed long ago', [50, 0, 0, 0, 0, 90], false],
    ['has kept its keys', [50, 50, 90], false],
  ])('waits for newer reports of a full node if its shard %s: %j, %s', (_, used, waits) => {
    const wait = Object.assign(new LoanWait(), { reach: full });
    const results = used.map((slots, at) => wait.holds(shard(100, slots), added, 1, 200 * at));
    expect(results.at(-1)).toBe(waits);
  });

  it('waits again after a timeout once the budget has reached a new high', () => {
    expect(waitsAt([100, 100, 100, 100, 100, 110]).slice(-2)).toEqual([false, true]);
  });
});

it('keeps the memory of a large write that fits until it is stored', () => {
  const wait = Object.assign(new LoanWait(), { reach: { ...full, free: 900 } });
  expect(wait.holds(shard(300), added, 200, 0)).toBe(false);
  expect(wait.demand(shard(300), 2_500).waiting).toBe(200);
  expect(wait.demand(shard(300, 200), 2_600).waiting).toBe(0);
});

it('does not let a smaller write renew an unused grant', () => {
  const wait = Object.assign(new LoanWait(), { reach: { ...full, free: 900 } });
  wait.holds(shard(500), added, 400, 0);
  wait.holds(shard(500), added, 200, 2_000);
  expect(wait.demand(shard(500), 4_000).waiting).toBe(200);
});
