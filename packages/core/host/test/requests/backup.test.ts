// Reads backups from a snapshot file that a stub supplies.
import { Code } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { Driver, snapshotOf } from '../../../store/test/support/driver.js';
import { commit, largeHash } from '../../../store/test/support/effects.js';
import type { Clock } from '../../src/ports.js';
import type { Replica } from '../../src/replica/replica.js';
import { type Backup, openBackup } from '../../src/requests/backup.js';

const ELEMENTS = 8000;
const driver = new Driver();
driver.session = driver.open();
commit(driver, largeHash('hash', ELEMENTS));
const snapshot = snapshotOf(driver.machine);

/** Returns the number of elements that each read returned, and the error that ended the backup. */
function readAll(chunks: Uint8Array[]): { sizes: number[]; error: Error | undefined } {
  const reader = { read: (done) => done(undefined, chunks.shift()), close: () => undefined };
  const replica = {
    barrier: (_deadlineMs, done) => done(Code.OK, '') ?? true,
    clusterClock: { hiddenUntil: () => 0 },
    store: driver.machine,
    snapshots: { whenCovers: (_index, done) => done(undefined, reader) },
  } as unknown as Replica;
  let backup: Backup | undefined;
  openBackup(replica, { nowMs: () => 0, wallMs: () => 0 } as Clock, 1, (result) => {
    if (result.kind === 'backup') ({ backup } = result);
  });
  const sizes: number[] = [];
  let error: Error | undefined;
  for (let isOver = false; !isOver; ) {
    backup!.read((failure, saved) => {
      [error, isOver] = [failure, saved === undefined];
      const parts = saved?.filter((one) => 'content' in one) ?? [];
      sizes.push(parts.reduce((sum, { content }) => sum + content.length / 2, 0));
    });
  }
  return { sizes, error };
}

it('decodes a large chunk over several reads', () => {
  const { error, sizes } = readAll([snapshot]);
  expect([error, sizes.reduce((sum, size) => sum + size)]).toEqual([undefined, ELEMENTS]);
  expect(Math.max(...sizes)).toBeLessThan(ELEMENTS / 2);
});

it.each([
  ['truncated', [snapshot.subarray(0, -1)]],
  ['malformed', [snapshot, Uint8Array.of(0xff)]],
])('ends with an error if the snapshot is %s', (_what, chunks) => {
  expect(readAll(chunks).error?.message).toMatch(/^snapshot: /);
});
