/** Copies an RDB file. It checks the whole file first, so a damaged one changes nothing. */
import { type Bytes, VALUE_BYTES_MAX_LIMIT } from '@cashe/codec';
import {
  FIELD_TTLS_LOST,
  RdbError,
  type RdbPart,
  RdbReader,
  type RdbRecord,
  readRdbFile,
} from '@cashe/commands';
import { BACKUP_FIRST_LINE } from '@cashe/server/calls';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { BATCH_BYTES_MAX, type Copier, type ImportSource } from './copier.js';
import type { ImportReport } from './import-report.js';
import {
  EMPTY_STREAM,
  PAGE_BYTES,
  PAGE_ITEMS_MAX,
  type Page,
  Skip,
  streamStatePage,
  TOO_LARGE,
} from './page.js';
import { RdbInput } from './rdb-input.js';

const BATCH_KEYS_MAX = 1000;
/** A listpack with an element of the largest size is somewhat larger itself. */
const STRING_BYTES_MAX = 2 * VALUE_BYTES_MAX_LIMIT;

type KeyRecord = Extract<RdbRecord, { kind: 'key' }>;

export class RdbImport implements ImportSource {
  readonly #input: RdbInput;

  static async open(file: string, report: ImportReport): Promise<RdbImport> {
    const opened = new RdbImport(await RdbInput.open(file));
    try {
      await opened.#read(true, async (records, reader) => {
        const { size } = opened.#input;
        for (const { kind } of records) {
          if (kind === 'key') report.expected += 1;
          report.checked(reader.offset / size);
        }
      });
      return opened;
    } catch (error) {
      opened.close();
      throw error;
    }
  }

  private constructor(input: RdbInput) {
    this.#input = input;
  }

  copyTo(copier: Copier): Promise<void> {
    const { report } = copier;
    return this.#read(false, async (records, reader) => {
      let batch: (() => Promise<void>)[] = [];
      let bytes = 0;
      const flush = async (): Promise<void> => {
        await Promise.all(batch.map((copy) => copy()));
        [batch, bytes] = [[], 0];
      };
      for (let oversized = 0, next = records.next(); !next.done; next = records.next()) {
        const record = next.value;
        if (record.kind === 'key') {
          const key = new FileKey(record, reader, reader.oversizedCount > oversized);
          if (key.hasExpired) report.vanished += 1;
          else batch.push(() => key.copyTo(copier));
          bytes += key.bytes;
          // The rest of a large key must be read before the next record.
          if (!key.isRead || bytes > BATCH_BYTES_MAX || batch.length === BATCH_KEYS_MAX)
            await flush();
          for (const _ of record.parts);
        } else if (record.kind === 'library') await copier.copyLibrary(record.code);
        else if (record.kind === 'lost') report.leftOut(record.what);
        else
          report.note =
            'The file is from one primary of a cluster. Import the files of all primaries.';
        oversized = reader.oversizedCount;
      }
      await flush();
    });
  }

  close(): void {
    this.#input.close();
  }

  async #read(
    verifies: boolean,
    use: (records: Generator<RdbRecord, void>, reader: RdbReader) => Promise<void>,
  ): Promise<void> {
    const input = this.#input;
    const reader = new RdbReader({
      pull: input.chunks(),
      stringBytesMax: STRING_BYTES_MAX,
      verifies,
    });
    try {
      await use(readRdbFile(reader, verifies), reader);
    } catch (error) {
      if (!(error instanceof RdbError)) throw error;
      const isBackup = input
        .chunks()()
        .startsWith(BACKUP_FIRST_LINE.replace(/\d*\n$/, ''));
      const reason = isBackup
        ? 'is a Cashe backup; use cashe restore'
        : `${error.message} (at byte ${reader.offset} of ${input.size})`;
      const state = verifies ? '; nothing was imported' : '';
      throw new CommandError(exitCodes.refused, `${input.name} ${reason}${state}`);
    }
  }
}

