/** Validates a backup file, and divides the selected keys into batches. */
import {
  type Bytes,
  binaryOf,
  binaryOfText,
  hasLoadMark,
  isFunctionTag,
  sourceIn,
} from '@cashe/codec';
import { isStagingName } from '@cashe/migration/writing';
import type { BackupEntries, BackupEntry, BackupPart, BackupStart } from '@cashe/proto';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { readBackup } from './backup-file.js';
import { keyCountOf } from './backup-progress.js';

const batchEntriesMax = 1_000;
const batchBytesMax = 512 * 1024;
const batchesInFlightMax = 8;

export type Saved = BackupEntry | BackupPart;

export interface Selection {
  readonly file: string;
  readonly includes: (saved: Saved) => boolean;
  /** These keys start only when all others are done. */
  readonly isLate?: (saved: Saved) => boolean;
}

/** If there are `prefixes`, only keys with one of them count, and no function library. */
export function selectionOf(
  file: string,
  prefixes: readonly string[],
  excluded: readonly string[],
): Selection {
  const [wanted, unwanted] = [prefixes.map(binaryOfText), excluded.map(binaryOfText)];
  const includes = (saved: Saved): boolean => {
    if ('type' in saved && saved.type === 'function') return wanted.length === 0;
    if (isCachedResult(saved)) return false;
    const name = nameOf(saved);
    const matches = (prefix: Bytes): boolean => name.startsWith(prefix);
    if (unwanted.some(matches) || isStagingName(name)) return false;
    return wanted.length === 0 || wanted.some(matches);
  };
  return { file, includes };
}

/**
 * A loaded value may have been invalidated since the backup, and can be loaded again. Values that
 * predate `FeatureFormat.loadMarks` have no mark. Among those, a cached function's result has
 * the tag `NAME:<all>`, and a tracked query's has that of its data source.
 */
export function isCachedResult(saved: Saved): boolean {
  const tags = Array.isArray(saved.tags) ? saved.tags : (saved.tags?.names ?? []);
  if (hasLoadMark(tags)) return true;
  return tags.some((tag) => isFunctionTag(tag) || sourceIn(tag) !== undefined);
}

export function nameOf({ key }: Saved): Bytes {
  return typeof key === 'string' ? binaryOfText(key) : binaryOf(key);
}

export function databaseOf(saved: Saved): number {
  return 'database' in saved ? saved.database : 0;
}

/** Holds either whole string keys (`entries`) or chunks of other keys (`parts`), never both. */
export interface Batch extends BackupEntries {
  /** The number of selected keys that end before this batch. A key may span several batches. */
  readonly first: number;
  /** When the entries were saved, in ms since 1970. */
  readonly savedAtMs: number;
  readonly isLate: boolean;
}

/**
 * Validates the whole file and counts its entries, so that a damaged file is rejected before
 * anything is restored. `visit` also sees the keys that are not selected.
 */
export async function inspect(
  { file, includes }: Selection,
  visit: (saved: Saved) => void,
): Promise<{ total: number; head: BackupStart | undefined }> {
  let head: BackupStart | undefined;
  let [total, sent, sentParts] = [0, 0, 0];
  let start: BackupStart | undefined;
  /** The previous part, if its key has more parts. */
  let unfinished: BackupPart | undefined;
  for await (const { part } of readBackup(file)) {
    if (part?.$case === 'start') {
      if (start !== undefined) throw incomplete(file, start);
      start = part.value;
      if (head?.cache === undefined) head = start;
      [sent, sentParts] = [0, 0];
    } else if (part?.$case === 'entries') {
      if (start === undefined) throw incomplete(file, start);
      for (const next of part.value.parts) {
        if (unfinished !== undefined && !isSameKey(unfinished, next)) throw incomplete(file, start);
        unfinished = next.isLast ? undefined : next;
      }
      sent += part.value.entries.length;
      sentParts += part.value.parts.length;
      total += keyCountOf(selected(part.value, includes));
      for (const saved of [...part.value.entries, ...part.value.parts]) visit(saved);
    } else if (part?.$case === 'end') {
      const { entries, parts = 0 } = part.value;
      const isComplete = entries === sent && parts === sentParts && unfinished === undefined;
      if (!isComplete) throw incomplete(file, start);
      start = undefined;
    }
  }
  if (start !== undefined) throw incomplete(file, start);
  return { total, head };
}

function isSameKey(one: BackupPart, other: BackupPart): boolean {
  const isSameName = Buffer.compare(one.key, other.key) === 0;
  const typeOf = ({ type }: BackupPart) => (type === 'stream-groups' ? 'stream' : type);
  return isSameName && one.database === other.database && typeOf(one) === typeOf(other);
}

function incomplete(file: string, start: BackupStart | undefined): CommandError {
  const group = start === undefined ? 'a shard' : `shard ${start.group}`;
  return new CommandError(exitCodes.refused, `${file}: ${group} is not complete`);
}

/** Runs several batches at a time. After a failure it waits for those in flight, then throws. */
export async function forEachBatch(
  selection: Selection,
  run: (batch: Batch) => Promise<void>,
): Promise<void> {
  const inFlight = new Set<Promise<void>>();
  const failures: unknown[] = [];
  let wasLate = false;
  try {
    for await (const batch of batchesOf(selection)) {
      if (batch.isLate && !wasLate) await Promise.all(inFlight);
      wasLate = batch.isLate;
      if (failures.length > 0) break;
      const running: Promise<void> = run(batch)
        .catch((error: unknown) => void failures.push(error))
        .finally(() => inFlight.delete(running));
      inFlight.add(running);
      if (inFlight.size >= batchesInFlightMax) await Promise.race(inFlight);
    }
  } finally {
    await Promise.all(inFlight);
  }
  if (failures.length > 0) throw failures[0];
}

export async function* batchesOf({ file, includes, isLate }: Selection): AsyncGenerator<Batch> {
  const count = yield* readPass(file, (one) => includes(one) && !isLate?.(one), 0, false);
  if (isLate) yield* readPass(file, (one) => isLate(one) && includes(one), count, true);
}

async function* readPass(
  file: string,
  includes: Selection['includes'],
  start: number,
  isLate: boolean,
): AsyncGenerator<Batch, number> {
  let first = start;
  let savedAtMs = 0;
  for await (const { part } of readBackup(file)) {
    if (part?.$case === 'start') savedAtMs = part.value.timeMs;
    if (part?.$case !== 'entries') continue;
    const { entries, parts } = selected(part.value, includes);
    const batches = [
      ...Array.from(split(entries, entryBytes), (some) => ({ entries: some, parts: [] })),
      ...Array.from(split(parts, partBytes), (some) => ({ entries: [], parts: some })),
    ];
    for (const batch of batches) {
      yield { ...batch, first, savedAtMs, isLate };
      first += keyCountOf(batch);
    }
  }
  return first;
}

function entryBytes({ key, value }: BackupEntry): number {
  return key.length + value.length;
}

export function partBytes({ items, key }: BackupPart): number {
  return items
    .flatMap(({ fields }) => fields)
    .reduce((sum, { length }) => sum + length, key.length);
}

function* split<T>(entries: readonly T[], bytesOf: (entry: T) => number): Generator<T[]> {
  let batch: T[] = [];
  let bytes = 0;
  for (const entry of entries) {
    const size = bytesOf(entry);
    if (batch.length === batchEntriesMax || (batch.length > 0 && bytes + size > batchBytesMax)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(entry);
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}

function selected(all: BackupEntries, includes: Selection['includes']): BackupEntries {
  return { entries: all.entries.filter(includes), parts: all.parts.filter(includes) };
}
