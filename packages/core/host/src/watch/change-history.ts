/**
 * A replica's change history for watches. It keeps the recent changes of each range that is watched
 * on any replica, and nothing else. So it costs nothing without watchers, and a busy range does not
 * push out a quiet range's history. Its memory is under a fair-share quota: the heaviest user loses
 * history first. See docs/internals/events.md#watches.
 */
import {
  BATCH_BYTES_TARGET,
  type Change,
  type ChangePosition,
  GroupChange,
  isTransitSlot,
  type KeySpan,
  type Origin,
  type RecordedChange,
  unpackSlots,
} from '@cashe/codec';
import type { ChangeObserver, StateMachine } from '@cashe/store';
import { callerName, Quotas } from '../access/quotas.js';
import { ChangeFeed, type FeedRange } from '../context/change-feed.js';
import { WatchedRanges } from './watched-ranges.js';

/** The fixed memory cost of one watched range. */
const FEED_BYTES = 1024;
/** The most quota reserved at once for a range's changes. */
const GRANTED_BYTES_MAX: number = 64 * 1024;
/** The memory cost of one waiting long poll. */
const WAITING_BYTES = 1024;
/**
 * How long a range is still recorded after its last watcher left, in case the watcher reconnects.
 */
const UNREAD_MS = 60_000;
/**
 * How long all changes are recorded after a restart, while the watched ranges are still unknown.
 */
const RECALL_MS = 10_000;
/**
 * Limit on the changes rebuilt from the log at startup. Recording everything also stops after this
 * many new changes, because it costs several times more than applying them.
 */
export const RECALLED_CHANGES_MAX = 16_384;

const everything: FeedRange = {
  prefix: '',
  isKey: false,
  start: '',
  end: '',
  previousValues: true,
};
const node: Origin = { principal: 'node', address: '' };

export class ChangeHistory implements ChangeObserver {
  readonly #quotas: Quotas;
  readonly #feeds = new Map<string, ChangeFeed>();
  readonly #ranges = new WatchedRanges<ChangeFeed>();
  /** The feeds that match the change being applied. */
  readonly #found: ChangeFeed[] = [];
  #changed = new Set<ChangeFeed>();
  /**
   * Feeds that could not record a key's removal. Once the current entries are applied, their
   * history is discarded and their watchers get a gap event.
   */
  readonly #incomplete = new Set<ChangeFeed>();
  /**
   * The temporary feed that records all changes after a restart. Undefined once it ends or a client
   * watches that same range.
   */
  #recall: ChangeFeed | undefined;
  #recallsLeft: number = RECALLED_CHANGES_MAX;
  #hasStarted = false;
  #keySlots: StateMachine['slots']['keys'] | undefined;
  /** A value may exceed the shard's whole history, which then holds one such change at a time. */
  readonly #chargeMax: number;

  constructor(bytesMax: number) {
    this.#chargeMax = Math.max(BATCH_BYTES_TARGET, Math.ceil(bytesMax / 2));
    this.#quotas = new Quotas('changeBytes', () => bytesMax);
  }

  get isEmpty(): boolean {
    return this.#feeds.size === 0;
  }

  get rejection(): string {
    return this.#quotas.rejection;
  }

  get bytes(): number {
    return this.#quotas.total;
  }

  get feeds(): Iterable<ChangeFeed> {
    return this.#feeds.values();
  }

  /**
   * Starts recording all changes during log replay at startup, so that watches can resume without a
   * gap.
   */
  recall(head: ChangePosition): void {
    this.#recall = this.feedOf(everything, node, head);
  }

