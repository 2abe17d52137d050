/**
 * Values in process memory. A value is served only if it was read after the call's time, or if all
 * changes of its shard have been applied up to a sync that was sent after that time, or under
 * a lease. See docs/internals/caching.md#the-near-cache.
 */
import {
  HIDDEN_TAG,
  isClearedFunction,
  NEAR_PREFIXES_MAX,
  type NearChange,
  wildcardsOf,
} from '@cashe/codec/api';
import { sleep, type Time } from '@cashe/engine/api';
import type { WriteScope } from '../../calls/own-writes.js';
import type { Entry } from '../../keys/options.js';
import type { WaitLimits } from '../../locks/lock.js';
import type { Lookup } from '../ops/cache-ops.js';
import { NearEntries } from './near-entries.js';
import { NearShard, type ShardPorts } from './near-shard.js';
import type { Grow } from './parsed-values.js';
import type { Scopes } from './scopes.js';

export const NEAR_BYTES_MAX_DEFAULT: number = 64 * 1024 * 1024;
/** Approximate memory of an entry and of each of its tags, in addition to their text. */
const ENTRY_BYTES = 400;
const TAG_BYTES = 250;
/** A key's use is reported to the cluster at most this often. */
const USE_MS = 1_000;
/** Background syncs run at half of `maxStaleMs`, within these limits. */
const REFRESH_MS_MIN = 10;
const REFRESH_MS_MAX = 1_000;
/** Background syncs stop after this many intervals without a read. */
const IDLE_REFRESHES_MAX = 300;
/** If the client invalidates more tags while reads overlap, the reads in flight are not cached. */
const OWN_TAGS_MAX = 16_384;

interface NearEntry<V> {
  readonly key: string;
  readonly read: Entry<V>;
  readonly tags: readonly string[];
  bytes: number;
  /** When the entry's read was sent. For an unstored value, when it was last known current. */
  readMs: number;
  readonly expiryMs: number;
  readonly graceMs: number | undefined;
  /** Undefined for an unstored value. */
  readonly shard: NearShard | undefined;
  readonly unstored: Unstored | undefined;
  /** The value includes the shard's changes before this offset. */
  readonly offset: number;
  usedMs: number;
}

/**
 * A value that this client has loaded, but not yet read back from the cluster. It has no revision
 * or position, so its load token confirms it in place of a sync.
 */
export interface Unstored {
  readonly group: number | undefined;
  readonly tags: readonly string[];
  readonly graceMs: number | undefined;
  /** When the value's query began, or its token was last confirmed. */
  readonly currentMs: number;
  /** Never rejects. Returns undefined if the store has used up the token. */
  confirm(): Promise<boolean> | undefined;
  /** Called after `confirm` has succeeded, if the value is still in memory. */
  confirmed(currentMs: number): void;
}

/** A read from memory has no position, but only the entry's tags. */
export interface LocalLookup<V = Uint8Array> extends Omit<Lookup<V>, 'near'> {
  readonly near?: { readonly tags: readonly string[] } | undefined;
  readonly isLocal?: true;
}

/** The reads of a key that are in flight. A change can overtake their responses. */
interface Reading {
  count: number;
  offsetMin: number;
}

interface NearPorts<V> {
  readonly time: Time;
  readonly scopes: Scopes;
  readonly sync: ShardPorts['sync'];
  readonly lease: ShardPorts['lease'];
  sizeOf(value: V, grow: Grow, tags: readonly string[]): number;
}

export class NearStore<V> {
  readonly #ports: NearPorts<V>;
  readonly #shardPorts: ShardPorts;
  readonly #entries: NearEntries<NearEntry<V>>;
  readonly #shards = new Map<number, NearShard>();
  readonly #reading = new Map<string, Reading>();
  /** The tags that this client has invalidated during reads, each with `#ownTagCount` by then. */
  readonly #ownTags = new Map<string, number>();
  #ownTagCount = 0;
  #prefixes: readonly string[] = [];
  #refresh: { readonly ms: number; readonly cancel: () => void } | undefined;
  #idleRefreshes = 0;
  #isClosed = false;

