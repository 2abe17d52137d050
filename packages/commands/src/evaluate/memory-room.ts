/**
 * Checks that the writes of a round fit beside the keys that cannot be evicted. `apply` cannot
 * reject them any more. Consumers of queues may exceed the limit by a reserve, because only they
 * can free the memory. See docs/internals/store.md#the-consumers-reserve.
 */
import { type Bytes, EffectKind, FeatureFormat, type KeyView } from '@cashe/codec';
import type { Backlog, Environment } from './environment.js';
import type { Footprint, Overlay, Savepoint } from './overlay.js';

const OUT_OF_MEMORY = "OOM command not allowed when used memory > 'maxmemory'.";
const NOTHING_TO_EVICT = `${OUT_OF_MEMORY} Keys without a TTL fill the cache (volatile-lru).`;
const RESERVE_USED =
  `${OUT_OF_MEMORY} The reserve for consumers is used up too: ` +
  'delete finished jobs, or raise cache.max_bytes.';
/** A larger string is data, not the token of a lock. */
const LOCK_BYTES_MAX = 1024;

/** The evaluation of a round, and what its latest unit has done. */
interface Evaluation {
  readonly environment: Environment;
  readonly overlay: Overlay;
  readonly hasTaken: boolean;
  readonly mayLock: boolean;
  readonly mayTakeElsewhere: boolean;
  readonly isRestoring: boolean;
  requireFormat(format: number, feature: string): void;
}

/** What one unit's writes do to the cache. */
class Growth {
  /** What the writes add to the keys that cannot be evicted. */
  bytes = 0;
  entries = 0;
  /** The largest evictable key that has grown. The others may be evicted to make room for it. */
  evictableBytes = 0;
  evictableEntries = 0;
  /** The small strings with a TTL that were written, if such keys can be evicted. */
  expiring: Bytes[] | undefined = undefined;
  pushes = false;
  pops = false;
  #growsStream = false;
  #growsLastingString = false;
  #editsHash = false;

  /** Whether the writes look like a worker's record of its jobs, rather than like a new job. */
  get isBookkeeping(): boolean {
    return !this.pushes && !this.#growsLastingString && (!this.#growsStream || this.#editsHash);
  }

  classify(before: Footprint | undefined, after: Footprint | undefined): void {
    const grows = after !== undefined && after.dataBytes > (before?.dataBytes ?? -1);
    const type = (after ?? before)?.type;
    if (type === 'list' && grows) this.pushes = true;
    else if (type === 'list') this.pops = true;
    else if (type === 'hash') this.#editsHash ||= before !== undefined;
    else if (type === 'stream') this.#growsStream ||= grows;
    else if (type === 'string') this.#growsLastingString ||= grows && after.expireAtMs === 0;
  }

  count(view: KeyView, key: Bytes, before: Footprint | undefined, after: Footprint | undefined) {
    const { evictsOnlyTtls } = view;
    if (before !== undefined && !(evictsOnlyTtls && before.expireAtMs > 0)) {
      this.bytes -= view.chargeOf(key, before.dataBytes, false);
      this.entries--;
    }
    if (after === undefined) return;
    // Count the overhead of a TTL only for a new key, so that EXPIRE works in a full cache, as the
    // `touch` op does.
    const isNewTtl = before === undefined && after.expireAtMs > 0;
    if (!evictsOnlyTtls || after.expireAtMs === 0) {
      this.bytes += view.chargeOf(key, after.dataBytes, isNewTtl);
      this.entries++;
      return;
    }
    if (after.type === 'string' && after.dataBytes <= LOCK_BYTES_MAX) {
      this.expiring ??= [];
      this.expiring.push(key);
    }
    if (before === undefined || after.dataBytes > before.dataBytes) {
      const withTtl = view.chargeOf(key, after.dataBytes, true);
      this.evictableBytes = Math.max(this.evictableBytes, withTtl);
      this.evictableEntries = 1;
    }
  }
}

export class MemoryRoom {
  /**
   * The free memory that all units so far need in order to fit without nearly filling the cache.
   */
  readonly needed = { bytes: 0, entries: 0 };
  /**
   * Whether writes that may still abort have freed memory or used the reserve on trust, or the
   * shard is about to get more.
   */
  hasWithheld = false;
  /**
   * The latest unit's error if no other shard's part takes from a queue. Empty if it fits.
   */
  errorUnlessTaken: Bytes = '';
  #addedBytes = 0;
  #addedEntries = 0;
  readonly #evaluation: Evaluation;
  readonly #overlay: Overlay;
  readonly #backlog: Backlog;
  #bytesLeft: number;
  #entriesLeft: number;

