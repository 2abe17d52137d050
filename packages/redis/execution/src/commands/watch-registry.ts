/**
 * The keys that clients WATCH, on the leader. A registration ends when its key is written. If it
 * was lost instead, as in a leader change or at the size limit, the store's revisions decide. Those
 * alone would not do, because the store only approximates when a key was removed or got its TTL.
 */
import { type Bytes, detached, type KeyView } from '@cashe/codec';
import type { WatchedKeys, WatchState } from '@cashe/commands';
import type { KeyChangeListener, KeyChanges } from '@cashe/host/executor';

/** The least memory limit, and the memory of a registration in addition to its key. */
const BYTES_MAX_MIN = 32 * 1024 * 1024;
const OVERHEAD_BYTES = 80;
/**
 * Clients do not report UNWATCH, so unused registrations pile up. A generation therefore also ends
 * below the memory limit, once it has this many keys and this age.
 */
const GENERATION_KEYS = 65_536;
const GENERATION_MS = 60_000;
/** All keys are dropped after this long without a WATCH. */
const IDLE_MS = 600_000;

interface RegistryOwner {
  readonly group: number;
  readonly term: number;
  readonly leads: boolean;
}

interface AppliedKeys {
  view(): Pick<KeyView, 'changedAt' | 'lookup' | 'stampOf'>;
  /** Identifies the shard and its slots. Only within one layout are revisions comparable. */
  layout(): Bytes;
}

export class WatchRegistry implements WatchedKeys {
  readonly #owner: RegistryOwner;
  readonly #keys: AppliedKeys;
  readonly #changes: KeyChanges;
  readonly #generationBytesMax: number;
  /**
   * A unique number per watched key, in two generations. EXEC presents it to prove that the key has
   * not changed since WATCH. Starting a generation drops the older one.
   */
  #recent = new Map<Bytes, number>();
  #older = new Map<Bytes, number>();
  #recentBytes = 0;
  #recentSinceMs = 0;
  #count = 0;
  /** The value of `#count` when the recent generation began. */
  #olderCount = 0;
  /** A registration up to this number may have ended although its key is unchanged. */
  #forgottenCount = 0;
  #isUsed = false;
  #usedAtMs = 0;
  #tickedMs = 0;

  constructor(owner: RegistryOwner, keys: AppliedKeys, changes: KeyChanges, bytesMax: number) {
    this.#owner = owner;
    this.#keys = keys;
    this.#changes = changes;
    this.#generationBytesMax = Math.max(bytesMax, BYTES_MAX_MIN) / 2;
  }

  register(key: Bytes): Bytes {
    if (!this.#owner.leads) return 'stale';
    const number = this.#recent.get(key) ?? this.#add(key);
    this.#isUsed = true;
    this.#changes.listen(this.#changed, true);
    const revision = this.#keys.view().stampOf?.([]).revision ?? 0;
    return [this.#leadership, number, this.#keys.layout(), revision].join('/');
  }

  has(key: Bytes): boolean {
    return this.#recent.has(key) || this.#older.has(key);
  }

  stateOf(key: Bytes, stamp: Bytes): WatchState {
    const [leadership, number, layout, revision] = stamp.split('/');
    if (leadership === this.#leadership) {
      if (Number(number) === (this.#recent.get(key) ?? this.#older.get(key))) return 'unchanged';
      if (Number(number) > this.#forgottenCount) return 'changed';
    }
    return layout === this.#keys.layout() ? this.#stateSince(key, Number(revision)) : 'unknown';
  }

  #stateSince(key: Bytes, watchedAt: number): WatchState {
    const view = this.#keys.view();
    // Since then, the shard may have been restored, or may have lost its slots and got them back.
    const { changedAt = Infinity, revision = 0 } = view.stampOf?.([]) ?? {};
    if (!(changedAt <= watchedAt && watchedAt <= revision)) return 'unknown';
    if ((view.changedAt?.(key) ?? Infinity) <= watchedAt) return 'unchanged';
    const value = view.lookup(key, false);
    // A quiet write gives a stream a new revision, but does not count as a change.
    if (value === undefined || value.type === 'stream') return 'unknown';
    return (value.metadata?.().revision ?? 0) > watchedAt ? 'changed' : 'unknown';
  }

  tick(nowMs: number): void {
    this.#tickedMs = nowMs;
    if (this.#isUsed) this.#usedAtMs = nowMs;
    this.#isUsed = false;
    const { size } = this.#recent;
    if (size + this.#older.size === 0 || nowMs - this.#usedAtMs > IDLE_MS) this.clear();
    else if (size > GENERATION_KEYS && nowMs - this.#recentSinceMs > GENERATION_MS) this.#rotate();
  }

  /** Drops the registrations of all keys that are not `isKept`. */
  retain(isKept: (key: Bytes) => boolean): void {
    this.#forgottenCount = this.#count;
    for (const keys of [this.#recent, this.#older]) {
      for (const key of keys.keys()) if (!isKept(key)) this.#drop(key);
    }
  }

  clear(): void {
    if (this.#recent.size + this.#older.size > 0) this.#forgottenCount = this.#count;
    if (this.#recent.size > 0) this.#recent.clear();
    if (this.#older.size > 0) this.#older.clear();
    this.#recentBytes = 0;
    this.#changes.listen(this.#changed, false);
  }

  #add(key: Bytes): number {
    const kept = this.#older.get(key);
    if (this.#recentBytes >= this.#generationBytesMax) this.#rotate();
    const number = kept ?? ++this.#count;
    this.#recent.set(detached(key), number);
    this.#recentBytes += key.length + OVERHEAD_BYTES;
    return number;
  }

  #rotate(): void {
    this.#forgottenCount = Math.max(this.#forgottenCount, this.#olderCount);
    this.#olderCount = this.#count;
    this.#older = this.#recent;
    this.#recent = new Map();
    this.#recentBytes = 0;
    this.#recentSinceMs = this.#tickedMs;
  }

  get #leadership(): Bytes {
    return `${this.#owner.group}.${this.#owner.term}`;
  }

  #drop(key: Bytes): void {
    if (this.#recent.delete(key)) this.#recentBytes -= key.length + OVERHEAD_BYTES;
    this.#older.delete(key);
  }

  /** A removal may only reclaim a key that had expired before its WATCH. */
  readonly #changed: KeyChangeListener = (kind, key) => {
    if (kind === 'set' || kind === 'touch' || kind === 'expireFields') this.#drop(key);
  };
}
