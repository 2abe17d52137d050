/**
 * What a replica remembers of changes, for watches (R23): of each range that somebody watches, here
 * or at another replica, the latest ones, and of nothing else anything. So it costs nothing while
 * nobody watches, and a range in which little happens is remembered for long beside a busy one.
 * What it may take is shared by who watches: who has most of it forgets first.
 */
import type { Change, ChangePosition, KeySpan, Origin } from '@cashe/codec';
import type { ChangeObserver } from '@cashe/store';
import { callerName, Quotas } from '../access/quotas.js';
import { ChangeFeed, type FeedRange, feedBytes } from './change-feed.js';
import { WatchedRanges } from './watched-ranges.js';

/** What a range takes by itself. */
const FEED_BYTES = 1024;
/** Charged at once for its changes, at most. */
const GRANTED_BYTES_MAX: number = 64 * 1024;
/** And who waits for its changes. */
const WAITING_BYTES = 1024;
/** How long a range is remembered that nobody watches: its watchers may come back. */
const UNREAD_MS = 60_000;
/** And how long after a start, when nobody knows yet who watched what, all changes are. */
const RECALL_MS = 10_000;
/**
 * So many changes of its log are recalled at most, and with as many new ones recalling ends: to
 * remember all costs a busy node several times what applying them does.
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
  /** Those that the next change concerns. */
  readonly #found: ChangeFeed[] = [];
  #changed = new Set<ChangeFeed>();
  /** Feeds that lack a removal; they restart once the current entries are applied. */
  readonly #incomplete = new Set<ChangeFeed>();
  /** That of all changes, while it is only recalled and nobody has asked for just that. */
  #recall: ChangeFeed | undefined;
  #recallsLeft: number = RECALLED_CHANGES_MAX;
  #hasStarted = false;

  constructor(bytesMax: number) {
    this.#quotas = new Quotas('changeBytes', () => bytesMax);
  }

  get isEmpty(): boolean {
    return this.#feeds.size === 0;
  }

  get refusal(): string {
    return this.#quotas.refusal;
  }

  get bytes(): number {
    return this.#quotas.total;
  }

  get feeds(): Iterable<ChangeFeed> {
    return this.#feeds.values();
  }

  /**
   * Remembers all changes from now on: while a node starts, those of its log, so that watches go on
   * where they stood.
   */
  recall(head: ChangePosition): void {
    this.#recall = this.feedOf(everything, node, head);
  }

  /** The node has started. */
  recalled(nowMs: number): void {
    this.#hasStarted = true;
    this.#recallsLeft = RECALLED_CHANGES_MAX;
    for (const feed of this.#feeds.values()) feed.keptAtMs = nowMs + RECALL_MS - UNREAD_MS;
  }

  /** The changes of the range, from `head` on if nobody knows earlier ones; undefined: no room. */
  feedOf(range: FeedRange, origin: Origin, head: ChangePosition): ChangeFeed | undefined {
    const id = idOf(range);
    const known = this.#feeds.get(id);
    if (known === this.#recall) this.#recall = undefined;
    if (known !== undefined) return known;
    // As if the range were the caller's connection.
    const owner = { principal: origin.principal, address: id, network: callerName(origin) };
    return this.#create(range, owner, head);
  }

  /** Without the feed of all changes that a restarted replica keeps for a few seconds. */
  get watchedFeeds(): ChangeFeed[] {
    return [...this.#feeds.values()].filter((feed) => feed !== this.#recall);
  }

  /** Starts to record a range that another group records, on the same owner's quota. */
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
    if (wider !== undefined) this.#copy(wider, feed);
    this.#feeds.set(idOf(range), feed);
    this.#ranges.add(feed);
    return feed;
  }

  /** Somebody knows all that the new one is to, and more. */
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
    if (this.#makeRoom(feed, feedBytes(change))) feed.add(change);
    else feed.lose(change);
  }

  /** Somebody waits for changes; false: there is no room. */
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
    if (this.#recall !== undefined) this.#boundRecall(this.#recall);
  }

  missed(key: KeySpan | undefined): void {
    const feeds = key === undefined ? [...this.#feeds.values()] : [];
    if (key !== undefined) this.#ranges.find(key, feeds);
    for (const feed of feeds) this.#incomplete.add(feed);
  }

  get hasIncomplete(): boolean {
    return this.#incomplete.size > 0;
  }

  /** Watchers of a range that lacks a removal get a gap up to `head`. */
  restartIncomplete(head: ChangePosition): void {
    for (const feed of this.#incomplete) this.#restart(feed, head);
  }

  #boundRecall(feed: ChangeFeed): void {
    if (this.#recallsLeft > 0) this.#recallsLeft -= 1;
    else if (this.#hasStarted) this.#forget(feed);
    else if (feed.length > RECALLED_CHANGES_MAX) feed.dropOldest();
  }

  #makeRoom(feed: ChangeFeed, bytes: number): boolean {
    while (feed.bytes + bytes > feed.grantedBytes) {
      // The more there is, the more is charged at once.
      const granted = Math.max(bytes, Math.min(feed.grantedBytes, GRANTED_BYTES_MAX));
      if (this.#quotas.take(feed.owner, granted)) feed.grantedBytes += granted;
      else if (feed.isEmpty) return false;
      else feed.dropOldest();
    }
    return true;
  }

  /** Those with changes since this was asked last. */
  takeChanged(): Iterable<ChangeFeed> {
    const changed = this.#changed;
    if (changed.size > 0) this.#changed = new Set();
    return changed;
  }

  /** The state came from elsewhere, and stands there now. */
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

  /** Forgets ranges that nobody has watched for long. */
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
