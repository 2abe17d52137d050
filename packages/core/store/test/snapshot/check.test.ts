import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { SnapshotCheck } from '../../src/index.js';
import { Driver, restore, setOp, snapshotOf } from '../support/driver.js';
import { holds } from '../support/holds.js';

const driver = new Driver();
driver.open();
for (const size of [1, 200, 20_000]) driver.write([setOp(`k${size}`, 'v'.repeat(size))]);
const { appliedIndex } = driver.machine;
const snapshot = snapshotOf(driver.machine);

function check(bytes: Uint8Array, chunkBytes: number, index = appliedIndex): void {
  const outline = new SnapshotCheck();
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    outline.push(bytes.subarray(at, at + chunkBytes));
  }
  outline.finish(index);
}

describe('the check of a snapshot that streams by', () => {
  it.each([1, 7, 1 << 20])('accepts a whole one in chunks of %d bytes', (chunkBytes) => {
    expect(() => check(snapshot, chunkBytes)).not.toThrow();
  });

  it('rejects one of another index', () => {
    expect(() => check(snapshot, 100, appliedIndex + 1)).toThrow('it was taken at index');
  });

  it('rejects every truncation', () => {
    holds(
      fc.property(fc.nat(snapshot.length - 1), (length) => {
        expect(() => check(snapshot.subarray(0, length), 100)).toThrow('snapshot: ');
      }),
    );
  });

  it('rejects a damaged one only if it could not be restored either', () => {
    holds(
      fc.property(fc.nat(600), fc.nat(255), (at, byte) => {
        const bytes = Uint8Array.from(snapshot).fill(byte, at, at + 1);
        try {
          check(bytes, 64);
        } catch {
          expect(() => restore([bytes], appliedIndex)).toThrow();
        }
      }),
    );
  });
});
