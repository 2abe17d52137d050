import { FeatureFormat, formatVersionOf } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { restore, snapshotOf } from '../support/driver.js';
import { Migration } from '../support/migration.js';

it('keeps the mark of client leases in snapshots, until an entry clears it', () => {
  const { source } = new Migration();
  for (const isMarked of [true, false]) {
    const control = { kind: 'markLeases', isMarked } as const;
    expect(formatVersionOf(control)).toBe(FeatureFormat.clientLeases);
    source.control(control);
    const { machine } = source;
    expect(restore([snapshotOf(machine)], machine.appliedIndex).hasLeaseMark).toBe(isMarked);
  }
});
