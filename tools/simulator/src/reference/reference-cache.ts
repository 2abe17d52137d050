/**
 * A simple, independent model of the cache engine: a Map in LRU order, with TTLs, tags and limits.
 * The real engine is compared with it after every log entry.
 */
import {
  type ChangeKind,
  Code,
  type Count,
  databaseOfStored,
  decodeStep,
  type Op,
  opFor,
  type Settings,
  type Step,
  wildcardsOf,
  withLoadMark,
} from '@cashe/codec';
import {
  EVICTIONS_PER_ENTRY_MAX,
  LEGACY_ENTRY_BYTES,
  LOCKS_MAX,
  recordBytes,
  TTL_BYTES,
} from '@cashe/store';
import { fail } from '../run/failure.js';
import { bytesOfElements, type Elements } from './reference-elements.js';

export interface ReferenceRecord {
  /** Empty for a collection. */
  readonly value: string;
  /** Set only if the key is a collection. */
  readonly elements?: Elements | undefined;
  /** A collection's index in `valueTypes`. */
  readonly type?: number | undefined;
  /** Size of the key plus the value. */
  readonly dataBytes: number;
  readonly revision: number;
  readonly version: number;
  /** 0 means no TTL. */
  readonly ttlMs: number;
  /** Expiry in cluster time, or 0 for never. */
  readonly expireAtMs: number;
  readonly tags: readonly string[];
  /**
   * Set only if the key is a lock: the session that wrote it, 0 if the key has migrated from
   * another shard, or IMPLIED_HOLDER.
   */
  readonly lockHolder?: number | undefined;
}

/** The holder of a key that a Redis command may have meant as a lock. */
export const IMPLIED_HOLDER = -1;

/** Flushes and clears leave such a key. */
function isDeclaredLock(record: ReferenceRecord | undefined): boolean {
  return record?.lockHolder !== undefined && record.lockHolder !== IMPLIED_HOLDER;
}

/** The fields of a record that a Redis command's logged write provides. */
type Content = Pick<
  ReferenceRecord,
  'value' | 'elements' | 'type' | 'tags' | 'ttlMs' | 'expireAtMs'
>;

interface Size {
  readonly entries: number;
  readonly bytes: number;
}

type EffectKind = ChangeKind | 'touch' | 'restart';

/** A change to one key. `record` is undefined if the key was removed. */
export interface Effect {
  readonly kind: EffectKind;
  readonly key: string;
  readonly revision: number;
  readonly record: ReferenceRecord | undefined;
  /** The key's previous record. */
  readonly before?: ReferenceRecord | undefined;
  /** Whether watchers have already been told, by the source of a migration. */
  readonly isReported?: boolean;
}

/**
 * Bytes that each tag on a record counts toward the memory limit. Each distinct tag also costs
 * `TAG_BYTES` plus the length of its name.
 */
