/** The two readers of a snapshot with collections: the restorer, and the reader for backups. */
import { type Bytes, CodecError, storedKeyOf } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { checkInvariants, SavedEntries, StateMachineError } from '../../src/index.js';
import { Driver, restore, snapshotOf } from '../support/driver.js';
import { commit, contentsOf, effectFor, largeHash } from '../support/effects.js';
import { seeded } from '../support/random.js';

const driver = new Driver();
driver.session = driver.open();
commit(driver, [
  ...largeHash('packed', 5, 1000),
  ...largeHash('tree', 300),
  effectFor.put(storedKeyOf(3, '\xfe'), 'value'),
  effectFor.copy('tree', storedKeyOf(1, 'copy')),
]);
const { machine } = driver;
const snapshot = snapshotOf(machine);
const contents = contentsOf(machine);

/** Returns the number of elements of each key, or of values for a string. */
function savedSizes(bytes: Uint8Array): Record<Bytes, number> {
  const reader = new SavedEntries();
  const sizes: Record<Bytes, number> = {};
  for (const saved of reader.push(bytes)) {
    if ('key' in saved) continue;
    sizes[saved.storedKey] = (sizes[saved.storedKey] ?? 0) + Math.ceil(saved.content.length / 2);
  }
  reader.finish();
  return sizes;
}

function damaged(random: ReturnType<typeof seeded>): Uint8Array {
  // Most of the snapshot is elements, so half of the changes aim at the messages before them.
  const at = random(random(2) === 0 ? snapshot.indexOf('tree') + 40 : snapshot.length);
  const inserted = Array.from({ length: random(6) }, () => (random(2) ? 0xff : random(256)));
  const end = at + (random(2) === 0 ? inserted.length : random(40));
  return Buffer.concat([snapshot.subarray(0, at), Buffer.from(inserted), snapshot.subarray(end)]);
}

describe('a restore', () => {
  it('rejects a damaged snapshot, or restores the same keys', () => {
    const random = seeded(1);
    let rejected = 0;
    for (let run = 0; run < 150; run++) {
      let copy: typeof machine;
      try {
        copy = restore([damaged(random)], machine.appliedIndex);
      } catch (error) {
        if (!(error instanceof StateMachineError)) throw error;
        rejected++;
        continue;
      }
      checkInvariants(copy);
      expect(contentsOf(copy)).toEqual(contents);
    }
    expect(rejected).toBeGreaterThan(100);
  });
});

describe('the reader for backups', () => {
  const sizes = { packed: 5, tree: 300, '\xff\x03\xfe': 1, '\xff\x01copy': 300 };

  it('returns every element', () => {
    expect(savedSizes(snapshot)).toEqual(sizes);
  });

  it('rejects a snapshot that is cut off anywhere', () => {
    const lastRecord = snapshot.indexOf('\xff\x01copy', 'latin1') - 4;
    const lastRun = lastRecord + 2 + snapshot[lastRecord + 1]!;
    for (const end of [0, 1, 300, lastRecord, lastRun, snapshot.length - 1]) {
      expect(() => savedSizes(snapshot.subarray(0, end))).toThrow(StateMachineError);
    }
  });

  it('rejects a damaged snapshot, or returns no partial collection', () => {
    const random = seeded(2);
    let rejected = 0;
    for (let run = 0; run < 300; run++) {
      let found: Record<Bytes, number>;
      try {
        found = savedSizes(damaged(random));
      } catch (error) {
        if (!(error instanceof StateMachineError || error instanceof CodecError)) throw error;
        rejected++;
        continue;
      }
      // Only the file's checksums detect a changed name or value.
      expect([found['tree'] ?? 300, found['\xff\x01copy'] ?? 300]).toEqual([300, 300]);
    }
    expect(rejected).toBeGreaterThan(100);
  });
});
