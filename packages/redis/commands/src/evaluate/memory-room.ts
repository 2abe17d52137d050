/**
 * The one place where commands ask for memory, because `apply` cannot reject them any more. A
 * unit's keys must fit together beside those that cannot be evicted. Consumers of queues may exceed
 * the limit by a reserve, because only they can free the memory. See
 * docs/internals/store.md#the-consumers-reserve.
 */
import { type Bytes, EffectKind, FeatureFormat, IMPLIED_LOCK, type KeyView } from '@cashe/codec';
import type { Backlog, Environment, Usage } from './environment.js';
import type { Footprint, Overlay, Savepoint } from './overlay.js';
import { KEY_TOO_LARGE } from './write-limits.js';

const OUT_OF_MEMORY = "OOM command not allowed when used memory > 'maxmemory'.";
const NOTHING_TO_EVICT =
  `${OUT_OF_MEMORY} Keys without a TTL fill the cache (volatile-lru): give keys a TTL, ` +
  'delete keys, raise cache.max_bytes or cache.capacity, or set cache.eviction to lru.';
const RESERVE_USED =
  `${OUT_OF_MEMORY} The reserve for consumers is used up too: ` +
  'delete finished jobs, or raise cache.max_bytes.';
const KEYS_TOO_LARGE =
  "OOM the keys would not fit their shard's memory together (cache.max_bytes, cache.capacity)";
/** Above this part of a node, keys that may come from another shard get only free memory. */
const MOVED_PART_MAX = 1 / 8;
/**
 * A unit that adds this many keys may evict far more than the size of its request suggests. If that
 * could evict a key whose read is not logged yet, the unit is skipped and sent again.
 */
const BULK_KEYS_MIN = 16;
/** A larger string is data, not the token of a lock. */
const LOCK_BYTES_MAX = 1024;

/** The evaluation of a round, and what its latest unit has done. */
interface Evaluation {
  readonly environment: Environment;
  readonly overlay: Overlay;
  readonly hasTaken: boolean;
  readonly mayLock: boolean;
  useFormatIfKnown(format: number): boolean;
  readonly mayTakeElsewhere: boolean;
  readonly isRestoring: boolean;
  readonly isKeyValueOp: boolean;
}

/** What one unit's writes do to the cache. */
class Growth {
  /** What the writes add to the keys that cannot be evicted. */
  bytes = 0;
  entries = 0;
  /** The largest evictable key that has grown. The others may be evicted to make room for it. */
  evictableBytes = 0;
  evictableEntries = 0;
  /** All evictable keys that were written. The unit would evict itself unless they fit together. */
  ownBytes = 0;
  ownEntries = 0;
  /** The evictable keys that were overwritten or deleted. */
  replacedBytes = 0;
  replacedEntries = 0;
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

  get netBytes(): number {
    return this.bytes + this.ownBytes - this.replacedBytes;
  }

  get netEntries(): number {
    return this.entries + this.ownEntries - this.replacedEntries;
  }

  /** Whether the writes add to the cache, or to its keys that cannot be evicted. */
  get needsRoom(): boolean {
    return Math.max(this.netBytes, this.netEntries, this.bytes, this.entries) > 0;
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
    if (before !== undefined && isEvictable(view, before)) {
      this.replacedBytes += view.chargeOf(key, before.dataBytes, before.expireAtMs > 0);
      this.replacedEntries++;
    } else if (before !== undefined) {
      this.bytes -= view.chargeOf(key, before.dataBytes, false);
      this.entries--;
    }
    if (after === undefined) return;
    // Count the overhead of a TTL only for a new key, so that EXPIRE works in a full cache, as the
    // `touch` op does.
    const isNewTtl = before === undefined && after.expireAtMs > 0;
    if (!isEvictable(view, after)) {
      this.bytes += view.chargeOf(key, after.dataBytes, isNewTtl);
      this.entries++;
      return;
    }
    const charge = view.chargeOf(key, after.dataBytes, after.expireAtMs > 0);
    this.ownBytes += charge;
    this.ownEntries++;
    if (view.evictsOnlyTtls && after.type === 'string' && after.dataBytes <= LOCK_BYTES_MAX) {
      this.expiring ??= [];
      this.expiring.push(key);
    }
    if (before === undefined || after.dataBytes > before.dataBytes) {
      this.evictableBytes = Math.max(this.evictableBytes, charge);
      this.evictableEntries = 1;
    }
  }
}