const LINK_BYTES = 24;
const TAG_BYTES = 150;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export class ReferenceCache {
  nowMs = 0;
  /** The session whose batch is being applied. */
  session = 0;
  revision = 0;
  evictions = 0;
  expiries = 0;
  hasTtlShare = false;
  checksTtls = false;
  checksTtlRemovals = false;
  matchesWildcards = false;
  marksLoads = false;
  #settings: Settings;
  /** Total size of all keys and values. */
  #dataBytes = 0;
  #ttls = 0;
  /**
   * The limits that eviction currently enforces after a set. When a configured limit is lowered,
   * these approach it gradually, by one batch of evictions per log entry.
   */
  #entriesLimit = Number.POSITIVE_INFINITY;
  #bytesLimit = Number.POSITIVE_INFINITY;
  /** Ordered from least to most recently used. */
  readonly #records: Map<string, ReferenceRecord> = new Map();
  /**
   * Maps a tag to the revision of its invalidation. Older records with that tag count as deleted
   * but use memory until they are reclaimed.
   */
  readonly #invalid: Map<string, number> = new Map();
  /** The keys that a flush has deleted. They use memory until they are reclaimed. */
  readonly #flushed: Set<string> = new Set();
  /** Number of records per tag. */
  readonly #tagged: Map<string, number> = new Map();
  #tagBytes = 0;
  readonly #locks: Set<ReferenceRecord> = new Set();
  /** True while a transaction's ops are being applied. */
  #isAtomic = false;
  readonly #onEffect: (effect: Effect) => void;

  constructor(settings: Settings, onEffect: (effect: Effect) => void) {
    this.#settings = settings;
    this.#onEffect = onEffect;
  }

  get entries(): number {
    return this.#records.size;
  }

  get settings(): Settings {
    return this.#settings;
  }

  /**
   * New settings may raise the per-record overhead and put the cache over its limit. `shrink` then
   * evicts the excess gradually.
   */
  set settings(settings: Settings) {
    this.#settings = settings;
    this.#bytesLimit = Math.max(this.#bytesLimit, this.#charged().bytes);
  }

  #sizeOf(records: readonly ReferenceRecord[]): Size {
    const bytes = records.reduce((sum, record) => sum + this.#bytesOf(record), 0);
    return { entries: records.length, bytes };
  }

  #halfOfLimits(): Size {
    const { bytesMax, entriesMax } = this.settings;
    const entries = entriesMax === 0 ? Number.POSITIVE_INFINITY : Math.floor(entriesMax / 2);
    return { entries, bytes: Math.floor(bytesMax / 2) };
  }

  /** The capacity that eviction cannot free: the size of all locks, capped at half the limits. */
  #reserved(): Size {
    const [locks, half] = [this.#sizeOf([...this.#locks]), this.#halfOfLimits()];
    return {
      entries: Math.min(locks.entries, half.entries),
      bytes: Math.min(locks.bytes, half.bytes),
    };
  }

  /**
   * The usage that counts against the limits. With LRU eviction, locks count for at most half of
   * each limit.
   */
  #charged(): Size {
    const { bytes, entries } = this;
    if (this.#locks.size === 0 || this.settings.eviction !== 'lru') return { entries, bytes };
    const [locks, reserved] = [this.#sizeOf([...this.#locks]), this.#reserved()];
    return {
      entries: entries - locks.entries + reserved.entries,
      bytes: bytes - locks.bytes + reserved.bytes,
    };
  }

  #mustEvict(entriesLimit: number, bytesLimit: number): boolean {
    const { bytes, entries } = this.#charged();
    if (bytes <= bytesLimit && entries <= entriesLimit) return false;
    if (this.hasTtlShare && this.settings.eviction === 'volatile-lru') {
      const { bytesMax, entriesMax } = this.settings;
      const staying = this.#staying([]);
      const lacksBytes =
        bytes > bytesLimit && bytes - staying.bytes > ttlShareOf(bytesMax, 256 * 1024);
      const lacksEntries =
        entries > entriesLimit && entries - staying.entries > ttlShareOf(entriesMax, 1024);
      if (!lacksBytes && !lacksEntries) return false;
    }
    return this.settings.eviction === 'lru' || this.#coldestEvictable() !== undefined;
  }

  #isEvictable({ lockHolder, ttlMs }: ReferenceRecord): boolean {
    const { eviction } = this.settings;
    if (eviction === 'noeviction' || lockHolder !== undefined) return false;
    return eviction === 'lru' || ttlMs > 0;
  }

  /**
   * The usage that stays beside new versions of the records `replaced`, under other policies than
   * `lru`. Under `volatile-lru` all tags stay, and those of locks count once more.
   */
  #staying(replaced: readonly (ReferenceRecord | undefined)[]): Size {
    if (this.settings.eviction === 'noeviction') {
      const { bytes, entries } = this.#sizeOf(replaced.filter((record) => record !== undefined));
      return { bytes: this.bytes - bytes, entries: this.entries - entries };
    }
    const staying = [...this.#records.values()]
      .filter((record) => !this.#isEvictable(record) && !replaced.includes(record))
      .map((record) => (record.lockHolder === undefined ? { ...record, tags: [] } : record));
    const { bytes, entries } = this.#sizeOf(staying);
    return { bytes: bytes + this.#tagBytes, entries };
  }

  /**
   * Whether the session may write this lock. All locks together must fit the lock quota, and a
   * session with several locks may use at most 3/4 of what the other sessions leave free.
   */
  #isWithinQuota(old: ReferenceRecord | undefined, lock: ReferenceRecord): boolean {
    if (old?.lockHolder !== undefined && this.#bytesOf(lock) <= this.#bytesOf(old)) return true;
    const half = this.#halfOfLimits();
    const quota =
      this.settings.eviction === 'lru'
        ? { entries: Math.min(LOCKS_MAX, Math.max(1, half.entries)), bytes: half.bytes }
        : { entries: LOCKS_MAX, bytes: Number.POSITIVE_INFINITY };
    const locks = [...this.#locks, lock].filter((one) => one !== old);
    const own = this.#sizeOf(locks.filter(({ lockHolder }) => lockHolder === this.session));
    const others = this.#sizeOf(locks.filter(({ lockHolder }) => lockHolder !== this.session));
    const fraction = own.entries === 1 ? 1 : 3 / 4;
    return (
      own.entries <= fraction * (quota.entries - others.entries) &&
      own.bytes <= fraction * (quota.bytes - others.bytes)
    );
  }

  get bytes(): number {
    const { entryBytes } = this.#settings;
    const bytes = this.#dataBytes + this.#tagBytes;
    if (entryBytes === 0) return bytes + LEGACY_ENTRY_BYTES * this.entries;
    return bytes + entryBytes * this.entries + TTL_BYTES * this.#ttls;
  }

  /**
   * Resets TTLs to their full length after the cluster has lost track of time. With
   * `ttlAfterRestart: continue`, only locks are reset, and they become most recently used.
   */
  restartLeases(): void {
    const isLocksOnly = this.settings.ttlAfterRestart === 'continue';
    for (const [key, record] of [...this.#records]) {
      if (record.ttlMs === 0) continue;
      if (isLocksOnly && (record.lockHolder === undefined || this.#isInvalid(record))) continue;
      if (isLocksOnly) this.#records.delete(key);
      const restarted = { ...record, expireAtMs: this.nowMs + record.ttlMs };
      this.#records.set(key, restarted);
      this.#count(record, -1);
      this.#count(restarted, 1);
      this.#onEffect({ kind: 'restart', key, revision: this.revision, record: restarted });
    }
  }

  /** Removes all expired, invalidated and flushed keys under a single revision. */
  expire(): void {
    const gone = [...this.#due(), ...this.#invalidated(), ...this.#flushed];
    if (gone.length > 0) this.revision += 1;
    for (const key of new Set(gone)) this.#letGo(key);
    this.#invalid.clear();
  }

  /** Runs before each entry's ops. Evicts a bounded number of keys if the limits were lowered. */
  shrink(): void {
    const { bytesMax, entriesMax } = this.settings;
    const most = entriesMax === 0 ? Number.POSITIVE_INFINITY : entriesMax;
    const isAbove = (): boolean => this.#mustEvict(most, bytesMax);
    if (isAbove()) {
      this.revision += 1;
      for (let gone = 0; gone < EVICTIONS_PER_ENTRY_MAX && isAbove(); gone += 1) this.#evictOne();
    }
    this.settle();
  }

  /** From now on, writes evict to the limits, or to the current usage if that is higher. */
  settle(): void {
    const { bytesMax, entriesMax } = this.settings;
    const most = entriesMax === 0 ? Number.POSITIVE_INFINITY : entriesMax;
    this.#entriesLimit = Math.max(most, this.#charged().entries);
    this.#bytesLimit = Math.max(bytesMax, this.#charged().bytes);
  }

  use(key: string): void {
    const record = this.recordOf(key);
    if (record === undefined) return;
    this.#records.delete(key);
    this.#records.set(key, record);
  }

  recordOf(key: string): ReferenceRecord | undefined {
    const record = this.#records.get(key);
    return record === undefined || this.#isInvalid(record) || this.#flushed.has(key)
      ? undefined
      : record;
  }

  /** The database's keys that are not flushed. */
  keysOf(database: number): string[] {
    return [...this.#records.keys()].filter(
      (key) => databaseOfStored(key) === database && !this.#flushed.has(key),
    );
  }

  /** The locks that stay count as used, unless nothing else is there to flush. */
  flush(database: number, keepsLocks: boolean): void {
    const keys = this.keysOf(database);
    const kept = keys.filter(
      (key) => keepsLocks && database === 0 && isDeclaredLock(this.liveRecordOf(key)),
    );
    if (kept.length === keys.length) return;
    for (const key of keys) {
      if (kept.includes(key)) this.use(key);
      else this.#flushed.add(key);
    }
  }

  /**
   * Applies the ops atomically under one revision. Returns false and does nothing if they don't
   * fit.
   */
  atomically(ops: readonly Op[], done: (op: Op) => void): boolean {
    if (!this.#hasRoomFor(ops)) return false;
    const sets = ops.filter(({ kind }) => kind === 'set');
    if (sets.some((op) => this.#evictsItself(op.key, this.#written(op)))) return false;
    for (const { key, kind } of ops) if (kind === 'get') this.use(key);
    this.revision += 1;
    this.#isAtomic = true;
    for (const op of ops) done(op);
    this.#isAtomic = false;
    this.#evict();
    return true;
  }

  /**
   * Like `recordOf`, but treats an expired key as missing. Expired keys are still stored while the
   * writes of Redis commands are applied.
   */
  liveRecordOf(key: string): ReferenceRecord | undefined {
    const record = this.recordOf(key);
    return record?.expireAtMs && record.expireAtMs <= this.nowMs ? undefined : record;
  }

  /** Whether so much is free beside the keys that cannot be evicted. */
  hasRoom(bytes: number, entries: number): boolean {
    const { bytesMax, entriesMax, eviction } = this.settings;
    if (eviction === 'lru') return true;
    const staying = this.#staying([]);
    if (staying.bytes + bytes > bytesMax) return false;
    return entriesMax === 0 || staying.entries + entries <= entriesMax;
  }

  /** Runs the effects of one command or transaction under one revision. */
  withoutEviction(change: () => void): void {
    this.revision += 1;
    this.#isAtomic = true;
    change();
    this.#isAtomic = false;
  }

  /** Applies a Redis command's logged write to a key. Keys and values are binary strings. */
  put(key: string, content: Content, lockHolder?: number): void {
    const old = this.liveRecordOf(key);
    if (old === undefined && this.#records.has(key)) this.#letGo(key);
    const { elements, type = 0, value } = content;
    const { revision } = this;
    const record = {
      ...content,
      dataBytes:
        key.length + (elements === undefined ? value.length : bytesOfElements(type, elements)),
      revision,
      version: (old?.version ?? 0) + (old?.revision === revision ? 0 : 1),
      lockHolder,
    };
    this.#replace('set', key, record);
  }

  /** Replaces a record with one that differs only in its TTL. Without one, it is no lock. */
  retime(key: string, record: ReferenceRecord): void {
    this.#replace('touch', key, record.ttlMs > 0 ? record : { ...record, lockHolder: undefined });
  }

  #replace(kind: EffectKind, key: string, record: ReferenceRecord): void {
    const before = this.#records.get(key);
    this.forget(key);
    this.#records.set(key, record);
    this.#count(record, 1);
    this.#onEffect({ kind, key, revision: this.revision, record, before });
  }

  /**
   * Brings the cache back within its limits after a log entry of Redis commands. Removes expired
   * keys first, in order of expiry, and then evicts. A command that `isAlone` in its entry must
   * not evict what it has written.
   */
  evictAfterRound(isAlone: boolean): void {
    if (this.settings.eviction === 'noeviction') return;
    const due = this.#due().sort((one, other) => {
      const [a, b] = [one, other].map((key) => this.#records.get(key)) as [
        ReferenceRecord,
        ReferenceRecord,
      ];
      return a.expireAtMs - b.expireAtMs || a.revision - b.revision || (one < other ? -1 : 1);
    });
    for (const key of due) {
      if (this.#mustEvict(this.#entriesLimit, this.#bytesLimit)) this.#letGo(key);
    }
    if (!this.#mustEvict(this.#entriesLimit, this.#bytesLimit)) return;
    const own = [...this.#records.keys()].filter(
      (key) => this.liveRecordOf(key)?.revision === this.revision,
    );
    this.#evict();
    const lost = own.find((key) => !this.#records.has(key));
    const isPromised = isAlone && (this.hasTtlShare || this.settings.eviction === 'lru');
    if (isPromised && lost !== undefined) fail(`the write of ${lost} has evicted itself`);
  }

  /**
   * Whether a transaction's writes fit. With `lru`, they must fit alongside the locks, which cannot
   * be evicted. Otherwise, any growth must fit alongside the keys that cannot be evicted.
   */
  #hasRoomFor(ops: readonly Op[]): boolean {
    const { eviction } = this.settings;
    const writes = ops.filter(({ kind }) => kind !== 'get');
    const sizes = (records: readonly (ReferenceRecord | undefined)[]): readonly number[] =>
      records.flatMap((record) => (record === undefined ? [] : [this.#bytesOf(record)]));
    const replaced = writes.map(({ key, kind }) =>
      kind === 'set' ? this.#records.get(key) : this.recordOf(key),
    );
    const written = writes.filter(({ kind }) => kind === 'set').map((op) => this.#written(op));
    const after = sizes(written);
    const sum = (list: readonly number[]): number => list.reduce((all, one) => all + one, 0);
    const isEvicting = eviction === 'lru';
    const grows = (counts: (record: ReferenceRecord | undefined) => boolean): boolean => {
      const [old, now] = [sizes(replaced.filter(counts)), sizes(written.filter(counts))];
      return now.length > old.length || sum(now) > sum(old);
    };
    const growsWithoutTtl = this.#guardsTtlShare && grows((record) => record?.ttlMs === 0);
    if (!isEvicting && !grows(() => true) && !growsWithoutTtl) return true;
    const staying = isEvicting ? this.#reserved() : this.#staying(replaced);
    return (
      this.#fits('bytes', sum(after), staying, written) &&
      this.#fits('entries', after.length, staying, written)
    );
  }

  /** Records with a TTL may exceed a limit by their share, unless they alone are larger than it. */
  #fits(
    unit: keyof Size,
    added: number,
    staying: Size,
    records: readonly ReferenceRecord[],
  ): boolean {
    const { bytesMax, entriesMax, eviction } = this.settings;
    const limit = unit === 'bytes' ? bytesMax : entriesMax || Number.POSITIVE_INFINITY;
    if (staying[unit] + added <= limit) return true;
    if (!this.hasTtlShare || eviction !== 'volatile-lru') return false;
    const share = ttlShareOf(limit, unit === 'bytes' ? 256 * 1024 : 1024);
    const haveTtls = records.every(({ ttlMs }) => ttlMs > 0);
    return haveTtls && added <= share && staying[unit] + added <= limit + share;
  }

  get records(): ReadonlyMap<string, ReferenceRecord> {
    return this.#records;
  }

  /** Imports a key during slot migration, replacing any existing record. */
  take(key: string, record: ReferenceRecord): void {
    this.forget(key);
    this.#records.set(key, record);
    this.#count(record, 1);
    this.revision = Math.max(this.revision, record.revision);
  }

  /** Drops a key that now belongs to another group. */
  forget(key: string): void {
    const record = this.#records.get(key);
    if (record === undefined) return;
    this.#count(record, -1);
    this.#records.delete(key);
  }

  /** Returns 0 if the key does not exist. */
  revisionOf(key: string): number {
    return this.recordOf(key)?.revision ?? 0;
  }

  execute(op: Op): Code {
    const { ifAbsent, ifPresent, ifRevision, key } = op;
    const revision = this.revisionOf(key);
    if (ifAbsent && revision > 0) return Code.CONDITION_FAILED;
    if (ifPresent && revision === 0) return Code.CONDITION_FAILED;
    if (ifRevision > 0 && revision !== ifRevision) return Code.CONDITION_FAILED;
    switch (op.kind) {
      case 'set':
        return this.#set(op);
      case 'delete':
        return this.#delete(op);
      case 'touch':
      case 'getAndTouch':
        return this.#touch(op);
      case 'invalidateTag':
        if (!this.#isAtomic) this.revision += 1;
        for (const tag of [key, ...(this.matchesWildcards ? wildcardsOf(key) : [])]) {
          this.#invalid.delete(tag);
          this.#invalid.set(tag, this.revision);
        }
        return Code.OK;
      case 'increment':
        return this.#increment(op);
      case 'transaction':
      case 'execute':
      case 'record':
        throw new Error(`the reference cache cannot execute a ${op.kind} directly`);
      case 'get':
      case 'has':
      case 'ttl':
      case 'count':
      case 'clear':
      case 'scan':
      case 'changes':
      case 'query':
        throw new Error(`unexpected ${op.kind} in a write batch`);
    }
  }

  /** The record that a set would store. */
  #written(op: Op): ReferenceRecord {
    const { key, value, tags, ttlMs, keepTtl, noTtl } = op;
    const old = this.recordOf(key);
    const kept = keepTtl ? old : undefined;
    const ownTtlMs =
      ttlMs === 0 && kept === undefined && !noTtl ? this.settings.defaultTtlMs : ttlMs;
    return {
      value: decoder.decode(value),
      dataBytes: encoder.encode(key).length + value.length,
      revision: this.revision + (this.#isAtomic ? 0 : 1),
      version: (old?.version ?? 0) + 1,
      ttlMs: ownTtlMs > 0 ? ownTtlMs : (kept?.ttlMs ?? 0),
      expireAtMs: ownTtlMs > 0 ? this.nowMs + ownTtlMs : (kept?.expireAtMs ?? 0),
      tags: this.marksLoads && op.loadToken !== undefined ? withLoadMark(tags) : tags,
      lockHolder: op.lock ? this.session : undefined,
    };
  }

  #set(op: Op): Code {
    const { key } = op;
    const old = this.recordOf(key);
    const record = this.#written(op);
    if (!this.#isAtomic && this.#evictsItself(key, record)) return Code.RESOURCE_EXHAUSTED;
    if (!this.#isAtomic && !this.#admits(this.#records.get(key), record)) {
      return Code.RESOURCE_EXHAUSTED;
    }
    if (!this.#isAtomic) this.revision += 1;
    if (old === undefined && this.#records.has(key)) this.#letGo(key);
    if (old !== undefined) this.#count(old, -1);
    this.#records.delete(key);
    this.#records.set(key, record);
    this.#count(record, 1);
    this.#onEffect({ kind: 'set', key, revision: this.revision, record, before: old });
    this.#evict();
    return Code.OK;
  }

  /** Computes the new counter value and stores it with an ordinary set. */
  #increment({ key, noTtl, ttlMs, value }: Op): Code {
    const step = decodeStep(value);
    const old = this.recordOf(key);
    const text = String(old?.value ?? step?.initial);
    if (step === undefined || !isCountFor(step, text)) return Code.INVALID_ARGUMENT;
    const count = BigInt(text) + BigInt(step.by);
    if (count < step.min || count > step.max) return Code.CONDITION_FAILED;
    const isKept = old !== undefined && !(step.renewTtl && (noTtl || ttlMs > 0));
    const bytes = encoder.encode(String(count));
    const set = isKept
      ? opFor.set(key, bytes, 0, true)
      : opFor.set(key, bytes, ttlMs, false, noTtl);
    return this.#set({ ...set, tags: old?.tags ?? [] });
  }

  #delete({ clearing, key }: Op): Code {
    if (clearing && isDeclaredLock(this.recordOf(key))) fail(`a clear has removed the lock ${key}`);
    if (this.recordOf(key) === undefined) return Code.NOT_FOUND;
    if (!this.#isAtomic) this.revision += 1;
    this.#remove(clearing ? 'clear' : 'delete', key);
    return Code.OK;
  }

  #touch({ key, ttlMs }: Op): Code {
    const old = this.recordOf(key);
    if (old === undefined) return Code.NOT_FOUND;
    const record =
      ttlMs === 0
        ? { ...old, ttlMs, expireAtMs: 0, lockHolder: undefined }
        : { ...old, ttlMs, expireAtMs: this.nowMs + ttlMs };
    const { bytesMax, eviction } = this.settings;
    const bytes = this.#bytesOf({ ...record, tags: [] }) + this.#reserved().bytes;
    const isTooLarge = eviction === 'lru' && record.lockHolder === undefined && bytes > bytesMax;
    if ((isTooLarge && ttlMs > 0) || this.#evictsItself(key, record))
      return Code.RESOURCE_EXHAUSTED;
    // The key's tags already count among what stays.
    if (!this.#isAtomic && this.#needsItsTtl(old, { ...record, tags: [] }))
      return Code.RESOURCE_EXHAUSTED;
    if (!this.#isAtomic) this.revision += 1;
    this.#records.delete(key);
    this.#records.set(key, record);
    this.#count(old, -1);
    this.#count(record, 1);
    this.#onEffect({ kind: 'touch', key, revision: this.revision, record, before: old });
    this.#evict();
    return Code.OK;
  }

  get #guardsTtlShare(): boolean {
    return this.checksTtlRemovals && this.settings.eviction === 'volatile-lru';
  }

  /** Whether a write removes a key's TTL, although a new key without one would not fit. */
  #needsItsTtl(old: ReferenceRecord | undefined, record: ReferenceRecord): boolean {
    if (!this.#guardsTtlShare || !old?.ttlMs || record.ttlMs > 0) return false;
    const staying = this.#staying([old]);
    const fitsBytes = this.#fits('bytes', this.#bytesOf(record), staying, [record]);
    return !fitsBytes || !this.#fits('entries', 1, staying, [record]);
  }

  /** Whether a key that gets its first TTL would be evicted for it. */
  #evictsItself(key: string, record: ReferenceRecord): boolean {
    const { bytesMax, entriesMax, eviction } = this.settings;
    const old = this.recordOf(key);
    if (!this.checksTtls || eviction !== 'volatile-lru') return false;
    if (old?.ttlMs !== 0 || !this.#isEvictable(record)) return false;
    const [staying, bytes] = [this.#staying([old]), this.#bytesOf({ ...record, tags: [] })];
    const sparesBytes = this.hasTtlShare && bytes <= ttlShareOf(bytesMax, 256 * 1024);
    const sparesEntry = this.hasTtlShare && ttlShareOf(entriesMax, 1024) >= 1;
    if (staying.bytes + bytes > bytesMax && !sparesBytes) return true;
    return entriesMax > 0 && staying.entries >= entriesMax && !sparesEntry;
  }

  #due(): string[] {
    const due: string[] = [];
    for (const [key, { expireAtMs }] of this.#records) {
      if (expireAtMs !== 0 && expireAtMs <= this.nowMs) due.push(key);
    }
    return due;
  }

  /** Keys whose tag was invalidated, in order of invalidation and then in LRU order. */
  #invalidated(): string[] {
    return [...this.#invalid].flatMap(([tag, revision]) =>
      [...this.#records]
        .filter(([, record]) => record.tags.includes(tag) && record.revision < revision)
        .map(([key]) => key),
    );
  }

  #isInvalid({ revision, tags }: ReferenceRecord): boolean {
    return tags.some((tag) => (this.#invalid.get(tag) ?? 0) > revision);
  }

  /** Reclaims the memory of an expired, invalidated or flushed key. */
  #letGo(key: string): void {
    if (this.#flushed.delete(key)) {
      this.#remove('clear', key);
      return;
    }
    const record = this.#records.get(key);
    this.expiries += 1;
    this.#remove(record !== undefined && this.#isInvalid(record) ? 'invalidate' : 'expire', key);
  }

  #count(record: ReferenceRecord, sign: 1 | -1): void {
    const { dataBytes, lockHolder, tags, ttlMs } = record;
    if (sign < 0) this.#locks.delete(record);
    else if (lockHolder !== undefined) this.#locks.add(record);
    this.#dataBytes += sign * dataBytes;
    for (const tag of tags) {
      const before = this.#tagged.get(tag) ?? 0;
      this.#tagged.set(tag, before + sign);
      const isAlone = Math.min(before, before + sign) === 0;
      this.#tagBytes += sign * (LINK_BYTES + (isAlone ? TAG_BYTES + tag.length : 0));
    }
    if (ttlMs > 0) this.#ttls += sign;
  }

  #bytesOf({ dataBytes, tags, ttlMs }: ReferenceRecord): number {
    const tagBytes = tags.reduce((sum, tag) => sum + LINK_BYTES + TAG_BYTES + tag.length, 0);
    return recordBytes(this.settings, dataBytes + tagBytes, ttlMs > 0);
  }

  #admits(old: ReferenceRecord | undefined, record: ReferenceRecord): boolean {
    const { bytesMax, eviction } = this.settings;
    const bytes = this.#bytesOf(record);
    const isLock = record.lockHolder !== undefined;
    if (isLock && !this.#isWithinQuota(old, record)) return false;
    if (eviction === 'lru') return isLock || bytes + this.#reserved().bytes <= bytesMax;
    if (bytes > bytesMax || this.#needsItsTtl(old, record)) return false;
    const oldBytes = old === undefined ? 0 : this.#bytesOf(old);
    if (bytes <= oldBytes) return true;
    const staying = this.#staying([old]);
    if (!this.#fits('bytes', bytes, staying, [record])) return false;
    return old !== undefined || this.#fits('entries', 1, staying, [record]);
  }

  #evict(): void {
    if (this.#isAtomic) return;
    while (this.#mustEvict(this.#entriesLimit, this.#bytesLimit)) this.#evictOne();
  }

  /** Reclaims an invalidated key, or else evicts the LRU key. Expired keys were already removed. */
  #evictOne(): void {
    const [gone] = this.#invalidated();
    const coldest = this.#coldestEvictable();
    if (gone !== undefined) this.#letGo(gone);
    if (gone !== undefined || coldest === undefined) return;
    if (this.#flushed.has(coldest)) {
      this.#letGo(coldest);
      return;
    }
    this.evictions += 1;
    this.#remove('evict', coldest);
  }

  #coldestEvictable(): string | undefined {
    for (const [key, record] of this.#records) if (this.#isEvictable(record)) return key;
    return undefined;
  }

  #remove(kind: EffectKind, key: string): void {
    const record = this.#records.get(key);
    if (record === undefined) return;
    this.#count(record, -1);
    this.#records.delete(key);
    this.#onEffect({ kind, key, revision: this.revision, record: undefined, before: record });
  }
}

/** What the keys with a TTL may take beyond a limit. */
function ttlShareOf(limit: number, smallReserve: number): number {
  return Math.ceil(Math.max(limit / 32, Math.min(limit / 4, smallReserve))) / 2;
}

/**
 * Whether `text` is a valid int64 counter. Values beyond 2^53 - 1 are accepted only if one of the
 * increment's own arguments is that large too.
 */
function isCountFor({ by, initial, max, min }: Step, text: string): boolean {
  if (!/^(0|-?[1-9][0-9]{0,18})$/.test(text)) return false;
  const isLarge = (count: Count): boolean => !Number.isSafeInteger(Number(count));
  const count = BigInt(text);
  if (BigInt.asIntN(64, count) !== count) return false;
  return !isLarge(count) || [by, initial, max, min].some(isLarge);
}