/** A key of the file. A small one is read at once, so that many can be written concurrently. */
class FileKey {
  readonly hasExpired: boolean;
  /** The size of what has been read ahead. */
  bytes = 0;
  isRead = false;
  readonly #record: KeyRecord;
  readonly #ahead: RdbPart[] = [];
  readonly #rest: Generator<RdbPart, void>;

  constructor(record: KeyRecord, reader: RdbReader, isNameOversized: boolean) {
    this.#record = record;
    this.hasExpired = (record.expiresAtMs ?? Number.POSITIVE_INFINITY) <= Date.now();
    this.#rest = checkedParts(record, reader, isNameOversized);
    while (!this.isRead && this.bytes < PAGE_BYTES) {
      const { done, value } = this.#rest.next();
      if (done) this.isRead = true;
      else {
        this.#ahead.push(value);
        this.bytes += PAGE_BYTES / PAGE_ITEMS_MAX + bytesOf(pageOf(value)?.items[0] ?? []);
      }
    }
  }

  copyTo(copier: Copier): Promise<void> {
    const { database, key, expiresAtMs: atMs } = this.#record;
    const expiresAtMs = atMs === undefined ? undefined : atMs - Date.now() + performance.now();
    return copier.copy(database, { key, expiresAtMs }, (onLoss) => pagesOf(this.#parts(), onLoss));
  }

  *#parts(): Generator<RdbPart, void> {
    yield* this.#ahead;
    yield* this.#rest;
  }
}

/** Ends with the part `unsupported` as soon as the reader has skipped a string of this key. */
function* checkedParts(
  { parts }: KeyRecord,
  reader: RdbReader,
  isNameOversized: boolean,
): Generator<RdbPart, void> {
  const expected = isNameOversized ? -1 : reader.oversizedCount;
  for (const part of parts) {
    if (reader.oversizedCount !== expected) break;
    yield part;
  }
  if (reader.oversizedCount !== expected) yield { kind: 'unsupported', reason: TOO_LARGE };
}

function bytesOf(item: readonly Bytes[]): number {
  return item.reduce((sum, { length }) => sum + length, 0);
}

/** Joins consecutive parts that the same command writes. */
function* pagesOf(
  parts: Iterable<RdbPart>,
  onLoss: (reason: string) => void,
): Generator<Page, void> {
  let page: (Page & { items: (readonly Bytes[])[] }) | undefined;
  let bytes = 0;
  for (const part of parts) {
    if (part.kind === 'unsupported') throw new Skip(part.reason);
    if (part.kind === 'lost') onLoss(part.reason);
    if (part.kind === 'field' && part.expiresAtMs > 0) {
      if (part.expiresAtMs <= Date.now()) continue;
      onLoss(FIELD_TTLS_LOST);
    }
    if (part.kind === 'stream' && page === undefined) yield EMPTY_STREAM;
    const next = pageOf(part);
    if (next === undefined) continue;
    if (page?.name !== next.name || bytes >= PAGE_BYTES || page.items.length >= PAGE_ITEMS_MAX) {
      if (page !== undefined) yield page;
      [page, bytes] = [{ ...next, items: [] }, 0];
    }
    page.items.push(...next.items);
    bytes += bytesOf(next.items[0] ?? []);
  }
  if (page !== undefined) yield page;
}

/** Returns a page with the part alone, or undefined if the part has no data. */
function pageOf(part: RdbPart): Page | undefined {
  switch (part.kind) {
    case 'string':
      return { name: 'SET', items: [[part.value]] };
    case 'item':
      return { name: 'RPUSH', items: [[part.value]] };
    case 'member':
      return { name: 'SADD', items: [[part.value]] };
    case 'field':
      return { name: 'HSET', items: [[part.name, part.value]] };
    case 'scored':
      return { name: 'ZADD', items: [[String(part.score), part.member]] };
    case 'entry':
      return { name: 'XADD', items: [[part.id, ...part.fields]], isCommandPerItem: true };
    case 'stream':
      return streamStatePage(part.lastId, String(part.entriesAdded), part.maxDeletedId);
    case 'group':
      return { name: 'CASHE.XRESTORE', items: [part.args], isCommandPerItem: true };
    default:
      return undefined;
  }
}