function isEvictable(view: KeyView, { expireAtMs }: Footprint): boolean {
  return view.evictsAnyKey || (view.evictsOnlyTtls && expireAtMs > 0);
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
  /** The latest unit's error if no other shard's part takes from a queue. Empty if it fits. */
  errorUnlessTaken: Bytes = '';
  /** What all units so far add to the cache. */
  #total: Usage = { bytes: 0, entries: 0 };
  /** What they add to the keys that cannot be evicted. */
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
    overlay.borrowableBytes = this.#backlog.loans?.borrowableBytes ?? 0;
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
  reserve(savepoint: Savepoint, mayAbort: boolean, mayMove: boolean): Bytes | undefined {
    const overlay = this.#overlay;
    this.errorUnlessTaken = '';
    const effectCount = overlay.effects.length - savepoint.effectCount;
    const { view } = overlay;
    const isLimited = this.#bytesLeft !== Number.POSITIVE_INFINITY;
    // Under `lru`, `checkCharge` suffices for one key in a shard that cannot borrow.
    const isSimple = !view.evictsAnyKey || (effectCount === 1 && overlay.borrowableBytes === 0);
    if (effectCount === 0 || (!isLimited && isSimple)) return undefined;
    const growth = new Growth();
    // The memory that a flush frees is not counted, because the store reclaims it gradually.
    const tagBytes = overlay.forEachChange(savepoint, (key, before, after) => {
      growth.count(view, key, before, after);
      growth.classify(before, after);
    });
    growth.bytes += tagBytes;
    const total = {
      bytes: this.#total.bytes + growth.netBytes,
      entries: this.#total.entries + growth.netEntries,
    };
    const isBulk = growth.netEntries >= BULK_KEYS_MIN;
    if (
      this.#awaitsLoan(growth, total, mayMove) ||
      (isBulk && this.#backlog.loans?.holdsForReads(total))
    ) {
      this.hasWithheld = true;
      return OUT_OF_MEMORY;
    }
    const error = isLimited ? this.#admit(growth, mayAbort) : this.#lruError(growth);
    if (error === undefined) this.#total = total;
    return error;
  }

  #awaitsLoan(growth: Growth, total: Usage, mayMove: boolean): boolean {
    if (this.#overlay.borrowableBytes === 0 || !growth.needsRoom) return false;
    // A large key may come from another shard, which must not evict it to make room for the copy.
    const { borrowableBytes, view } = this.#overlay;
    const mayBeMoving =
      mayMove && growth.ownBytes > (view.chargeMax + borrowableBytes) * MOVED_PART_MAX;
    return this.#backlog.loans!.holdsRound(total, {
      bytes: this.#addedBytes + growth.bytes + (mayBeMoving ? 0 : growth.ownBytes),
      entries: this.#addedEntries + growth.entries + growth.ownEntries,
    });
  }

  #lruError({ bytes, needsRoom, ownBytes, ownEntries }: Growth): Bytes | undefined {
    const { chargeMax, keysMax = Number.POSITIVE_INFINITY } = this.#overlay.view;
    if (!needsRoom || (bytes + ownBytes <= chargeMax && ownEntries <= keysMax)) return undefined;
    return ownEntries === 1 ? KEY_TOO_LARGE : KEYS_TOO_LARGE;
  }

  /**
   * Like `reserve`, for the policies under which keys that cannot be evicted may fill the cache.
   *
   * A unit may use this much of the consumers' reserve:
   * - All of it, if the unit is a consumer's: it pops, moves or removes an element, acts for a
   *   consumer group, or first trims or renames a key.
   * - Half, if its writes are bookkeeping and the leader has rejected a push or seen a pop in the
   *   nearly full cache. Celery, RQ and BullMQ register workers and record jobs in separate
   *   requests, on any connection.
   * - Half, if its writes are bookkeeping and add only keys with a TTL under `volatile-lru`. Rate
   *   limits and login sessions thus go on, whatever fills the cache.
   * - Nothing otherwise, so that producers cannot use the reserve up.
   */
  #admit(growth: Growth, mayAbort: boolean): Bytes | undefined {
    const { view } = this.#overlay;
    const { hasTaken, isRestoring, mayTakeElsewhere } = this.#evaluation;
    const { bytes, entries } = growth;
    this.#need(bytes + growth.ownBytes, entries + growth.ownEntries);
    const hasOnlyTtls = view.evictsOnlyTtls && this.#isNearlyFull && Math.max(bytes, entries) <= 0;
    const getsHalf = (this.#backlog.fillsCache || hasOnlyTtls) && growth.isBookkeeping;
    const share = hasTaken || isRestoring ? 1 : getsHalf ? 1 / 2 : 0;
    if (!this.#fits(growth, share)) {
      if (growth.pushes && this.#isNearlyFull) this.#backlog.fillsCache = true;
      const error = view.evictsOnlyTtls ? NOTHING_TO_EVICT : OUT_OF_MEMORY;
      if (!mayTakeElsewhere || !this.#fits(growth, 1)) {
        return (hasTaken || mayTakeElsewhere) && this.#bytesLeft < 0 ? RESERVE_USED : error;
      }
      this.errorUnlessTaken = error;
      this.hasWithheld = true;
    }
    if (view.evictsOnlyTtls && !this.#keepsOwnKeys(growth)) return NOTHING_TO_EVICT;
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

  /** Whether the unit's keys with a TTL fit beside the others, or in the share for such keys. */
  #keepsOwnKeys({ bytes, entries, needsRoom, ownBytes, ownEntries }: Growth): boolean {
    const fitsBytes = bytes + ownBytes <= this.#bytesLeft;
    const fitsEntries = entries + ownEntries <= this.#entriesLeft;
    if (fitsBytes && fitsEntries && !this.#isNearlyFull) return true;
    if (!needsRoom) return true;
    const { reserveBytes, reserveEntries } = this.#overlay.view;
    if (!fitsBytes && ownBytes > reserveBytes / 2) return false;
    return fitsEntries || ownEntries <= reserveEntries / 2;
  }

  /** Whether the writes fit with this share of the reserve. */
  #fits(growth: Growth, share: number): boolean {
    const { reserveBytes, reserveEntries } = this.#overlay.view;
    const bytesMax = Math.max(0, this.#bytesLeft + share * reserveBytes);
    const entriesMax = Math.max(0, this.#entriesLeft + share * reserveEntries);
    if (growth.bytes + growth.evictableBytes > bytesMax) return false;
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
   * Under `volatile-lru` a full cache would soon evict a lock, and grant it to the next client too.
   * So a key that may be one is stored as a lock, and stays one when it is renewed. That is a small
   * string with a TTL that a consumer, a script, SET NX or a command across shards writes.
   */
  #protect(key: Bytes): void {
    // Such an op must do what it would in `apply`, which stores a lock only on request.
    if (this.#evaluation.isKeyValueOp) return;
    const overlay = this.#overlay;
    const { view } = overlay;
    const wasLock = view.lookup(key, false)?.isLock === true;
    if (!wasLock && !this.#evaluation.mayLock) return;
    const { dataBytes, expireAtMs, value } = overlay.lookup(key, false)!;
    const lock = this.#evaluation.useFormatIfKnown(FeatureFormat.keptLocks) ? IMPLIED_LOCK : 1;
    overlay.record(EffectKind.PUT, key, '', value, expireAtMs - view.nowMs, lock);
    if (wasLock) return;
    this.#bytesLeft -= view.chargeOf(key, dataBytes, true);
    this.#entriesLeft -= 1;
  }
}
