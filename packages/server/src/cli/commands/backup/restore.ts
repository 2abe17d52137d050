/** `cashe restore`: writes the entries of a backup, then checks which of them the cluster holds. */
import { type Cashe, CasheError, type CallOptions as SdkCallOptions } from '@cashe/client';
import { lockFlag, quantity, quoted } from '@cashe/codec';
import { clusterDestination, type Destination } from '@cashe/migration/writing';
import type {
  BackupEntries,
  BackupEntry,
  BackupPart,
  BackupStart,
  CacheSettings,
} from '@cashe/proto';
import type { CallOptions } from '../../connection/call-options.js';
import type { Io } from '../../io/io.js';
import { CommandError, exitCodeOf, exitCodes } from '../../program/exit-codes.js';
import { type KvApi, type OpenKv, withKv } from '../keys/kv-commands.js';
import { readBackup } from './backup-file.js';
import { keyCountOf, Progress } from './backup-progress.js';
import { addKeyGroups, isAsLarge, type SetKeyGroups, settingDifferences } from './kept-settings.js';
import { itemsTtlMs, PartWriter, withReserve, writeLibrary } from './part-writer.js';

const batchEntriesMax = 1_000;
const batchBytesMax = 512 * 1024;
const batchesInFlightMax = 8;
/** Rejected entries beyond this many are counted but not listed. */
const listedMax = 10;

/** Holds either whole string keys (`entries`) or chunks of other keys (`parts`), never both. */
interface Batch extends BackupEntries {
  /** The number of keys in the file that end before this batch. A key may span several batches. */
  readonly first: number;
  /** When the entries were saved, in ms since 1970. */
  readonly savedAtMs: number;
}

export async function restore(
  open: OpenKv,
  io: Io,
  file: string,
  options: CallOptions & { readonly keepTtl: boolean },
  readSettings: () => Promise<CacheSettings | undefined>,
  setKeyGroups: SetKeyGroups,
): Promise<number> {
  const { total, settings } = await inspect(file);
  return withKv(open, options, async (kv) => {
    const current = settings && (await readSettings());
    const notes = settings && current && (await addKeyGroups(settings, current, setKeyGroups));
    for (const note of notes ?? []) io.printError(`cashe: ${note}`);
    // A backup of a release before 0.5.0 does not say how large its cluster was.
    const usesReserve =
      settings === undefined || (current !== undefined && isAsLarge(settings, current));
    const run = new Restore(kv, io, total, { keepsTtl: options.keepTtl, usesReserve });
    await forEachBatch(file, (batch) => run.write(batch)).catch((error: unknown) => {
      if (!(error instanceof CommandError)) throw error;
      const all = quantity(total, 'entry', 'entries');
      const state = `stopped after ${run.written} of ${all}; it is safe to run it again`;
      throw new CommandError(error.exitCode, `${error.message}; the restore ${state}`);
    });
    await forEachBatch(file, (batch) => run.verify(batch)).catch((error: unknown) => {
      if (!(error instanceof CommandError)) throw error;
      io.printError(
        `cashe: warning: cannot check which entries the cluster kept: ${error.message}`,
      );
    });
    const exitCode = await run.report();
    for (const difference of settings && current ? settingDifferences(settings, current) : []) {
      io.printError(`cashe: warning: ${difference}`);
    }
    return exitCode;
  });
}

interface Policy {
  readonly keepsTtl: boolean;
  /**
   * Whether the restore may use the memory that is reserved for queue consumers. False if the
   * cluster is smaller than the backup's, because the restore could use all of it.
   */
  readonly usesReserve: boolean;
}

class Restore {
  readonly #kv: KvApi;
  readonly #io: Io;
  readonly #progress: Progress;
  readonly #keepsTtl: boolean;
  readonly #usesReserve: boolean;
  readonly #destination: Destination;
  readonly #startedAtMs: number = Date.now();
  /** One flag per key, in file order: 1 if the cluster accepted the key. */
  readonly #isWritten: Uint8Array;
  #expired = 0;
  #rejected = 0;
  #evicted = 0;
  #locksInUse = 0;
  #held = 0;
  /** The writer of the key whose last part has not been read yet. */
  #partWriter: PartWriter | undefined;
  /** The longest TTL among the items so far of the key that is being verified. */
  #itemsTtlMs = 0;

