/** Mutants of the WAL, snapshot files and the order of disk writes. */
import type { Mutant } from './mutant.js';

export const logMutants: readonly Mutant[] = [
  {
    name: 'crc-ignored',
    breaks: 'a WAL block is accepted without checking its CRC',
    test: 'with any flipped bit in header or payload is not valid',
    find: 'return stored === crc32(bytes.subarray(CRC_FROM, end));',
    put: 'return stored >= 0;',
  },
  {
    name: 'torn-end-left',
    breaks: 'a torn write after the last valid WAL block is not zeroed',
    test: 'is zeroed and overwritten, whichever page of the block is missing',
    find: 'for (const end of log.tornEnds) await zero(end);',
    put: '',
  },
  {
    name: 'recovered-block-unsynced',
    breaks: 'a restart counts a WAL block as durable that is only in the page cache',
    test: 'syncs a block that a killed process left in the page cache',
    find: 'file.write(block, lastOffset, done)); await completed((done) => file.datasync(done));',
    put: 'file.write(block, lastOffset, done));',
  },
  {
    name: 'failed-sync-only-repeated',
    breaks: 'a restart syncs a WAL block whose sync has failed, but does not write it again',
    test: 'writes a block again whose sync has failed',
    find: 'await completed((done) => file.write(block, lastOffset, done));',
    put: '',
  },
  {
    name: 'recovered-name-unsynced',
    breaks: 'a restart appends to a WAL segment whose name is only in the page cache',
    test: 'syncs the name of a segment that a killed process had just renamed',
    find: 'await completed((done) => directory.sync(done)); for (const end of log.tornEnds)',
    put: 'for (const end of log.tornEnds)',
  },
  {
    name: 'first-piece-durable',
    breaks: 'a write that is split into chunks counts as durable after the first chunk',
    test: 'reports a split Ready durable only after its last chunk',
    find: 'number: last ? number : 0, done',
    put: 'number, done',
  },
  {
    name: 'snapshot-unsynced',
    breaks: 'a snapshot file is renamed into place before it is synced',
    test: 'is complete if it is listed after a crash',
    find:
      'file.datasync((syncError) => { if (syncError !== undefined) ' +
      'return this.#discard(syncError, done); file.close(',
    put:
      '((next: (syncError: WalError | undefined) => void) => next(undefined))((syncError) => { ' +
      'if (syncError !== undefined) return this.#discard(syncError, done); file.close(',
  },
  {
    name: 'older-snapshot-wins',
    breaks: 'a local snapshot replaces a newer one received while it was being written',
    test: 'supersedes a local snapshot that was still being written',
    find: 'if (meta.lastIncludedIndex <= this.#index) {',
    put: 'if (meta.lastIncludedIndex < 0) {',
    also: { find: 'this.install.step(this.#taking);', put: 'this.install.step(false);' },
  },
  {
    name: 'log-released-too-far',
    breaks: 'log compaction also deletes entries that the snapshot does not cover',
    test: 'are not released beyond the durable snapshot',
    find: 'const to = Math.min(index, this.snapshotIndex);',
    put: 'const to = this.#lastIndex;',
  },
  {
    name: 'snapshot-not-read-back',
    breaks: 'the log is compacted without verifying that the snapshot is readable',
    test: 'stops its node before any log or older snapshot is deleted',
    find: 'verifySnapshot(files, this.#file, (error) => {',
    put:
      '((_store: unknown, _file: unknown, next: (error?: Error) => void) => next())' +
      '(files, this.#file, (error) => {',
  },
  {
    name: 'failed-transfer-kept',
    breaks: 'an interrupted snapshot transfer is never reported as failed',
    test: 'a failed snapshot transfer',
    find: 'this.#replica.raft.reportSnapshot(to, delivered);',
    put: '',
  },
  {
    name: 'tombstone-forgotten',
    breaks: 'a removed replica leaves no tombstone in its log',
    test: 'of a group can be replaced only after a tombstone, by a higher id',
    find: 'this.#tombstonedReplicaId = this.#replicaId; this.#forgetReplica();',
    put: 'this.#forgetReplica();',
  },
];
