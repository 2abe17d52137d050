/**
 * The keys that changed recently in a shard, recorded by its leader while nodes read them for
 * client-side caching or the console, or SDKs for their near caches. See
 * docs/internals/events.md#client-side-caching.
 */
import { type Bytes, databaseOfStored, keyOfStored } from '@cashe/codec';
import type { KeyChangeListener, KeyChanges } from './key-changes.js';

/** A reader that falls further behind gets a gap. */
const FEED_BYTES_MAX = 16 * 1024 * 1024;
const CHANGE_OVERHEAD_BYTES = 96;
const PAGE_BYTES_MAX = 512 * 1024;
/** A reader that has not read for this long is forgotten. */
const READER_IDLE_MS = 10_000;
/**
 * Near caches are not registered as readers. The feed records for this long after their last read,
 * and keeps for them the changes of one to two periods, but at least this many.
 */
const NEAR_IDLE_MS = 600_000;
const NEAR_PERIOD_MS = 30_000;
const NEAR_CHANGES_MIN = 4096;

/** A place in a feed. Positions of different epochs are unrelated. */
export interface FeedPosition {
  readonly epoch: string;
  readonly offset: number;
}

export interface ChangedKey {
  /** The name of a `KeyEvent`. A leader of a later release may report further kinds. */
  readonly kind: string;
  readonly database: number;
  /** Empty for a flush. */
  readonly key: Bytes;
  /** The `writer` of the request whose command made the change, or 0. */
  readonly writer: number;
}

export interface FeedPage {
  /** Changes since the reader's position are unknown, so any key may have changed. */
  readonly hasGap: boolean;
  readonly changes: readonly ChangedKey[];
  readonly next: FeedPosition;
  readonly hasMore: boolean;
}

interface FeedOwner {
  readonly term: number;
  readonly store: { readonly revision: number };
}

interface Reader {
  offset: number;
  readAtMs: number;
  wake: ((isReplaced: boolean) => void) | undefined;
}

export class KeyFeed {
  /** The offset after the latest invalidated tag. */
  tagEnd = 0;
  readonly #owner: FeedOwner;
  readonly #keyChanges: KeyChanges;
  readonly #readers = new Map<string, Reader>();
  /** The writers of the revisions that the round in flight will create. */
  readonly #writers = new Map<number, number>();
  #changes: ChangedKey[] = [];
  /** The offset of the first element of `#changes`. */
  #first = 0;
  #bytes = 0;
  #epoch = '';
  #epochCount = 0;
  #nowMs = 0;
  #hasWaiters = false;
  #nearReadAtMs: number | undefined;
  /** When the current period began, and the offsets at which it and the previous one did. */
  #period = { sinceMs: 0, offset: 0, previousOffset: 0 };

  constructor(owner: FeedOwner, keyChanges: KeyChanges) {
    this.#owner = owner;
    this.#keyChanges = keyChanges;
    keyChanges.listenToTags((key) => {
      if (this.#nearReadAtMs === undefined) return;
      this.#add({ kind: 'tag', database: 0, key, writer: 0 });
      this.tagEnd = this.#end;
    });
  }

  get hasReaders(): boolean {
    return this.#readers.size > 0;
  }

  get #isRecording(): boolean {
    return this.hasReaders || this.#nearReadAtMs !== undefined;
  }

