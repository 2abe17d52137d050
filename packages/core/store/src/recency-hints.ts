/**
 * The keys that were read on this replica and have not been passed on to the log or the leader, in
 * the order of their last reads. This is not replicated state. See
 * docs/internals/store.md#recency-hints.
 *
 * A key is queued only once, so the queue drops nothing and takes at most 8 bytes per stored key.
 * Stale reads are queued too. Only the leader can protect a key from eviction. So in a shard that
 * is at least half full, a follower reports a key's first read at once, and its further reads at
 * about 2,000 keys per second or once reads pause.
 */
import { type KeySpan, RECENCY_HINTS_MAX } from '@cashe/codec';
import type { Capacity } from './engine/capacity.js';
import type { Pages } from './engine/pages.js';
import type { RecencyList } from './engine/recency-list.js';
import { RecordQueue } from './engine/record-queue.js';
import { NONE, type Records } from './engine/records.js';
import { recencyHintBytesMax } from './log/entry.js';
import type { Usage } from './slots/types.js';

/** Reads are queued in batches, so that their cache misses overlap. */
const NOTES_MAX = 1024;
/**
 * If more keys than this are about to be evicted, none is urgent and all are due in order.
 * Otherwise, if the queue is longer than this, only the keys in danger are logged, because a write
 * should not wait for a long queue.
 */
const RESCUED_MAX: number = 8 * RECENCY_HINTS_MAX;
/** The search for the next victims passes this many pinned keys, and this many more per victim. */
const [PINNED_MAX, PINNED_PER_VICTIM] = [1024, 16];
/** A reported key counts as new again once this part of the LRU order has moved. */
const REPORTED_PART = 1 / 4;

interface EngineParts {
  readonly capacity: Capacity;
  readonly list: RecencyList;
  readonly pages: Pages;
  readonly records: Records;
  bytesOf(record: number): number;
}

export class RecencyHints {
  /** Counts all reads. */
  reads = 0;
  private readonly engine: EngineParts;
  private readonly notes = new Int32Array(NOTES_MAX);
  private noteCount = 0;
  private readonly queue = new RecordQueue();
  /** This many keys at the head of the queue are due. Meanwhile, no read moves a queued key. */
  private dueInOrder = 0;
  /** Queued records that are due out of turn, from `urgentAt` on. They also keep their places. */
  private urgent: number[] = [];
  private urgentAt = 0;
  /** On a follower, one bit for each record that has been urgent since `reportedAtMoves`. */
  private reported: Uint8Array | undefined = undefined;
  private reportedAtMoves = 0;

  constructor(engine: EngineParts) {
    this.engine = engine;
  }

  note(record: number): void {
    if (this.noteCount === NOTES_MAX) this.queueNotes();
    this.notes[this.noteCount++] = record;
    this.reads++;
  }

  get size(): number {
    this.queueNotes();
    return this.queue.size;
  }

  /** The number of keys that should be taken without delay. */
  get due(): number {
    if (this.size === 0) this.postpone();
    return this.dueInOrder + this.urgent.length - this.urgentAt;
  }

  /** Whether the shard evicts keys, and is at least half full. */
  get mayEvictSoon(): boolean {
    return this.excess(this.engine.capacity) !== undefined;
  }

  /** Called when a key is written or removed. */
  forget(record: number): void {
    if (this.size > 0) this.queue.remove(record);
  }

  renumber(from: number, to: number): void {
    if (this.size > 0) this.queue.renumber(from, to);
  }

  shrink(): void {
    this.queue.shrinkTo(this.engine.records.end);
  }

  makeAllDue(): void {
    const { size } = this;
    this.postpone();
    this.dueInOrder = size;
  }

  /** Makes no key due. */
  postpone(): void {
    this.dueInOrder = 0;
    this.urgentAt = 0;
    if (this.urgent.length > 0) this.urgent = [];
  }

  /**
   * Called for each change of leader. On a follower, what the leader has not heard of is due. A
   * leader that steps down thus sends its queue to the next one, and a transfer loses no hints.
   */
  setRole(leads: boolean): void {
    this.makeAllDue();
    if (leads) this.postpone();
    this.reported = leads ? undefined : new Uint8Array(0);
  }