  constructor(evaluation: Evaluation) {
    const { environment, overlay } = evaluation;
    this.#evaluation = evaluation;
    this.#overlay = overlay;
    this.#backlog = environment.backlog;
    this.#bytesLeft = overlay.view.bytesLeft;
    this.#entriesLeft = overlay.view.entriesLeft;
    if (!this.#isNearlyFull) this.#backlog.fillsCache = false;
  }

  get bytesLeft(): number {
    return this.#bytesLeft;
  }

  /** What a consumer may still add. */
  get consumerBytesLeft(): number {
    return this.#bytesLeft + this.#overlay.view.reserveBytes;
  }

  get #isNearlyFull(): boolean {
    const { view } = this.#overlay;
    return this.#bytesLeft < view.reserveBytes || this.#entriesLeft < view.reserveEntries;
  }

  /**
   * Reserves the memory for the writes since the savepoint, or returns the error reply's text.
   * If they may still abort, later writes cannot use the memory that they free.
   */
  reserve(savepoint: Savepoint, mayAbort = false): Bytes | undefined {
    const overlay = this.#overlay;
    this.errorUnlessTaken = '';
    if (this.#bytesLeft === Number.POSITIVE_INFINITY) return undefined;
    if (overlay.effects.length === savepoint.effectCount) return undefined;
    const { view } = overlay;
    const { hasTaken, isRestoring, mayTakeElsewhere } = this.#evaluation;
    const growth = new Growth();
    // The memory that a flush frees is not counted, because the store reclaims it gradually.
    const tagBytes = overlay.forEachChange(savepoint, (key, before, after) => {
      growth.count(view, key, before, after);
      growth.classify(before, after);
    });
    const { entries } = growth;
    const bytes = growth.bytes + tagBytes;
    this.#need(bytes + growth.evictableBytes, entries + growth.evictableEntries);
    const isWorker = this.#backlog.fillsCache && growth.isBookkeeping;
    const share = hasTaken || isRestoring ? 1 : isWorker ? 1 / 2 : 0;
    if (!this.#fits(growth, bytes, share)) {
      const isPostponed = this.#backlog.awaitsMemory?.({
        bytes: this.#addedBytes + bytes + growth.evictableBytes,
        entries: this.#addedEntries + entries + growth.evictableEntries,
      });
      this.hasWithheld ||= isPostponed === true;
      if (growth.pushes && this.#isNearlyFull) this.#backlog.fillsCache = true;
      const error = view.evictsOnlyTtls ? NOTHING_TO_EVICT : OUT_OF_MEMORY;
      if (isPostponed || !mayTakeElsewhere || !this.#fits(growth, bytes, 1)) {
        return (hasTaken || mayTakeElsewhere) && this.#bytesLeft < 0 ? RESERVE_USED : error;
      }
      this.errorUnlessTaken = error;
      this.hasWithheld = true;
    }
    if (this.#isNearlyFull) {
      if (hasTaken && growth.pops) this.#backlog.fillsCache = true;
      for (const key of growth.expiring ?? []) this.#protect(key);
    }
    this.hasWithheld ||= mayAbort && (bytes < 0 || entries < 0);
    if (bytes > 0 || !mayAbort) this.#bytesLeft -= bytes;
    if (entries > 0 || !mayAbort) this.#entriesLeft -= entries;
    this.#addedBytes += bytes;
    this.#addedEntries += entries;
    return undefined;
  }

  /** Whether the writes, which add `bytes`, fit with this share of the reserve. */
  #fits(growth: Growth, bytes: number, share: number): boolean {
    const { reserveBytes, reserveEntries } = this.#overlay.view;
    const bytesMax = Math.max(0, this.#bytesLeft + share * reserveBytes);
    const entriesMax = Math.max(0, this.#entriesLeft + share * reserveEntries);
    if (bytes + growth.evictableBytes > bytesMax) return false;
    return growth.entries + growth.evictableEntries <= entriesMax;
  }

  #need(bytes: number, entries: number): void {
    const { needed } = this;
    const { reserveBytes, reserveEntries } = this.#overlay.view;
    needed.bytes = Math.max(needed.bytes, this.#addedBytes + Math.max(0, bytes) + reserveBytes);
    const allEntries = this.#addedEntries + Math.max(0, entries) + reserveEntries;
    needed.entries = Math.max(needed.entries, allEntries);
  }

  /**
   * Under `volatile-lru` a full cache would at once evict a lock, and grant it to the next client
   * too. So a key that may be one is stored as a lock, and stays one when it is renewed.
   */
  #protect(key: Bytes): void {
    const overlay = this.#overlay;
    const { view } = overlay;
    const wasLock = view.lookup(key, false)?.isLock === true;
    const format = FeatureFormat.consumerLocks;
    if (!wasLock && !this.#evaluation.mayLock) return;
    if (this.#evaluation.environment.outdatedMember?.(format) !== undefined) return;
    const { dataBytes, expireAtMs, value } = overlay.lookup(key, false)!;
    this.#evaluation.requireFormat(format, 'locks of consumers');
    overlay.record(EffectKind.PUT, key, '', value, expireAtMs - view.nowMs, 1);
    if (wasLock) return;
    this.#bytesLeft -= view.chargeOf(key, dataBytes, true);
    this.#entriesLeft -= 1;
  }
}
