/** Bugs of the log, of snapshot files and of what is written when. */
import type { Mutant } from './mutant.js';

export const logMutants: readonly Mutant[] = [
  {
    name: 'crc-ignored',
    breaks: 'a block of the log is accepted whatever its CRC',
    standsFor: 'R37',
    test: 'with any flipped bit in header or payload is not valid',
    find: 'return stored === crc32(bytes.subarray(CRC_FROM, end));',
    put: 'return stored >= 0;',
  },
  {
    name: 'torn-end-left',
    breaks: 'what a crash left behind the last block is not zeroed',
    standsFor: 'R37',
    test: 'is zeroed and overwritten, whichever page of the block is missing',
    find: 'for (const end of log.tornEnds) await zero(end);',
    put: '',
  },
  {
    name: 'first-piece-durable',
    breaks: 'a write in pieces counts as durable after the first of them',
    standsFor: 'B20, R37',
    test: 'reports a split Ready durable only after its last chunk',
    find: 'number: last ? number : 0, done',
    put: 'number, done',
  },
  {
    name: 'snapshot-unsynced',
    breaks: 'a snapshot file gets its name before its bytes are on the disk',
    standsFor: 'B26, R38',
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
    breaks: 'an own snapshot replaces a newer one that arrived while it was being written',
    standsFor: 'B27',
    test: 'supersedes a local snapshot that was still being written',
    find: 'if (meta.lastIncludedIndex <= this.#index) {',
    put: 'if (meta.lastIncludedIndex < 0) {',
  },
  {
    name: 'log-released-too-far',
    breaks: 'entries behind the snapshot are deleted with those it covers',
    standsFor: 'B28, R38',
    test: 'are not released beyond the durable snapshot',
    find: 'const to = Math.min(index, this.snapshotIndex);',
    put: 'const to = this.#lastIndex;',
  },
  {
    name: 'snapshot-not-read-back',
    breaks: 'the log goes that a snapshot covers, whether its file can be read or not',
    standsFor: 'B26, R38',
    test: 'stops its node before any log or older snapshot is deleted',
    find: 'verifySnapshot(files, this.#file, (error) => {',
    put:
      '((_store: unknown, _file: unknown, next: (error?: Error) => void) => next())' +
      '(files, this.#file, (error) => {',
  },
  {
    name: 'failed-transfer-kept',
    breaks: 'a snapshot transfer that was cut off is never given up',
    standsFor: 'B32, R6',
    test: 'a failed snapshot transfer',
    find: 'this.#replica.raft.reportSnapshot(to, delivered);',
    put: '',
  },
  {
    name: 'tombstone-forgotten',
    breaks: 'a removed replica leaves no tombstone in its log',
    standsFor: 'B36, R8',
    test: 'of a group can be replaced only after a tombstone, by a higher id',
    find: 'this.#tombstonedReplicaId = this.#replicaId; this.#forgetReplica();',
    put: 'this.#forgetReplica();',
  },
];
