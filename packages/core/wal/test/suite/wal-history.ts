/**
 * Small WAL histories, and a text dump of a WAL's contents. The suite compares dumps before and
 * after reopening, so it does not depend on the on-disk format.
 */
import type { GroupRecords, Wal } from '@cashe/host';
import type { Directory } from '../../src/disk.js';
import {
  append,
  closeWal,
  entries,
  hardState,
  marker,
  readAll,
  records,
  texts,
} from '../support/wal.js';

/** The suite's blocks take up to four pages. */
export const SUITE_BLOCK_BYTES_MAX = 12 * 1024;
/** Small enough that a history spans several segments. */
export const SUITE_SEGMENT_BYTES = 8 * 4096;

/** Opens the implementation under test. `seed` seeds its randomness. */
export type OpenWal = (root: Directory, seed: number) => Promise<Wal>;

export interface HistoryStep {
  readonly records: readonly GroupRecords[];
  /** Once the step is durable, the WAL may discard this group's entries up to `index`. */
  readonly release?: { readonly group: number; readonly index: number };
}

const BOOTSTRAPPED: Partial<GroupRecords> = { hardState: hardState(1), snapshot: marker(0, '') };

function step(...some: readonly GroupRecords[]): HistoryStep {
  return { records: some };
}

/**
 * A history that fits in one segment and has every kind of record. Its last step is one small
 * block.
 */
export const SHORT_HISTORY: readonly HistoryStep[] = [
  step(records(0, BOOTSTRAPPED)),
  step(records(0, { hardState: hardState(2, 3), entries: entries(1, 3, 2) })),
  step(records(0, { entries: entries(3, 1, 3), snapshot: marker(1, 'one') })),
  step(records(1, { ...BOOTSTRAPPED, replicaId: 4 }), records(0, { entries: entries(4, 1, 3) })),
  step(records(1, { replicaId: 4, tombstone: true })),
  step(records(0, { hardState: hardState(4, 2, 3), entries: entries(5, 2, 4) })),
];

/**
 * A history that spans several segments, with overwritten entries, multi-page blocks, deletions and
 * a new replica.
 */
export const LONG_HISTORY: readonly HistoryStep[] = [
  step(records(0, BOOTSTRAPPED), records(1, BOOTSTRAPPED)),
  step(records(0, { entries: entries(1, 2) }), records(1, { entries: entries(1, 1) })),
  step(records(0, { entries: entries(3, 3, 1, 3000) })),
  step(records(0, { hardState: hardState(2, 2), entries: entries(4, 2, 2) })),
  step(records(1, { entries: entries(2, 1, 1, 12_000) })),
  {
    records: [records(0, { snapshot: marker(5, 'five') })],
    release: { group: 0, index: 5 },
  },
  step(records(1, { tombstone: true }), records(0, { entries: entries(6, 1, 2, 5000) })),
  {
    records: [records(0, { snapshot: marker(9, 'nine', true) })],
    release: { group: 0, index: 9 },
  },
  step(records(1, { ...BOOTSTRAPPED, replicaId: 2 })),
  step(records(1, { replicaId: 2, entries: entries(1, 4, 1, 2500) })),
  step(records(0, { entries: entries(10, 2, 3) })),
];

/** Dumps a WAL's contents as text, omitting compacted entries, which it may or may not retain. */
export async function observe(wal: Wal): Promise<string> {
  const said: unknown[] = [];
  for (const log of [...wal.groupLogs()].sort((a, b) => a.group - b.group)) {
    const { firstIndex, snapshot, ...rest } = log;
    const from = (snapshot?.meta.lastIncludedIndex ?? 0) + 1;
    if (firstIndex > from) throw new Error(`group ${log.group} lacks entries from ${from} on`);
    // `replacesLog` is an instruction for the append and not part of the state.
    const { meta, file } = snapshot ?? {};
    said.push({ ...rest, meta, file, entries: texts(await readAll(wal, log.group, from)) });
  }
  return JSON.stringify(said, undefined, 1);
}

/** The progress of a history. After a crash, the step after the acknowledged ones may exist too. */
export interface Progress {
  /** Steps acknowledged. */
  acknowledged: number;
}

/** Opens a WAL, writes the history, and closes the WAL unless the disk stops first. */
export async function writeHistory(
  open: OpenWal,
  root: Directory,
  history: readonly HistoryStep[],
  progress: Progress,
  onStep: (wal: Wal) => Promise<void> = async () => undefined,
): Promise<void> {
  const wal = await open(root, 1);
  await onStep(wal);
  for (const { records: all, release } of history) {
    await append(wal, ...all);
    progress.acknowledged += 1;
    if (release !== undefined) wal.release(release.group, release.index);
    await onStep(wal);
  }
  await closeWal(wal);
}

/** A step that is valid after any history, because it uses a new group. */
export const ONE_MORE: GroupRecords = records(9, { hardState: hardState(7), ...BOOTSTRAPPED });