  get #end(): number {
    return this.#first + this.#changes.length;
  }

  #start(): void {
    if (this.#isRecording) return;
    this.#epoch = `${this.#owner.term}.${++this.#epochCount}`;
    this.#keyChanges.listen(this.#record, true);
  }

  /** For a near cache: returns the current position, and records from there on, tags included. */
  follow(): FeedPosition {
    this.#start();
    this.#nearReadAtMs = this.#nowMs;
    return { epoch: this.#epoch, offset: this.#end };
  }

  /** Undefined if the change has been dropped. */
  at(offset: number): ChangedKey | undefined {
    return this.#changes[offset - this.#first];
  }

  /** Returns the changes after `position`, and starts recording if nobody was reading. */
  read(readerId: string, { epoch, offset }: FeedPosition): FeedPage {
    this.#start();
    const end = this.#end;
    const hasGap = epoch !== this.#epoch || offset < this.#first || offset > end;
    const start = hasGap ? end : offset;
    let next = start;
    for (let bytes = 0; next < end && bytes < PAGE_BYTES_MAX; next++) {
      bytes += bytesOf(this.#changes[next - this.#first]!);
    }
    const earlier = this.#readers.get(readerId);
    this.#readers.set(readerId, { offset: start, readAtMs: this.#nowMs, wake: undefined });
    earlier?.wake?.(true);
    const changes = this.#changes
      .slice(start - this.#first, next - this.#first)
      .filter(({ kind }) => kind !== 'tag');
    return { hasGap, changes, next: { epoch: this.#epoch, offset: next }, hasMore: next < end };
  }

  /**
   * Calls `wake` once: at the next change, when the feed ends, or when the reader reads again. It
   * may be called while an entry is being applied, so it must only schedule work.
   */
  wait(readerId: string, wake: (isReplaced: boolean) => void): void {
    const reader = this.#readers.get(readerId);
    if (reader === undefined) wake(false);
    else reader.wake = wake;
    this.#hasWaiters = true;
  }

  /**
   * Whether revisions have been assigned to writers in advance. An early round could take those
   * revisions instead.
   */
  get hasWriters(): boolean {
    return this.#writers.size > 0;
  }

  /** Forgets the writers of the previous round, which may not have been committed. */
  beginRound(): void {
    if (this.#writers.size > 0) this.#writers.clear();
  }

  /** Records who wrote `count` revisions of the current round, from `firstRevision` on. */
  attribute(writer: number, firstRevision: number, count: number): void {
    for (let at = 0; at < count; at++) this.#writers.set(firstRevision + at, writer);
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (!this.#isRecording) return;
    let oldest = this.#keptForNearCaches(nowMs);
    for (const [id, { offset, readAtMs }] of this.#readers) {
      if (nowMs - readAtMs > READER_IDLE_MS) this.#readers.delete(id);
      else oldest = Math.min(oldest, offset);
    }
    const isNearIdle = nowMs - (this.#nearReadAtMs ?? Number.NEGATIVE_INFINITY) > NEAR_IDLE_MS;
    if (!this.hasReaders && isNearIdle) this.end();
    else this.#drop(oldest - this.#first);
  }

  #keptForNearCaches(nowMs: number): number {
    if (this.#nearReadAtMs === undefined) return Number.POSITIVE_INFINITY;
    const { offset, sinceMs } = this.#period;
    if (nowMs - sinceMs > NEAR_PERIOD_MS) {
      this.#period = { sinceMs: nowMs, offset: this.#end, previousOffset: offset };
    }
    return this.#period.previousOffset - NEAR_CHANGES_MIN;
  }

  /** Stops recording. Every reader's next page has a gap. */
  end(): void {
    this.#wakeAll();
    this.#readers.clear();
    this.#nearReadAtMs = undefined;
    this.#writers.clear();
    this.#drop(this.#changes.length);
    this.#keyChanges.listen(this.#record, false);
  }

  readonly #record: KeyChangeListener = (kind, stored, isEffect) => {
    const isAttributed = isEffect && this.#writers.size > 0;
    const writer = isAttributed ? (this.#writers.get(this.#owner.store.revision) ?? 0) : 0;
    this.#add({ kind, database: databaseOfStored(stored), key: keyOfStored(stored), writer });
    if (this.#hasWaiters) this.#wakeAll();
  };

  #add(change: ChangedKey): void {
    this.#changes.push(change);
    this.#bytes += bytesOf(change);
    if (this.#bytes > FEED_BYTES_MAX) this.#drop(this.#changes.length >> 1);
  }

  #wakeAll(): void {
    this.#hasWaiters = false;
    for (const reader of this.#readers.values()) {
      const { wake } = reader;
      reader.wake = undefined;
      wake?.(false);
    }
  }

  #drop(count: number): void {
    if (count <= 0) return;
    for (let at = 0; at < count; at++) this.#bytes -= bytesOf(this.#changes[at]!);
    this.#changes = this.#changes.slice(count);
    this.#first += count;
  }
}

function bytesOf({ key }: ChangedKey): number {
  return key.length + CHANGE_OVERHEAD_BYTES;
}
