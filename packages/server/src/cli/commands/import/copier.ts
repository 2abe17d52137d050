/** Writes the keys and function libraries of a source to the cluster, and reports each outcome. */
import { type Bytes, DATABASE_COUNT, KEY_BYTES_MAX, unitOf } from '@cashe/codec';
import type { Destination } from './destination.js';
import type { ImportReport } from './import-report.js';
import type { ImportedKeys } from './imported-keys.js';
import { KeyWriter, rejectionOf } from './key-writer.js';
import { type Page, Skip, type SourceKey } from './page.js';
import { RedisError } from './redis-source.js';

export interface ImportSource {
  copyTo(copier: Copier): Promise<void>;
  close(): void;
}

/** Limit on the estimated size of the keys copied at once. A larger key is copied alone. */
export const BATCH_BYTES_MAX: number = 4 * 1024 * 1024;
export const NO_SUCH_DATABASE: string = `Cashe has databases 0 to ${DATABASE_COUNT - 1}`;
const LONG_KEY = `the key has over ${KEY_BYTES_MAX} bytes`;
/** How many of the first keys with a TTL, and of the first without one, are checked at the end. */
const WITNESSES_MAX = 500;
/** A key that expires this soon may be missing for that reason. */
const EXPIRY_MARGIN_MS = 60_000;

interface Witness {
  readonly database: number;
  readonly source: SourceKey;
}

export class Copier {
  readonly report: ImportReport;
  readonly destination: Destination;
  /** Set by an import that follows its source. */
  imported: ImportedKeys | undefined;
  #lasting: Witness[] = [];
  #expiring: Witness[] = [];

  constructor(destination: Destination, report: ImportReport) {
    this.destination = destination;
    this.report = report;
  }

  /** `pages` may throw a Skip or a RedisError, and calls `onLoss` for what it leaves out. */
  async copy(
    database: number,
    source: SourceKey,
    pages: (onLoss: (reason: string) => void) => AsyncIterable<Page> | Iterable<Page>,
  ): Promise<void> {
    const { report } = this;
    const writer = new KeyWriter(this.destination, database, source);
    const losses = new Set<string>();
    try {
      if (database >= DATABASE_COUNT) throw new Skip(NO_SUCH_DATABASE);
      if (source.key.length > KEY_BYTES_MAX) throw new Skip(LONG_KEY);
      for await (const page of pages((reason) => losses.add(reason))) {
        await writer.write(page);
        report.progressed();
      }
    } catch (error) {
      const reason = reasonOf(error);
      await writer.discard();
      if (writer.hasExpired) report.vanished += 1;
      else report.skipped(database, source.key, reason);
      return;
    } finally {
      if (writer.hasWritten) {
        this.destination.finish(database, source.key);
        this.imported?.add(database, source.key);
      }
    }
    if (!writer.hasWritten) {
      report.vanished += 1;
      return;
    }
    report.imported += 1;
    for (const reason of losses) report.incomplete(database, source.key, reason);
    if (writer.mayRunEmpty) return;
    const witnesses = source.expiresAtMs === undefined ? this.#lasting : this.#expiring;
    if (witnesses.length < WITNESSES_MAX && outlasts(source)) witnesses.push({ database, source });
  }

  /** Deletes keys, and forgets their earlier outcomes. */
  async remove(database: number, keys: readonly Bytes[]): Promise<void> {
    const removed = new Set(keys);
    const stays = (one: Witness): boolean =>
      one.database !== database || !removed.has(one.source.key);
    [this.#lasting, this.#expiring] = [this.#lasting.filter(stays), this.#expiring.filter(stays)];
    const deletions = keys.map(async (key) => {
      this.report.retract(database, key);
      if (key.length > KEY_BYTES_MAX) return;
      const reply = await this.destination.write(unitOf(['DEL', key]), database, key);
      const rejection = rejectionOf(reply ?? null);
      if (rejection === undefined) this.imported?.delete(database, key);
      else this.report.skipped(database, key, rejection);
    });
    await Promise.all(deletions);
  }

  /** Replaces a library of the same name. */
  async copyLibrary(code: Bytes): Promise<void> {
    const rejection = rejectionOf((await this.destination.loadLibrary(code)) ?? null);
    if (rejection === undefined) this.report.libraries += 1;
    else this.report.leftOut(`the function library ${libraryNameOf(code)}: ${rejection}`);
  }

  /** A full cluster evicts the keys that were imported first, so a check of those reveals it. */
  async checkEvictions(): Promise<void> {
    const checks = [...this.#lasting, ...this.#expiring].map(async ({ database, source }) => {
      const isMissing = await this.destination.isMissing(database, source.key);
      if (isMissing && outlasts(source)) this.report.evicted(database, source.key);
    });
    await Promise.all(checks);
  }
}

export function libraryNameOf(code: Bytes): Bytes {
  return /^#!.*\bname=(\w+)/.exec(code)?.[1] ?? 'without a name';
}

function outlasts({ expiresAtMs = Number.POSITIVE_INFINITY }: SourceKey): boolean {
  return expiresAtMs > performance.now() + EXPIRY_MARGIN_MS;
}

/** Returns why one key is skipped. Rethrows other errors, such as a lost connection. */
export function reasonOf(error: unknown): string {
  if (error instanceof Skip) return error.message;
  if (error instanceof RedisError) return `Redis replied ${error.message}`;
  throw error;
}
