// When a million keys expire at the same instant, no log entry may exceed its work limit. Checks
// the store's counters after each entry, with reads and writes in between.
import { describe, expect, it } from '@jest/globals';
import { EXPIRE_PER_ENTRY_MAX } from '../../src/index.js';
import { Driver, setOp } from '../support/driver.js';

const count = 1_000_000;
const perEntry = 1_000;
const dueMs = 60_000;

describe('a million keys expiring at once', () => {
  it('vanish immediately and are reclaimed in bounded batches', () => {
    const driver = new Driver();
    driver.set('stays', 'kept');
    for (let at = 0; at < count; at += perEntry) {
      const ops = Array.from({ length: perEntry }, (_, i) => setOp(`due-${at + i}`, 'v', dueMs));
      driver.write(ops);
    }
    expect(driver.machine.stats()).toMatchObject({ entries: count + 1, expiries: 0 });

    driver.clock(dueMs);
    expect(driver.machine.stats().expiries).toBe(EXPIRE_PER_ENTRY_MAX);
    // Reads miss whether or not the key has been reclaimed yet.
    const probes = [0, 1, count / 2, count - 1].map((at) => driver.read(`due-${at}`).found);
    expect(probes).toEqual([false, false, false, false]);
    // Writing a key that has not been reclaimed yet creates it anew.
    driver.set(`due-${count - 1}`, 'again');
    expect(driver.read(`due-${count - 1}`)).toMatchObject({ found: true, version: 1 });

    const portions = new Set<number>();
    // Two log entries so far, the clock advance and the set, have each removed one batch of expired
    // keys.
    let entries = 2;
    for (let before = -1; before !== driver.machine.stats().expiries; entries += 1) {
      before = driver.machine.stats().expiries;
      driver.entry({});
      portions.add(driver.machine.stats().expiries - before);
    }
    expect(Math.max(...portions)).toBeLessThanOrEqual(EXPIRE_PER_ENTRY_MAX);
    expect(entries).toBeLessThanOrEqual(count / EXPIRE_PER_ENTRY_MAX + 2);
    expect(driver.machine.stats()).toMatchObject({ entries: 2, expiries: count });
    expect([driver.get('stays'), driver.get(`due-${count - 1}`)]).toEqual(['kept', 'again']);
  });
});
