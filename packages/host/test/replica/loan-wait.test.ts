import { describe, expect, it } from '@jest/globals';
import { LoanWait } from '../../src/replica/loan-wait.js';

/** Whether a write that needs 200 slots waits, as the budget changes at intervals of 600 ms. */
function waitsAt(budgets: readonly number[]): boolean[] {
  const wait = new LoanWait();
  wait.reach = { free: 0, evictable: 1000, perNode: 1024 };
  return budgets.map((budget, at) => {
    const store = { slots: { budget }, hasRoomFor: () => false, slotsNeeded: () => 200 };
    return wait.holds(store, { entries: 1, bytes: 1 }, 200, 600 * at);
  });
}

describe('a write that does not fit', () => {
  it('waits while the budget keeps rising', () => {
    expect(waitsAt([100, 110, 120, 130, 140, 150])).not.toContain(false);
  });

  it('stops waiting if the budget only moves back and forth', () => {
    expect(waitsAt([100, 80, 100, 80, 80, 80])).toEqual([true, true, true, true, false, false]);
  });

  it('waits again after a timeout once the budget has changed', () => {
    expect(waitsAt([100, 100, 100, 100, 100, 80]).slice(-2)).toEqual([false, true]);
  });
});
