import { describe, expect, it } from '@jest/globals';
import { LoanWait } from '../../src/replica/loan-wait.js';

/** Whether a write that needs 200 slots waits, as the budget changes at intervals. */
function waitsAt(budgets: readonly number[], gapMs = 600): boolean[] {
  const wait = new LoanWait();
  wait.reach = { free: 0, evictable: 1000, perNode: 1024 };
  return budgets.map((budget, at) => {
    const store = { slots: { budget }, hasRoomFor: () => false, slotsNeeded: () => 200 };
    return wait.holds(store, { entries: 1, bytes: 1 }, 200, gapMs * at);
  });
}

describe('a write that does not fit', () => {
  it('waits while the budget keeps rising', () => {
    expect(waitsAt([100, 110, 120, 130, 140, 150])).not.toContain(false);
  });

  it('stops waiting if the budget only moves back and forth', () => {
    expect(waitsAt([100, 80, 100, 80, 80, 80])).toEqual([true, true, true, true, false, false]);
  });

  it('starts a new wait if it comes back after its claim has lapsed', () => {
    expect(waitsAt([100, 100, 100], 1_500)).not.toContain(false);
  });

  it('waits again after a timeout once the budget has changed', () => {
    expect(waitsAt([100, 100, 100, 100, 100, 80]).slice(-2)).toEqual([false, true]);
  });
});