  /**
   * Makes keys due if adding this much to the cache could evict one that was read. `unapplied` is
   * the number of hints in flight, whose keys still seem cold.
   */
  protect(added: Usage, unapplied: number): void {
    const excess = this.size > 0 ? this.excess(added) : undefined;
    if (excess === undefined) return;
    const { engine, queue } = this;
    const { list } = engine;
    const isShort = queue.size <= RESCUED_MAX;
    const rescued: number[] = [];
    let { bytes, entries } = excess;
    let margin = unapplied + (isShort ? 0 : RECENCY_HINTS_MAX);
    let pinnedLeft = queue.size + PINNED_MAX;
    for (let record = list.searchStart; record !== NONE; record = list.next(record)) {
      if (!list.isEvictable(record, engine.capacity.evictsOnlyTtls)) {
        if (--pinnedLeft < 0) break;
      } else if (queue.has(record)) {
        if (!isShort && rescued.push(record) <= RESCUED_MAX) continue;
        this.makeAllDue();
        return;
      } else if (margin-- <= 0) {
        if (bytes > 0) bytes -= engine.bytesOf(record);
        if (--entries <= 0 && bytes <= 0) break;
        pinnedLeft += PINNED_PER_VICTIM;
      }
    }
    this.urgent = rescued;
    this.urgentAt = 0;
  }

  /** Returns the next keys, as many as an entry may have and as fit in `bytesMax`. */
  take(bytesMax: number): KeySpan[] {
    if (this.size === 0) return [];
    const { queue, urgent } = this;
    const { pages } = this.engine;
    const isUrgent = queue.size > RECENCY_HINTS_MAX && this.urgentAt < urgent.length;
    const taken: number[] = [];
    for (let bytes = 0; taken.length < RECENCY_HINTS_MAX; ) {
      const record = isUrgent ? (urgent[this.urgentAt] ?? NONE) : queue.first;
      if (record === NONE) break;
      if (queue.has(record)) {
        bytes += recencyHintBytesMax(pages.peek(record));
        if (bytes > bytesMax) break;
        taken.push(record);
      }
      if (isUrgent) this.urgentAt++;
      else queue.remove(record);
    }
    if (!isUrgent) this.dueInOrder = Math.max(0, this.dueInOrder - taken.length);
    if (this.due === 0) this.postpone();
    return pages.keysOf(taken);
  }

  /** What would be evicted to add this much, if anything. */
  private excess(added: Usage): Usage | undefined {
    const { capacity } = this.engine;
    const { bytesMax, entriesMax, eviction } = capacity.settings;
    const bytes = capacity.bytes + added.bytes - bytesMax;
    const entries = entriesMax === 0 ? 0 : capacity.entries + added.entries - entriesMax;
    return eviction !== 'noeviction' && (bytes > 0 || entries > 0) ? { bytes, entries } : undefined;
  }

  private queueNotes(): void {
    const { noteCount, notes, queue } = this;
    if (noteCount === 0) return;
    if (this.reported !== undefined) this.findUnreported(this.reported);
    queue.pushAll(notes, noteCount, this.dueInOrder === 0);
    this.noteCount = 0;
  }

  private findUnreported(known: Uint8Array): void {
    const { list, records } = this.engine;
    const isOutdated = list.moves - this.reportedAtMoves > records.count * REPORTED_PART;
    let bits = known;
    // A record is urgent once per set of bits, which bounds that list.
    if (isOutdated && this.urgent.length < records.count) {
      bits.fill(0);
      this.reportedAtMoves = list.moves;
    }
    if (8 * bits.length < records.end) {
      bits = new Uint8Array(Math.ceil(records.end / 4));
      bits.set(known);
      this.reported = bits;
    }
    for (let at = 0; at < this.noteCount; at++) {
      const record = this.notes[at]!;
      const bit = 1 << (record & 7);
      if ((bits[record >>> 3]! & bit) === 0) this.urgent.push(record);
      bits[record >>> 3]! |= bit;
    }
  }
}
