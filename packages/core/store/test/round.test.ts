import { describe, expect, it } from '@jest/globals';
import { Driver } from './support/driver.js';
import {
  commit,
  contentsOf,
  described,
  effectFor,
  largeHash,
  numbered,
} from './support/effects.js';

describe('a round', () => {
  it('edits a key that the same entry would evict after a limit was lowered', () => {
    const driver = new Driver();
    driver.session = driver.open();
    commit(driver, largeHash('cold', 1), [effectFor.put('warm', 'v')]);
    driver.control({ kind: 'changeSettings', changes: { entriesMax: 1 }, revision: 0 });
    commit(driver, [effectFor.putElement('cold', 'new', 'v')]);
    expect(contentsOf(driver.machine)).toEqual({
      cold: described('hash', 0, [numbered(0), 'value', 'new', 'v']),
    });
  });
});