  constructor(kv: KvApi, io: Io, total: number, { keepsTtl, usesReserve }: Policy) {
    this.#kv = kv;
    this.#io = io;
    this.#keepsTtl = keepsTtl;
    this.#usesReserve = usesReserve;
    this.#destination = usesReserve ? withReserve(clusterDestination(kv)) : clusterDestination(kv);
    this.#isWritten = new Uint8Array(total);
    this.#progress = new Progress(io, 'restored');
    this.#progress.expected = total;
  }

  get written(): number {
    return this.#progress.entries;
  }

  async write({ entries, parts, first, savedAtMs }: Batch): Promise<void> {
    const ageMs = this.#keepsTtl ? 0 : Math.max(0, Date.now() - savedAtMs);
    if (parts.length > 0) return this.#writeParts(parts, first, ageMs);
    const alive = [...entries.entries()].filter(([, entry]) => !hasExpired(entry, ageMs));
    this.#expired += entries.length - alive.length;
    // Each entry that is a distributed lock needs its own set-if-absent call. The other entries
    // share one call.
    const calls = [
      alive.filter(([, { lock }]) => !lock),
      ...alive.filter(([, { lock }]) => lock).map((one) => [one]),
    ];
    await Promise.all(calls.map((numbered) => this.#send(numbered, first, ageMs)));
  }

  async #send(
    numbered: readonly (readonly [offset: number, entry: BackupEntry])[],
    first: number,
    ageMs: number,
  ): Promise<void> {
    const entries = numbered.map(([, entry]) => entry);
    const result = await this.#kv
      .callEach((cashe, left) => restoreEntries(cashe, entries, ageMs, left))
      .catch((error: unknown) => rejections(error, entries.length));
    if (result === 0) {
      this.#locksInUse += entries.length;
      return;
    }
    for (const [at, [offset, entry]] of numbered.entries()) {
      const error = typeof result === 'number' ? undefined : result[at];
      if (error === undefined || (await this.#writeIntoReserve(entry, error, ageMs))) {
        this.#noteWritten(first + offset);
      } else {
        this.#noteRejected(entry.key, error.message);
      }
    }
  }

  /** Only commands can use the reserve. They cannot write a lock. */
  async #writeIntoReserve(entry: BackupEntry, error: CasheError, ageMs: number): Promise<boolean> {
    if (!this.#usesReserve || error.code !== 'RESOURCE_EXHAUSTED' || entry.lock) return false;
    const { key, tags, ttlMs, value } = entry;
    const part: BackupPart = {
      key: Buffer.from(key),
      database: 0,
      type: 'string',
      ttlMs,
      items: [{ fields: [value] }],
      streamState: [],
      isLast: true,
      tags: tags?.names ?? [],
    };
    return (await new PartWriter(this.#destination, part, ageMs).write(part)) === 'written';
  }

  /**
   * Queues every part on its key's writer before awaiting any write. The next batch runs
   * concurrently and may hold later parts of the same key, which must be queued after these.
   */
  async #writeParts(parts: readonly BackupPart[], first: number, ageMs: number): Promise<void> {
    let next = first;
    const writes = parts.map(async (part) => {
      const writer = this.#partWriter ?? new PartWriter(this.#destination, part, ageMs);
      this.#partWriter = part.isLast ? undefined : writer;
      const position = part.isLast ? next++ : undefined;
      const outcome = await (part.type === 'function'
        ? writeLibrary(this.#kv, part)
        : writer.write(part));
      if (position === undefined) return;
      if (outcome === 'written') this.#noteWritten(position);
      else if (outcome === 'expired') this.#expired += 1;
      else this.#noteRejected(Buffer.from(part.key).toString(), outcome.rejection);
    });
    await Promise.all(writes);
  }

  #noteWritten(position: number): void {
    this.#isWritten[position] = 1;
    this.#held += 1;
    this.#progress.add(1);
  }

  #noteRejected(key: string, reason: string): void {
    if (++this.#rejected > listedMax) return;
    this.#io.printError(`cashe: key ${quoted(key)} was rejected: ${reason}`);
  }

  /**
   * Checks that the restored entries still exist. Later writes may have evicted earlier ones, and
   * write responses do not report evictions.
   */
  async verify({ entries, parts, first, savedAtMs }: Batch): Promise<void> {
    const keys = [...entries, ...parts.flatMap((part) => this.#wholeKey(part))];
    const written = keys.filter((_entry, at) => this.#isWritten[first + at] === 1);
    const found = await this.#kv.callEach((cashe, left) =>
      Promise.all(written.map((one) => exists(cashe, one, left))),
    );
    const ageMs = Date.now() - (this.#keepsTtl ? this.#startedAtMs : savedAtMs);
    for (const entry of written.filter((_entry, at) => !found[at])) {
      this.#held -= 1;
      if (hasExpired(entry, ageMs)) this.#expired += 1;
      else this.#evicted += 1;
    }
  }

  /** Returns a key's last part, with the TTL after which the key or all its fields are gone. */
  #wholeKey(part: BackupPart): BackupPart[] {
    const longestMs = Math.max(this.#itemsTtlMs, itemsTtlMs(part));
    this.#itemsTtlMs = part.isLast ? 0 : longestMs;
    return part.isLast ? [{ ...part, ttlMs: Math.min(part.ttlMs ?? Infinity, longestMs) }] : [];
  }

  async report(): Promise<number> {
    const counts = [`${quantity(this.#held, 'entry', 'entries')} restored`];
    if (this.#expired > 0) counts.push(`${this.#expired} have expired since`);
    if (this.#evicted > 0) counts.push(`${this.#evicted} were evicted or deleted meanwhile`);
    if (this.#locksInUse > 0)
      counts.push(`${quantity(this.#locksInUse, 'lock was', 'locks were')} already held`);
    if (this.#rejected > 0) counts.push(`${this.#rejected} were rejected`);
    await this.#io.write(`${counts.join(', ')}\n`);
    if (this.#evicted > 0) {
      const limits = 'cache.capacity and cache.max_bytes';
      this.#io.printError(`cashe: warning: the cluster did not keep every entry; check ${limits}`);
    }
    return this.#rejected > 0 ? exitCodes.refused : exitCodes.ok;
  }
}

async function exists(
  cashe: Cashe<'bytes'>,
  saved: BackupEntry | BackupPart,
  call: SdkCallOptions,
): Promise<boolean> {
  if (!('database' in saved)) return cashe.has(saved.key, call);
  const { database, key, type } = saved;
  if (type === 'function') return true;
  return (await cashe.commands.execute(['EXISTS', key], { ...call, database })) === 1;
}

function hasExpired({ ttlMs }: BackupEntry | BackupPart, ageMs: number): boolean {
  return ttlMs !== undefined && ttlMs <= ageMs;
}

/**
 * Returns each entry's error (undefined if it was written) when the cluster rejected individual
 * entries. Throws for any other failure.
 */
function rejections(error: unknown, count: number): readonly (CasheError | undefined)[] {
  if (!(error instanceof CommandError) || error.cause === undefined) throw error;
  const cause = error.cause as CasheError;
  const errors = cause.errors ?? [cause];
  if (errors.length !== count) throw error;
  const fatal = errors.find(
    (one) =>
      one !== undefined &&
      (one.code === 'UNAUTHENTICATED' || exitCodeOf(one.code, false) !== exitCodes.refused),
  );
  if (fatal === undefined) return errors;
  throw new CommandError(exitCodeOf(fatal.code, fatal.outcome === 'unknown'), fatal.message);
}

/**
 * Validates the whole file and counts its entries, so that a damaged file is rejected before
 * anything is restored.
 */
async function inspect(
  file: string,
): Promise<{ total: number; settings: CacheSettings | undefined }> {
  let settings: CacheSettings | undefined;
  let [total, sent, sentParts] = [0, 0, 0];
  let start: BackupStart | undefined;
  /** The previous part, if its key has more parts. */
  let unfinished: BackupPart | undefined;
  for await (const { part } of readBackup(file)) {
    if (part?.$case === 'start') {
      if (start !== undefined) throw incomplete(file, start);
      start = part.value;
      settings ??= start.cache;
      [sent, sentParts] = [0, 0];
    } else if (part?.$case === 'entries') {
      if (start === undefined) throw incomplete(file, start);
      for (const next of part.value.parts) {
        if (unfinished !== undefined && !isSameKey(unfinished, next)) throw incomplete(file, start);
        unfinished = next.isLast ? undefined : next;
      }
      sent += part.value.entries.length;
      sentParts += part.value.parts.length;
      total += keyCountOf(part.value);
    } else if (part?.$case === 'end') {
      const { entries, parts = 0 } = part.value;
      const isComplete = entries === sent && parts === sentParts && unfinished === undefined;
      if (!isComplete) throw incomplete(file, start);
      start = undefined;
    }
  }
  if (start !== undefined) throw incomplete(file, start);
  return { total, settings };
}

function isSameKey(one: BackupPart, other: BackupPart): boolean {
  const isSameName = Buffer.compare(one.key, other.key) === 0;
  const typeOf = ({ type }: BackupPart) => (type === 'stream-groups' ? 'stream' : type);
  return isSameName && one.database === other.database && typeOf(one) === typeOf(other);
}

function incomplete(file: string, start: BackupStart | undefined): CommandError {
  const group = start === undefined ? 'a group' : `group ${start.group}`;
  return new CommandError(exitCodes.refused, `${file}: ${group} is not complete`);
}

/** Runs several batches at a time. After a failure it waits for those in flight, then throws. */
async function forEachBatch(file: string, run: (batch: Batch) => Promise<void>): Promise<void> {
  const inFlight = new Set<Promise<void>>();
  const failures: unknown[] = [];
  try {
    for await (const batch of batchesOf(file)) {
      const running: Promise<void> = run(batch)
        .catch((error: unknown) => void failures.push(error))
        .finally(() => inFlight.delete(running));
      inFlight.add(running);
      if (inFlight.size >= batchesInFlightMax) await Promise.race(inFlight);
      if (failures.length > 0) break;
    }
  } finally {
    await Promise.all(inFlight);
  }
  if (failures.length > 0) throw failures[0];
}

async function* batchesOf(file: string): AsyncGenerator<Batch> {
  let first = 0;
  let savedAtMs = 0;
  for await (const { part } of readBackup(file)) {
    if (part?.$case === 'start') savedAtMs = part.value.timeMs;
    if (part?.$case !== 'entries') continue;
    const { entries, parts } = part.value;
    const batches = [
      ...Array.from(split(entries, entryBytes), (some) => ({ entries: some, parts: [] })),
      ...Array.from(split(parts, partBytes), (some) => ({ entries: [], parts: some })),
    ];
    for (const batch of batches) {
      yield { ...batch, first, savedAtMs };
      first += keyCountOf(batch);
    }
  }
}

function entryBytes({ key, value }: BackupEntry): number {
  return key.length + value.length;
}

function partBytes({ items, key }: BackupPart): number {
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

type Writer = Pick<Cashe<'bytes'>, 'set' | 'setMany'>;

/**
 * Writes the entries of a backup into a cluster, with every TTL shortened by `ageMs`. Resolves to
 * the number of entries written.
 */
async function restoreEntries(
  cashe: Writer,
  entries: readonly BackupEntry[],
  ageMs: number,
  call: SdkCallOptions,
): Promise<number> {
  const setEntryOf = ({ key, value, ttlMs, tags }: BackupEntry) => {
    return { key, value, ttlMs: ttlMs === undefined ? null : ttlMs - ageMs, tags: tags?.names };
  };
  const restoreLock = async (entry: BackupEntry): Promise<boolean> => {
    const { key, value, ttlMs, tags } = setEntryOf(entry);
    // A lock from the backup must not replace the lock of a current holder.
    const options = { ...call, ttlMs, tags, ifAbsent: true };
    const flagged = { ...options, [lockFlag]: true };
    const { applied } = await cashe.set(key, value, flagged).catch((error: unknown) => {
      // If the server is too old to know the lock flag, or its quota of locks is used up, restore
      // the lock as an ordinary entry.
      const code = error instanceof CasheError ? error.code : undefined;
      if (code !== 'INVALID_ARGUMENT' && code !== 'RESOURCE_EXHAUSTED') throw error;
      return cashe.set(key, value, options);
    });
    return applied;
  };
  const ordinary = entries.filter(({ lock }) => !lock).map(setEntryOf);
  const [, ...locksWritten] = await Promise.all([
    cashe.setMany(ordinary, call),
    ...entries.filter(({ lock }) => lock).map(restoreLock),
  ]);
  return ordinary.length + locksWritten.filter(Boolean).length;
}
