/**
 * Brings what the ops of a batch will read into the processor's caches, for many at a time. With
 * millions of keys nearly every look-up waits for memory, several times, each time for an address
 * that it has just read. Of different keys these waits overlap, once nothing stands between them.
 * It changes nothing, and whether it guesses right only matters for speed.
 */
import type { KeySpan } from '@cashe/codec';
import { type KeyHashes, REMEMBERED_MAX } from './key-hashes.js';
import type { KeyIndex } from './key-index.js';
import type { Pages } from './pages.js';
import type { Records } from './records.js';

/** Keys at a time: all that is read for them fits into the second-level cache. */
const PREFETCHED_MAX = REMEMBERED_MAX;
/** For fewer keys it is not worth its own cost. */
const PREFETCHED_MIN = 4;
/** What fewer entries need stays in the caches, also beside a dozen other groups. */
const ENTRIES_MIN = 64;
/** New keys have no record to be read: after a round of hardly any others, so many do not look. */
const UNKNOWN_ROUNDS = 7;

export class Prefetch {
  /** What was read last; kept, so that no compiler leaves the reads out. */
  read = 0;
  private readonly hashes: KeyHashes;
  private readonly index: KeyIndex;
  private readonly records: Records;
  private readonly pages: Pages;
  private unknownRounds = 0;
  private readonly found = new Int32Array(PREFETCHED_MAX);
  private readonly places = new Int32Array(PREFETCHED_MAX);
  private readonly offsets = new Int32Array(PREFETCHED_MAX);

  constructor(hashes: KeyHashes, index: KeyIndex, records: Records, pages: Pages) {
    this.hashes = hashes;
    this.index = index;
    this.records = records;
    this.pages = pages;
  }

  /**
   * For keys from `first` on, which are to be found or also moved; returns the first one that is
   * not among them.
   */
  next(keys: readonly (KeySpan | undefined)[], first: number, isMoved: boolean): number {
    const { found, index, offsets, places, records } = this;
    const end = Math.min(first + PREFETCHED_MAX, keys.length);
    if (end - first < PREFETCHED_MIN || index.size < ENTRIES_MIN) return end;
    const count = this.hashes.remember(keys, first, end);
    const hashes = this.hashes.remembered;
    // A loop for each level: a branch on what is not there yet would make the next keys wait.
    this.read ^= index.read(hashes, count);
    if (isMoved && this.unknownRounds > 0) {
      this.unknownRounds--;
      return end;
    }
    const known = index.guess(hashes, found, count);
    if (isMoved && count === PREFETCHED_MAX && 8 * known < count)
      this.unknownRounds = UNKNOWN_ROUNDS;
    this.read ^= records.places(found, places, offsets, known);
    this.read ^= this.pages.read(places, offsets, known);
    if (isMoved) this.read ^= records.readNeighbours(found, known);
    return end;
  }
}
