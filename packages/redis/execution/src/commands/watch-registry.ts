/**
 * The keys that clients WATCH, on the leader. A registration ends when its key changes, and a
 * transaction runs only if all its registrations still exist. Losing one, in a leader change or at
 * the size limit, therefore only aborts a transaction, which the client retries.
 */
import { type Bytes, detached } from '@cashe/codec';
import type { WatchedKeys } from '@cashe/commands';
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

export class WatchRegistry implements WatchedKeys {
  readonly #owner: RegistryOwner;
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
  #isUsed = false;
  #usedAtMs = 0;
  #tickedMs = 0;

  constructor(owner: RegistryOwner, changes: KeyChanges, bytesMax: number) {
    this.#owner = owner;
    this.#changes = changes;
    this.#generationBytesMax = Math.max(bytesMax, BYTES_MAX_MIN) / 2;
  }

  register(key: Bytes): Bytes {
    if (!this.#owner.leads) return 'stale';
    const number = this.#recent.get(key) ?? this.#add(key);
    this.#isUsed = true;
    this.#changes.listen(this.#changed, true);
    return this.#stampOf(number);
  }

  has(key: Bytes): boolean {
    return this.#recent.has(key) || this.#older.has(key);
  }

  isUnchanged(key: Bytes, stamp: Bytes): boolean {
    const number = this.#recent.get(key) ?? this.#older.get(key);
    return number !== undefined && this.#stampOf(number) === stamp;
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
    for (const keys of [this.#recent, this.#older]) {
      for (const key of keys.keys()) if (!isKept(key)) this.#drop(key);
    }
  }

  clear(): void {
    if (this.#recent.size > 0) this.#recent.clear();
    if (this.#older.size > 0) this.#older.clear();
    this.#recentBytes = 0;
    this.#changes.listen(this.#changed, false);
  }

  #add(key: Bytes): number {
    const number = this.#older.get(key) ?? ++this.#count;
    if (this.#recentBytes >= this.#generationBytesMax) this.#rotate();
    this.#recent.set(detached(key), number);
    this.#recentBytes += key.length + OVERHEAD_BYTES;
    return number;
  }

  #rotate(): void {
    this.#older = this.#recent;
    this.#recent = new Map();
    this.#recentBytes = 0;
    this.#recentSinceMs = this.#tickedMs;
  }

  #stampOf(number: number): Bytes {
    return `${this.#owner.group}.${this.#owner.term}.${number}`;
  }

  #drop(key: Bytes): void {
    if (this.#recent.delete(key)) this.#recentBytes -= key.length + OVERHEAD_BYTES;
    this.#older.delete(key);
  }

  readonly #changed: KeyChangeListener = (kind, key) => {
    if (kind !== 'flush') this.#drop(key);
  };
}
