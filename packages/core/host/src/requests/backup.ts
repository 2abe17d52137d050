/**
 * Point-in-time backup of a group's keys. It is read from a snapshot file on this node, so a slow
 * reader does not affect the state machine.
 */
import type { SpanId } from '@cashe/codec';
import { Code } from '@cashe/codec';
import { SavedEntries, type SavedEntry, type SavedPart, type SavedState } from '@cashe/store';
import type { Clock } from '../ports.js';
import type { Replica } from '../replica/replica.js';
import { CHUNKS_PER_READ, type SnapshotReader } from '../storage-ports.js';

type Saved = readonly (SavedEntry | SavedPart)[];

/**
 * A read decodes the file in steps of this size, and ends at the first with a collection. A whole
 * chunk can hold tens of thousands of elements, and converting those would stall the event loop.
 */
const STEP_BYTES: number = 32 * 1024;
const STEPS_MAX = 8;

const CUT_PASSED =
  'the shard has no snapshot from before later transactions: start the backup again';

/**
 * An open backup. Read it in chunks, one read at a time. `close` may be called at any time,
 * including after the end.
 */
export interface Backup {
  readonly group: number;
  readonly state: SavedState;
  /** The time of the request, as Unix time in ms. */
  readonly timeMs: number;
  /** The backup has exactly the transactions across shards that come before this. */
  readonly cut: SpanId | undefined;
  /** Signals the end with no entries and no error. */
  read(done: (error: Error | undefined, entries: Saved | undefined) => void): void;
  close(): void;
}

export type BackupResult =
  | { readonly kind: 'rejected'; readonly code: Code; readonly message: string }
  | { readonly kind: 'backup'; readonly backup: Backup };

/**
 * Opens a backup of the group. It must run on the leader, which has all acknowledged writes.
 * Returns a function that cancels the request.
 */
export function openBackup(
  replica: Replica,
  clock: Clock,
  deadlineMs: number,
  done: (response: BackupResult) => void,
  cut?: SpanId,
): () => void {
  const { group, snapshots } = replica;
  let giveUp = (): void => undefined;
  let isLeft = false;
  const reject = (code: Code, message: string): void => done({ kind: 'rejected', code, message });
  const isQueued = replica.barrier(deadlineMs, (code, message) => {
    if (isLeft) return;
    if (code !== Code.OK) {
      reject(code, message);
      return;
    }
    const timeMs = Math.floor(clock.wallMs());
    const saved = new SavedEntries(replica.clusterClock.hiddenUntil(clock.nowMs()));
    const opened = (error: Error | undefined, reader: SnapshotReader | undefined): void => {
      if ((reader ?? error) === undefined) reject(Code.ABORTED, CUT_PASSED);
      else if (reader === undefined) reject(Code.UNAVAILABLE, `no snapshot: ${error?.message}`);
      else if (isLeft) close(reader);
      else begin(reader, saved, { group, timeMs, cut }, done);
    };
    giveUp =
      cut === undefined
        ? snapshots.whenCovers(replica.store.appliedIndex, opened)
        : replica.cuts.open(cut, opened);
  });
  if (!isQueued) reject(Code.BUSY, replica.readQuotaMessage);
  return () => {
    isLeft = true;
    giveUp();
  };
}

/** Reads the first chunk, which contains the snapshot header. */
function begin(
  reader: SnapshotReader,
  saved: SavedEntries,
  about: Pick<Backup, 'cut' | 'group' | 'timeMs'>,
  done: (response: BackupResult) => void,
): void {
  let first: Saved | undefined;
  /** The part of the file's current chunk that is not decoded yet. */
  let rest: Uint8Array | undefined;
  const step = (bytes: Uint8Array, taken: Parameters<Backup['read']>[0]): void => {
    const entries: (SavedEntry | SavedPart)[] = [];
    rest = bytes;
    for (let steps = 0; rest !== undefined && steps < STEPS_MAX; steps++) {
      const input: Uint8Array = rest.subarray(0, STEP_BYTES);
      const result = caught(() => saved.push(input));
      if (result instanceof Error) {
        taken(result, undefined);
        return;
      }
      rest = rest.length > STEP_BYTES ? rest.subarray(STEP_BYTES) : undefined;
      entries.push(...result);
      // An empty step may have been in the middle of a part.
      if (result.length === 0 || result.some((one) => 'storedKey' in one)) break;
    }
    taken(undefined, entries);
  };
  const next: Backup['read'] = (taken) => {
    if (rest !== undefined) {
      step(rest, taken);
      return;
    }
    reader.read((error, bytes) => {
      if (bytes !== undefined) step(bytes, taken);
      else taken(error ?? caught(() => void saved.finish()), undefined);
    }, CHUNKS_PER_READ);
  };
  next((error, entries) => {
    const { state } = saved;
    if (state === undefined || error !== undefined) {
      close(reader);
      const message = `the snapshot cannot be read: ${error?.message ?? 'it has no header'}`;
      done({ kind: 'rejected', code: Code.UNAVAILABLE, message });
      return;
    }
    first = entries;
    const read: Backup['read'] = (taken) => {
      const held = first;
      first = undefined;
      if (held === undefined) next(taken);
      else taken(undefined, held);
    };
    done({ kind: 'backup', backup: { ...about, state, read, close: () => close(reader) } });
  });
}

/** Returns any error, because throwing it from a disk callback would stop the node. */
function caught<Result>(decode: () => Result): Result | Error {
  try {
    return decode();
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
}

/** The file is read-only, so an error on closing it can be ignored. */
function close(reader: SnapshotReader): void {
  reader.close(() => undefined);
}