  constructor(ports: NearPorts<V>, maxBytes: number) {
    this.#ports = ports;
    // The first entry's overhead is free, so that even a limit of a few hundred bytes holds values.
    this.#entries = new NearEntries(maxBytes + ENTRY_BYTES);
    this.#shardPorts = {
      nowMs: () => ports.scopes.nowMs(),
      clockSteps: () => ports.scopes.clockSteps,
      prefixes: () => this.#prefixes,
      sync: ports.sync,
      lease: ports.lease,
      changed: (shard, change) => this.#apply(shard, change),
      lost: (shard) => this.#forget(shard),
    };
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Must be called before a key with this prefix is fetched. */
  follow(prefix: string): void {
    if (this.#prefixes.some((known) => prefix.startsWith(known))) return;
    const isFull = this.#prefixes.length === NEAR_PREFIXES_MAX;
    this.#prefixes = isFull ? [''] : [...this.#prefixes, prefix];
  }

  /**
   * Returns the key's entry if it is known to have been current at `sinceMs`. `loadMs` is
   * `Scopes.loadMs` at the start of the read.
   */
  get(key: string, sinceMs: number, loadMs: number): Entry<V> | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    const nowMs = this.#ports.scopes.nowMs();
    const { expiryMs, read, readMs, shard } = entry;
    if (nowMs >= expiryMs) return void this.#entries.remove(key);
    const currentMs = Math.max(readMs, shard?.confirmedMs ?? readMs);
    if (currentMs < sinceMs) return undefined;
    if (currentMs < loadMs) {
      if (shard === undefined) return undefined;
      this.#ports.scopes.doubt(entry, currentMs, (atMs) => this.#isCurrent(entry, atMs));
    }
    this.#entries.use(entry);
    if (nowMs - entry.usedMs >= USE_MS && shard?.used(key)) entry.usedMs = nowMs;
    const { revision, ttlMs, value, version } = read;
    if (ttlMs === undefined) return read;
    return { value, revision, version, ttlMs: Math.ceil(expiryMs - nowMs) };
  }

  /**
   * Whether the key's entry has no invalidation that has returned by now. A lease cannot show that
   * for an unstored value, or for a tag that the client may not read.
   */
  isLeased(key: string): boolean {
    const { scopes } = this.#ports;
    const entry = this.#entries.get(key);
    if (entry?.shard === undefined || entry.tags.includes(HIDDEN_TAG)) return false;
    scopes.boundedCaches.add(this);
    return entry.shard.lease.covers(scopes.nowMs());
  }

