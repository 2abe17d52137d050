import { KEY_BYTES_MAX, KeyGroups } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { StagingNames } from '../src/destination/staging-names.js';

it.each(['murmur3', 'redis'] as const)("names a temporary key in its key's %s slot", (hash) => {
  const groups = KeyGroups.parse('a:*, b, *:b:*, db=2').withHash(hash);
  const names = new StagingNames(groups);
  const keys = fc.string({ unit: fc.constantFrom(...'ab:{}\xff'), maxLength: 6 });
  const property = fc.property(keys, fc.nat(2), (key, database) => {
    const name = names.next(key, database);
    expect(groups.slotOf(name, database)).toBe(groups.slotOf(key, database));
    expect(name.length).toBeLessThanOrEqual(KEY_BYTES_MAX);
    expect(names.next(key, database)).not.toBe(name);
  });
  fc.assert(property, {
    numRuns: 50,
    examples: [
      ['k'.repeat(KEY_BYTES_MAX), 0],
      ['', 0],
    ],
  });
});
