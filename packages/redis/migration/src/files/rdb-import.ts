/** Copies an RDB file. It checks the whole file first, so a damaged one changes nothing. */
import { type RdbPart, type RdbReader, readRdbFile } from '@cashe/commands';
import { BATCH_BYTES_MAX, type Copier, type ImportSource } from '../copier.js';
import type { Room } from '../destination/cluster-usage.js';
import type { ImportReport } from '../import-report.js';
import { bytesOf, PAGE_BYTES, PAGE_ITEMS_MAX } from '../page.js';
import type { RdbInput } from './rdb-input.js';
import { checkedParts, type KeyRecord, pageOf, pagesOf } from './rdb-pages.js';

const BATCH_KEYS_MAX = 1000;
const KEY_OVERHEAD_BYTES = 80;
const ITEM_OVERHEAD_BYTES = 6;
const TREE_FACTOR = 8 / 7;
export const ONE_PRIMARY =
  'The file is from one primary of a cluster. Import the files of all primaries.';

export class RdbImport implements ImportSource {
  readonly #input: RdbInput;
  readonly #size: Room;

  /** Resolves to undefined if commands follow the RDB data, which makes the file an AOF. */
  static open(input: RdbInput, report: ImportReport): Promise<RdbImport | undefined> {
    return input.read(true, async (reader) => {
      const { size } = input;
      let [bytes, entries, isBase] = [0, 0, false];
      for (const record of readRdbFile(reader, true)) {
        if (record.kind === 'key') {
          entries += 1;
          bytes += roughBytesOf(record);
        }
        isBase ||= record.kind === 'aof';
        report.checked(reader.offset / size);
      }
      if (!reader.isAtEnd()) {
        const rest = reader.bytes(Math.min(64, size - reader.offset));
        if (/^[*#]/.test(rest)) return undefined;
        // `redis-cli --rdb -` leaves the mark that ends a transfer.
        if (!/^[\da-f]{40}$/.test(rest)) report.leftOut('what follows the RDB data');
      }
      if (isBase)
        report.leftOut('all later writes: this is the base of an AOF; import its directory');
      return new RdbImport(input, { bytes, entries });
    });
  }

  private constructor(input: RdbInput, size: Room) {
    this.#size = size;
    this.#input = input;
  }

  copyTo(copier: Copier): Promise<void> {
    const { report } = copier;
    copier.expect(this.#size.bytes, this.#size.entries);
    return this.#input.read(false, async (reader) => {
      const records = readRdbFile(reader, false);
      let batch: (() => Promise<boolean>)[] = [];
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
        else if (record.kind === 'slot') report.notes.add(ONE_PRIMARY);
        oversized = reader.oversizedCount;
      }
      await flush();
    });
  }

  close(): void {
    this.#input.close();
  }
}

/** Reads the key, and returns about the memory that it takes in a cluster. */
function roughBytesOf({ key, parts }: KeyRecord): number {
  let bytes = key.length + KEY_OVERHEAD_BYTES;
  for (const part of parts) {
    const itemBytes = bytesOf(pageOf(part)?.items[0] ?? []);
    const copies = part.kind === 'scored' ? 2 : 1;
    bytes +=
      part.kind === 'string' ? itemBytes : copies * (itemBytes + ITEM_OVERHEAD_BYTES) * TREE_FACTOR;
  }
  return bytes;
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

  copyTo(copier: Copier): Promise<boolean> {
    const { database, key, expiresAtMs: atMs } = this.#record;
    const expiresAtMs = atMs === undefined ? undefined : atMs - Date.now() + performance.now();
    return copier.copy(database, { key, expiresAtMs }, (onLoss) => pagesOf(this.#parts(), onLoss));
  }

  *#parts(): Generator<RdbPart, void> {
    yield* this.#ahead;
    yield* this.#rest;
  }
}