  #isCurrent({ key, read }: NearEntry<V>, atMs: number): boolean {
    const entry = this.#entries.get(key);
    if (entry?.shard === undefined || entry.read.revision !== read.revision) return false;
    return Math.max(entry.readMs, entry.shard.confirmedMs) >= atMs;
  }

  /** Like `get`, but also returns the entry's tags, stale period and shard. */
  lookUp(key: string, sinceMs: number, loadMs: number): LocalLookup<V> | undefined {
    const entry = this.get(key, sinceMs, loadMs);
    if (entry === undefined) return undefined;
    const near = this.#entries.get(key)!;
    const group = (near.shard ?? near.unstored)?.group;
    return { entry, near, graceMs: near.graceMs, group, isLocal: true };
  }

  /**
   * Returns a function that confirms a key's entry, unless it is known to be current at `sinceMs`.
   * Its promise also resolves if the request fails, at the deadline, and on an abort.
   */
  confirmer(sinceMs: number, limits: WaitLimits): (key: string) => Promise<void> | undefined {
    const { time } = this.#ports;
    const waits = new Map<NearShard, Promise<void>>();
    const limited = (work: Promise<void>): Promise<void> => {
      const leftMs = Math.ceil(limits.deadlineMs - time.nowMs());
      return sleep(time, leftMs, limits.signal, (end) => void work.then(end));
    };
    return (key) => {
      const entry = this.#entries.get(key);
      const asked = entry?.unstored && this.#confirmUnstored(entry, entry.unstored);
      if (asked !== undefined) return limited(asked);
      const { readMs = 0, shard } = entry ?? {};
      if (shard === undefined || Math.max(readMs, shard.confirmedMs) >= sinceMs) return undefined;
      const wait = waits.get(shard) ?? limited(shard.sync(sinceMs));
      waits.set(shard, wait);
      return wait;
    };
  }

  #confirmUnstored(entry: NearEntry<V>, unstored: Unstored): Promise<void> | undefined {
    const sentMs = this.#ports.scopes.nowMs();
    return unstored.confirm()?.then((isCurrent) => {
      if (!isCurrent || this.#entries.get(entry.key) !== entry) return;
      entry.readMs = Math.max(entry.readMs, sentMs);
      unstored.confirmed(entry.readMs);
    });
  }

  /** Starts a sync of the key's shard, or else of all, for a call that waits for a change log. */
  syncAhead(sinceMs: number, key: string | undefined): void {
    const entry = key === undefined ? undefined : this.#entries.get(key);
    if (entry !== undefined && entry.readMs >= sinceMs) return;
    for (const shard of key === undefined ? this.#shards.values() : [entry?.shard]) {
      if (shard !== undefined && shard.confirmedMs < sinceMs) void shard.sync(sinceMs, true);
    }
  }

  /** Starts a sync of each shard that is not confirmed as of `sinceMs`. */
  syncAll(sinceMs: number): void {
    for (const shard of this.#shards.values()) {
      if (shard.confirmedMs < sinceMs) void shard.sync(sinceMs);
    }
  }

  /** Like `syncAll`, and waits for each shard until one of its syncs is `overdueMs` old. */
  catchUp(sinceMs: number, overdueMs: number): Promise<unknown> {
    const { scopes, time } = this.#ports;
    const nowMs = scopes.nowMs();
    const waits = Array.from(this.#shards.values(), (shard) => {
      const leftMs = Math.ceil((shard.askedMs ?? nowMs) + overdueMs - nowMs);
      if (shard.confirmedMs >= sinceMs || leftMs <= 0) return undefined;
      return sleep(time, leftMs, undefined, (end) => void shard.sync(sinceMs).then(end));
    });
    return Promise.all(waits);
  }

  /** Syncs in the background for a while, so that reads with this bound need not wait. */
  keepWithin(maxStaleMs: number): void {
    if (!this.#isClosed) this.#ports.scopes.boundedCaches.add(this);
    const ms = Math.min(maxStaleMs / 2, REFRESH_MS_MAX);
    const currentMs = this.#refresh?.ms ?? Number.POSITIVE_INFINITY;
    if (ms < REFRESH_MS_MIN || ms > currentMs || this.#isClosed) return;
    this.#idleRefreshes = 0;
    if (ms < currentMs) this.#scheduleRefresh(ms);
  }

  #scheduleRefresh(ms: number): void {
    const { scopes, time } = this.#ports;
    const cancel = time.after(Math.max(ms, time.skippingMs?.() ?? 0), () => {
      this.#refresh = undefined;
      if (++this.#idleRefreshes > IDLE_REFRESHES_MAX) return;
      this.syncAll(scopes.nowMs() - ms / 2);
      this.#scheduleRefresh(ms);
    });
    this.#refresh?.cancel();
    this.#refresh = { ms, cancel };
  }

  /** Runs a linearizable read of the key, and keeps its value. */
  async fetch(key: string, read: () => Promise<Lookup<V>>): Promise<Lookup<V>> {
    const readMs = this.#ports.scopes.nowMs();
    const reading = this.#reading.get(key) ?? { count: 0, offsetMin: 0 };
    this.#reading.set(key, reading);
    reading.count += 1;
    const ownTagCount = this.#ownTagCount;
    try {
      const lookup = await read();
      if (this.#wasInvalidated(lookup, ownTagCount)) return lookup;
      if (this.#reading.get(key) === reading) this.#keep(key, lookup, readMs, reading);
      return lookup;
    } finally {
      if (--reading.count === 0 && this.#reading.get(key) === reading) this.#reading.delete(key);
      if (this.#reading.size === 0 && this.#ownTags.size > 0) this.#ownTags.clear();
    }
  }

  #keep(key: string, { entry, graceMs, near }: Lookup<V>, readMs: number, reading: Reading): void {
    const known = this.#entries.get(key);
    if (this.#isClosed || (known && !known.unstored && known.readMs > readMs)) return;
    this.#entries.remove(key);
    if (entry === undefined || near === undefined) return;
    let shard = this.#shards.get(near.group);
    if (shard?.epoch !== near.epoch) {
      if (shard !== undefined) this.#forget(shard);
      shard = new NearShard(this.#shardPorts, near, key);
      this.#shards.set(near.group, shard);
    }
    const { offset, tags } = near;
    // Reset `offsetMin`: it may be from another epoch, and would last while reads overlap.
    if (offset < reading.offsetMin) return void this.#reading.delete(key);
    if (offset < shard.offsetMin) return;
    this.#add({
      key,
      read: entry,
      tags,
      bytes: overheadOf(key, tags),
      readMs,
      expiryMs: readMs + (entry.ttlMs ?? Number.POSITIVE_INFINITY),
      graceMs,
      shard,
      unstored: undefined,
      offset,
      usedMs: readMs,
    });
  }

  /** Submits a delayed store, and keeps the unstored value that the write would otherwise evict. */
  keepUnstoredThrough<T>(key: string, submit: () => T): T {
    const entry = this.#entries.get(key);
    const submitted = submit();
    if (entry?.unstored !== undefined) this.#entries.add(entry);
    return submitted;
  }

  /**
   * Serves a value until it is read back. Call this after submitting the store, or submit the store
   * with `keepUnstoredThrough`.
   */
  keepUnstored(key: string, value: V, ttlMs: number | undefined, unstored: Unstored): void {
    if (this.#isClosed) return;
    this.written('key', key);
    const { currentMs, graceMs, tags } = unstored;
    this.#add({
      key,
      read: { value, revision: 0, version: 0, ttlMs },
      tags,
      bytes: overheadOf(key, tags),
      readMs: currentMs,
      expiryMs: this.#ports.scopes.nowMs() + (ttlMs ?? Number.POSITIVE_INFINITY),
      graceMs,
      shard: undefined,
      unstored,
      offset: 0,
      usedMs: currentMs,
    });
  }

  #add(entry: NearEntry<V>): void {
    const grow: Grow = (more) => this.#entries.grow(entry, more);
    entry.bytes += this.#ports.sizeOf(entry.read.value, grow, entry.tags);
    this.#entries.add(entry);
  }

  #apply(shard: NearShard, { isTag, name, offset }: NearChange): void {
    const reading = isTag ? undefined : this.#reading.get(name);
    if (reading !== undefined) reading.offsetMin = Math.max(reading.offsetMin, offset + 1);
    for (const entry of isTag ? this.#entries.withTag(name) : [this.#entries.get(name)]) {
      if (entry?.shard === shard && entry.offset <= offset) this.#entries.remove(entry.key);
    }
  }

  #forget(shard: NearShard): void {
    if (this.#shards.get(shard.group) !== shard) return;
    this.#shards.delete(shard.group);
    shard.lease.end();
    this.#entries.removeIf((entry) => entry.shard === shard);
  }

  /** Drops what a write of this client affects, also from the reads that are in flight. */
  written(scope: WriteScope, name: string): void {
    if (scope === 'key') {
      this.#entries.remove(name);
      this.#reading.delete(name);
    } else if (scope === 'tag') {
      this.#invalidated(name);
    } else {
      const isCleared = (tag: string): boolean => isClearedFunction(tag, name);
      this.#entries.removeIf(({ key, tags }) => key.startsWith(name) || tags.some(isCleared));
      this.#reading.clear();
    }
  }

  #invalidated(name: string): void {
    if (this.#ownTags.size >= OWN_TAGS_MAX) {
      this.#reading.clear();
      this.#ownTags.clear();
    }
    this.#ownTagCount += 1;
    for (const tag of [name, HIDDEN_TAG, ...wildcardsOf(name)]) {
      for (const { key } of this.#entries.withTag(tag)) this.#entries.remove(key);
      if (this.#reading.size > 0) this.#ownTags.set(tag, this.#ownTagCount);
    }
  }

  /** Whether this client has invalidated a tag of the value since `#ownTagCount` was `count`. */
  #wasInvalidated({ near }: Lookup<V>, count: number): boolean {
    if (count === this.#ownTagCount) return false;
    return near?.tags.some((tag) => (this.#ownTags.get(tag) ?? 0) > count) ?? true;
  }

  close(): void {
    this.#isClosed = true;
    this.#ports.scopes.boundedCaches.delete(this);
    this.#refresh?.cancel();
    for (const { lease } of this.#shards.values()) lease.end();
    this.#shards.clear();
    this.written('prefix', '');
  }
}

function overheadOf(key: string, tags: readonly string[]): number {
  let bytes = 2 * key.length + ENTRY_BYTES;
  for (const tag of tags) bytes += 2 * tag.length + TAG_BYTES;
  return bytes;
}
