/**
 * The keys that clients WATCH, on the leader. A registration ends when its key changes, and a
 * transaction runs only if all its registrations still exist. Losing one, in a leader change or at
 * the size limit, therefore only aborts a transaction, which the client retries.
 */
import type { Bytes } from '@cashe/codec';
import type { WatchedKeys } from '@cashe/commands';
import type { KeyChangeListener, KeyChanges } from './key-changes.js';

/** Beyond this many keys or bytes of keys, the one watched longest ago is dropped. */
const WATCHED_KEYS_MAX = 65_536;
const WATCHED_BYTES_MAX = 64 * 1024 * 1024;
/** Clients do not report UNWATCH, so all keys are dropped after this long without a WATCH. */
const IDLE_MS = 600_000;

interface RegistryOwner {
  readonly group: number;
  readonly term: number;
  readonly leads: boolean;
}

export class WatchRegistry implements WatchedKeys {
  readonly #owner: RegistryOwner;
  readonly #changes: KeyChanges;
  /**
   * A unique token per watched key, least recently watched first. EXEC presents the token to prove
   * that the key has not changed since WATCH.
   */
  readonly #stamps = new Map<Bytes, Bytes>();
  #count = 0;
  #bytes = 0;
  #isUsed = false;
  #usedAtMs = 0;

  constructor(owner: RegistryOwner, changes: KeyChanges) {
    this.#owner = owner;
    this.#changes = changes;
  }

  register(key: Bytes): Bytes {
    const { group, term, leads } = this.#owner;
    if (!leads) return 'stale';
    const stamps = this.#stamps;
    const stamp = stamps.get(key) ?? `${group}.${term}.${++this.#count}`;
    this.#drop(key);
    // Copy the key: it is a substring that would keep its whole request in memory.
    stamps.set([...key].join(''), stamp);
    this.#bytes += key.length;
    while (stamps.size > WATCHED_KEYS_MAX || this.#bytes > WATCHED_BYTES_MAX) {
      this.#drop(stamps.keys().next().value!);
    }
    this.#isUsed = true;
    this.#changes.listen(this.#changed, true);
    return stamp;
  }

  isUnchanged(key: Bytes, stamp: Bytes): boolean {
    return this.#stamps.get(key) === stamp;
  }

  tick(nowMs: number): void {
    if (this.#isUsed) this.#usedAtMs = nowMs;
    this.#isUsed = false;
    if (this.#stamps.size === 0 || nowMs - this.#usedAtMs > IDLE_MS) this.clear();
  }

  clear(): void {
    if (this.#stamps.size > 0) this.#stamps.clear();
    this.#bytes = 0;
    this.#changes.listen(this.#changed, false);
  }

  #drop(key: Bytes): void {
    if (this.#stamps.delete(key)) this.#bytes -= key.length;
  }

  readonly #changed: KeyChangeListener = (kind, key) => {
    if (kind !== 'flush') this.#drop(key);
  };
}