  /**
   * Called when startup replay has finished. Starts the timer after which changes to unwatched keys
   * are no longer recorded.
   */
  recalled(nowMs: number): void {
    this.#hasStarted = true;
    this.#recallsLeft = RECALLED_CHANGES_MAX;
    for (const feed of this.#feeds.values()) feed.keptAtMs = nowMs + RECALL_MS - UNREAD_MS;
  }

  /**
   * Returns the range's feed (its recent changes), or undefined if the client is over quota. A new
   * feed starts at `head`, unless it can copy history from a feed that covers the range.
   */
  feedOf(range: FeedRange, origin: Origin, head: ChangePosition): ChangeFeed | undefined {
    const id = idOf(range);
    const known = this.#feeds.get(id);
    if (known === this.#recall) this.#recall = undefined;
    if (known !== undefined) return known;
    // For quota purposes, each range counts as a separate connection of the client.
    const owner = { principal: origin.principal, address: id, network: callerName(origin) };
    return this.#create(range, owner, head);
  }

  /**
   * All feeds except the temporary one that records every change for a few seconds after a restart.
   */
  get watchedFeeds(): ChangeFeed[] {
    return [...this.#feeds.values()].filter((feed) => feed !== this.#recall);
  }

  /**
   * Starts recording a range that is watched in another group, charged to the same client's quota.
   */
  inherit(other: ChangeFeed, head: ChangePosition): void {
    const feed = this.#feeds.get(idOf(other.range)) ?? this.#create(other.range, other.owner, head);
    if (feed !== undefined) feed.keptAtMs = Math.max(feed.keptAtMs, other.keptAtMs, other.readAtMs);
  }

  #create(range: FeedRange, owner: Origin, head: ChangePosition): ChangeFeed | undefined {
    if (!this.#quotas.take(owner, FEED_BYTES)) return undefined;
    const feeds = this.#feeds;
    const wider =
      feeds.get(idOf({ ...range, previousValues: true })) ?? feeds.get(idOf(everything));
    const feed = new ChangeFeed(range, owner, wider ?? head);
    if (range !== everything) feed.chargeMax = this.#chargeMax;
    if (wider !== undefined) this.#copy(wider, feed);
    this.#feeds.set(idOf(range), feed);
    this.#ranges.add(feed);
    return feed;
  }

  /** Copies the matching changes from a wider feed into a new one. */
  #copy(wider: ChangeFeed, feed: ChangeFeed): void {
    const only = new WatchedRanges<ChangeFeed>();
    only.add(feed);
    const found: ChangeFeed[] = [];
    for (const change of wider.changes) {
      const { key } = change;
      only.find({ bytes: key, keyStart: 0, keyEnd: key.length }, found);
      if (found.pop() !== undefined) this.#add(feed, change);
    }
  }

  #add(feed: ChangeFeed, change: Change): void {
    if (this.#reserve(feed, feed.chargeOf(change))) feed.add(change);
    else feed.lose(change);
  }

  /** Charges a waiting long poll to the client's quota. Returns false if it is over quota. */
  admit(origin: Origin): boolean {
    return this.#quotas.take(origin, WAITING_BYTES);
  }

  leave(origin: Origin): void {
    this.#quotas.give(origin, WAITING_BYTES);
  }

  wants(key: Parameters<ChangeObserver['wants']>[0]): ReturnType<ChangeObserver['wants']> {
    const found = this.#found;
    found.length = 0;
    this.#ranges.find(key, found);
    if (found.length === 0) return 'nothing';
    return found.some(({ range }) => range.previousValues) ? 'withPrevious' : 'change';
  }

  changed(change: Change): void {
    for (const feed of this.#found) {
      this.#changed.add(feed);
      this.#add(feed, change);
    }
    if (this.#recall !== undefined) this.#limitRecall(this.#recall);
  }

  missed(key: KeySpan | undefined): void {
    const feeds = key === undefined ? [...this.#feeds.values()] : [];
    if (key !== undefined) this.#ranges.find(key, feeds);
    for (const feed of feeds) this.#incomplete.add(feed);
  }

  get hasIncomplete(): boolean {
    return this.#incomplete.size > 0;
  }

  /**
   * Restarts the feeds that missed a key's removal. Their watchers get a gap event up to `head`.
   */
  restartIncomplete(head: ChangePosition): void {
    for (const feed of this.#incomplete) this.#restart(feed, head);
  }

  /**
   * Handles a change of the key groups. A watcher must see a key's changes in the old shard before
   * those in the new one. If no recorded move ensures that order, a watcher that has yet to read
   * the old changes gets a gap.
   */
  followKeyGroups({ keys, state }: StateMachine['slots'], group: number): void {
    const { groups: before, moves } = this.#keySlots ?? keys;
    const { groups } = keys;
    this.#keySlots = keys;
    if (moves.serial !== keys.moves.serial) {
      const oldestId = keys.moves.changes[0]?.firstId ?? 0;
      for (const one of moves.changes) if (one.firstId < oldestId) this.#forgetChange(one);
      return;
    }
    if (before.text === groups.text && before.hash === groups.hash) return;
    for (const feed of this.feeds) {
      const last = feed.changes.findLastIndex(({ key }) => {
        const slot = groups.slotAt(key, 0, key.length);
        return state.map[slot] !== group && slot !== before.slotAt(key, 0, key.length);
      });
      for (let at = 0; at <= last; at++) feed.dropOldest();
    }
  }

  /** The watch of a single key can no longer tell in which shards that has been. */
  #forgetChange(recorded: RecordedChange): void {
    const change = new GroupChange(recorded);
    // With one shard, any key may have got another slot without moving.
    const hadOneShard = new Set(unpackSlots(recorded.slots)).size === 1;
    for (const feed of this.feeds) {
      const { isKey, prefix } = feed.range;
      if (isKey && (hadOneShard || isTransitSlot(change.slotOfText(prefix))))
        this.#incomplete.add(feed);
    }
  }

  #limitRecall(feed: ChangeFeed): void {
    if (this.#recallsLeft > 0) this.#recallsLeft -= 1;
    else if (this.#hasStarted) this.#forget(feed);
    else if (feed.length > RECALLED_CHANGES_MAX) feed.dropOldest();
  }

  #reserve(feed: ChangeFeed, bytes: number): boolean {
    while (feed.bytes + bytes > feed.grantedBytes) {
      // Reserve quota in growing steps, so that most changes need no quota check.
      const step = Math.max(bytes, Math.min(feed.grantedBytes, GRANTED_BYTES_MAX));
      const granted = feed.isEmpty ? bytes - feed.grantedBytes : step;
      if (this.#quotas.take(feed.owner, granted)) feed.grantedBytes += granted;
      else if (feed.isEmpty) return false;
      else feed.dropOldest();
    }
    return true;
  }

  /** Returns the feeds that changed since the last call. */
  takeChanged(): Iterable<ChangeFeed> {
    const changed = this.#changed;
    if (changed.size > 0) this.#changed = new Set();
    return changed;
  }

  /** Restarts all feeds at `head`, because a snapshot replaced the state. */
  restart(head: ChangePosition): void {
    for (const feed of this.#feeds.values()) this.#restart(feed, head);
  }

  #restart(feed: ChangeFeed, head: ChangePosition): void {
    this.#quotas.give(feed.owner, feed.grantedBytes);
    feed.grantedBytes = 0;
    feed.restart(head);
    this.#incomplete.delete(feed);
    this.#changed.add(feed);
  }

  /** Drops the ranges that have had no watcher for `UNREAD_MS`. */
  sweep(nowMs: number): void {
    for (const feed of this.#feeds.values()) {
      if (Math.max(feed.readAtMs, feed.keptAtMs) + UNREAD_MS <= nowMs) this.#forget(feed);
    }
  }

  #forget(feed: ChangeFeed): void {
    this.#quotas.give(feed.owner, FEED_BYTES + feed.grantedBytes);
    this.#feeds.delete(idOf(feed.range));
    this.#ranges.remove(feed);
    this.#incomplete.delete(feed);
    if (feed === this.#recall) this.#recall = undefined;
  }
}

function idOf({ end, isKey, prefix, previousValues, start }: FeedRange): string {
  return JSON.stringify([prefix, start, end, isKey, previousValues]);
}
