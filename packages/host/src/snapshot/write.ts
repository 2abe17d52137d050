/**
 * Writes a state machine's point-in-time (copy-on-write) view to a snapshot file, one bounded chunk
 * at a time.
 */
import type { SnapshotMeta } from '@cashe/raft';
import type { StateMachine } from '@cashe/store';
import type { SnapshotWriter } from '../storage-ports.js';
import type { SnapshotFiles } from './throttle.js';

type WriteDone = (error: Error | undefined, file: string, bytes: number) => void;

/**
 * Writes a snapshot. The caller must have frozen a view at `meta.lastIncludedIndex` with
 * `store.beginSnapshot()`. The view is released by the time `done` is called.
 */
export function writeSnapshot(
  snapshots: SnapshotFiles,
  store: StateMachine,
  group: number,
  meta: SnapshotMeta,
  done: WriteDone,
): void {
  snapshots.begin(group, meta, (error, writer) => {
    if (writer === undefined) {
      store.endSnapshot();
      done(error, '', 0);
      return;
    }
    writeNext(snapshots, store, writer, done);
  });
}

function writeNext(
  snapshots: SnapshotFiles,
  store: StateMachine,
  writer: SnapshotWriter,
  done: WriteDone,
): void {
  const bytes = store.scanSnapshot(snapshots.chunkBytesMax);
  if (bytes === undefined) {
    writer.commit((error, file) => done(error, file, writer.bytes));
    return;
  }
  writeChunks(writer, bytes, snapshots.chunkBytesMax, (error) => {
    if (error === undefined) {
      writeNext(snapshots, store, writer, done);
      return;
    }
    store.endSnapshot();
    writer.abort(() => done(error, '', 0));
  });
}

/**
 * Writes `bytes` in chunks of at most `chunkBytesMax`, because a single large record can exceed
 * that size.
 */
export function writeChunks(
  writer: SnapshotWriter,
  bytes: Uint8Array,
  chunkBytesMax: number,
  done: (error: Error | undefined) => void,
): void {
  const rest = bytes.length > chunkBytesMax ? bytes.subarray(chunkBytesMax) : undefined;
  writer.write(rest === undefined ? bytes : bytes.subarray(0, chunkBytesMax), (error) => {
    if (error !== undefined || rest === undefined) done(error);
    else writeChunks(writer, rest, chunkBytesMax, done);
  });
}

/**
 * Verifies every chunk of a snapshot file. The previous snapshot may be deleted only after this
 * succeeds.
 */
export function verifySnapshot(
  snapshots: SnapshotFiles,
  file: string,
  done: (error: Error | undefined) => void,
): void {
  snapshots.open(file, (error, reader) => {
    if (reader === undefined) {
      done(error);
      return;
    }
    const next = (): void =>
      reader.read((readError, chunk) => {
        if (readError === undefined && chunk !== undefined) next();
        else reader.close((closeError) => done(readError ?? closeError));
      });
    next();
  });
}
