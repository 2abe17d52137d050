/** Counts what an import copies and skips, and prints its progress and its report. */
import type { Bytes } from '@cashe/codec';
import type { Io } from '../../io/io.js';
import { exitCodes } from '../../program/exit-codes.js';
import { quotedBytes } from '../exec/reply-text.js';

const REASONS_MAX = 32;
/** For each reason, keys beyond this many are counted but not listed. */
const LISTED_MAX = 10;
const KEY_BYTES_SHOWN = 200;

interface Listing {
  count: number;
  readonly keys: string[];
}

export class ImportReport {
  /** The number of keys that Redis reports; 0 if it is unknown. */
  expected = 0;
  imported = 0;
  vanished = 0;
  #skipped = 0;
  readonly #listings = new Map<string, Listing>();
  readonly #io: Io;
  #printedAtMs: number = performance.now();

  constructor(io: Io) {
    this.#io = io;
  }

  skipped(database: number, key: Bytes, reason: string): void {
    this.#skipped += 1;
    this.#list('skipped', reason, 1, placeOf(database, key));
  }

  skippedDatabase(database: number, count: number, reason: string): void {
    this.#skipped += count;
    this.#list('skipped', reason, count, `database ${database}`);
  }

  /** Records a key that was imported without some of its data. */
  incomplete(database: number, key: Bytes, reason: string): void {
    this.#list('imported in part', reason, 1, placeOf(database, key));
  }

  /** Prints the progress every second on a terminal, and every ten seconds into a log. */
  progressed(): void {
    const nowMs = performance.now();
    if (nowMs - this.#printedAtMs < (this.#io.stderrIsTerminal ? 1_000 : 10_000)) return;
    this.#printedAtMs = nowMs;
    const total = this.expected > 0 ? ` of ${this.expected}` : '';
    this.#io.printError(`${this.imported}${total} keys imported, ${this.#skipped} skipped`);
  }

  /** Resolves to the exit code. */
  async print(): Promise<number> {
    const gone = this.vanished > 0 ? `, ${this.vanished} expired or deleted meanwhile` : '';
    const lines = [`${this.imported} keys imported, ${this.#skipped} skipped${gone}`];
    for (const [title, { count, keys }] of this.#listings) {
      lines.push(`${count} ${title}`, ...keys.map((key) => `  ${key}`));
      if (keys.length === LISTED_MAX && count > LISTED_MAX) lines.push('  ...');
    }
    await this.#io.write(`${lines.join('\n')}\n`);
    return this.#listings.size === 0 ? exitCodes.ok : exitCodes.negative;
  }

  #list(verdict: string, reason: string, count: number, place: string): void {
    let title = `${verdict}: ${reason}`;
    if (!this.#listings.has(title) && this.#listings.size >= REASONS_MAX) {
      title = `${verdict} for other reasons`;
    }
    const listing = this.#listings.get(title) ?? { count: 0, keys: [] };
    this.#listings.set(title, listing);
    listing.count += count;
    if (listing.keys.length < LISTED_MAX) listing.keys.push(place);
  }
}

function placeOf(database: number, key: Bytes): string {
  const more = key.length > KEY_BYTES_SHOWN ? '...' : '';
  return `database ${database}, key ${quotedBytes(key.slice(0, KEY_BYTES_SHOWN))}${more}`;
}
