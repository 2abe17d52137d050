/**
 * The keys of all frozen shards: from this node's replicas, or else as far as a span has fetched
 * them. What is missing is requested, and counts as absent until the next pass. See
 * docs/internals/transactions.md#gathered-spans.
 */
import {
  type Bytes,
  type CollectionType,
  databaseOfStored,
  decodeLibraries,
  isIdempotencyRecord,
  type KeyPage,
  type KeyView,
  keyOfStored,
  type LibraryTable,
  type OrderedMap,
  type Reply,
  SLOT_COUNT,
  type StoredValue,
  storedKeyOf,
  textOfBinary,
  valueTypes,
} from '@cashe/codec';
import { leavesLocks, type WatchState } from '@cashe/commands';
import { ANY_SLOT, type SlotOwners } from '../division.js';
import { bytesOf, countOf, listOf, malformed } from '../message-fields.js';
import type { LocalShard, SpanCallbacks } from '../span-role.js';
import { EditedElements } from './edited-elements.js';
import { END_BYTES, NOT_OWNED, WATCH_STATES } from './fetch-items.js';
import { type ElementSource, FetchedElements } from './fetched-elements.js';
import { FetchedScans } from './fetched-scans.js';
import { FetchedShard } from './fetched-shard.js';
import { FetchedString } from './fetched-string.js';
import type { Fetches } from './fetches.js';
import { PassClock } from './pass-clock.js';
import { PassValue, type ShardValue } from './pass-value.js';

/** What one unit has used. */
export class Footprint {
  readonly groups: Set<number> = new Set();
  readonly slots: Set<number> = new Set();
  /** Its first keys, for the advice in an error. */
  readonly keys: Set<Bytes> = new Set();
  /** What its writes have reported to `LoadObserver.written`. */
  readonly named: Set<Bytes> = new Set();
  /** It needs a shard that is down, or a slot that no shard serves at the moment. */
  isBlocked = false;
  /** By shard, the `flushBits` of its flushes. */
  flushed: Map<number, number> | undefined;
}

interface FetchedKey {
  readonly group: number;
  readonly value: ShardValue | undefined;
  /** As of the shard's freeze; 0 if the key does not expire. */
  readonly ttlMs: number;
  /** What converts the clock of a hash to the coordinator's. A fetch has done that already. */
  readonly clockLeadMs?: number;
}

export interface ViewPorts extends Pick<SpanCallbacks, 'localReplica'> {
  readonly fetches: Fetches;
  readonly owners: SlotOwners;
  /** The coordinator's own view, for its time and for the rules that all shards share. */
  readonly local: KeyView;
  readonly bytesMax: number;
  /** The newest table that the coordinator has fetched. It is kept between spans. */
  readonly cache: { libraries: LibraryTable };
  isUnreachable(group: number): boolean;
}

const ADVISED_KEYS_MAX = 128;
const noKeys: ReadonlySet<Bytes> = new Set();

export class FetchedView implements KeyView {
  readonly nowMs: number;
  readonly metUnloggedExpiry = false;
  // Each shard checks its own memory when it prepares.
  readonly chargeMax: number = Number.POSITIVE_INFINITY;
  readonly bytesLeft: number = Number.POSITIVE_INFINITY;
  readonly entriesLeft: number = Number.POSITIVE_INFINITY;
  readonly evictsAnyKey = false;
  readonly evictsOnlyTtls = false;
  readonly reserveBytes = 0;
  readonly reserveEntries = 0;
  readonly isFlushing = false;
  clock: PassClock = new PassClock(new Map(), 0, 0);
  footprint: Footprint = new Footprint();
  /** The keys that the span has requested from shards. */
  readonly requested: Set<Bytes> = new Set();
  readonly #ports: ViewPorts;
  readonly #fetches: Fetches;
  readonly #scans: FetchedScans;
  /** The shards that the current pass reads from this node's replicas. */
  readonly #localShards = new Map<number, LocalShard | undefined>();
  readonly #keys = new Map<Bytes, FetchedKey>();
  /** The keys that a shard has said are not its own, each after the shard's number. */
  readonly #refused = new Set<string>();
  readonly #watches = new Map<string, WatchState>();
  readonly #sizes = new Map<number, readonly number[]>();
  readonly #locks = new Map<number, ReadonlySet<Bytes>>();
  /** The result of `keptLocks` until the next flush or pass. */
  #allLocks: ReadonlySet<Bytes> | undefined;
  /** The shards that together own all slots, once that is known. */
  #allGroups: readonly number[] | undefined;
  #librariesGroup: number | undefined;
  readonly #shards = new Map<number, FetchedShard>();
  /** Like `Footprint.flushed`, for the earlier units of the pass. */
  readonly #flushed = new Map<number, number>();
  /** Each command on all keys asks for the shard of every key that the pass has written. */
  readonly #routes = new Map<Bytes, number>();

  constructor(ports: ViewPorts) {
    this.#ports = ports;
    this.#fetches = ports.fetches;
    this.#scans = new FetchedScans(ports.fetches);
    this.nowMs = ports.local.nowMs;
  }

  beginPass(clock: PassClock): void {
    this.clock = clock;
    this.#localShards.clear();
    this.#routes.clear();
    this.#allLocks = undefined;
    for (const [group, state] of this.#fetches.frozen) {
      this.#localShards.set(group, this.#ports.localReplica(group)?.shardAt(state));
    }
  }

  /** Hides the keys that the current unit has flushed, until `endPass`. */
  keepFlushes(): void {
    if (this.footprint.flushed !== undefined) this.#allLocks = undefined;
    for (const [group, databases] of this.footprint.flushed ?? []) {
      this.#flushed.set(group, (this.#flushed.get(group) ?? 0) | databases);
    }
  }

  endPass(): void {
    this.#flushed.clear();
  }

  /** The owner of slot 0, which runs the commands without keys. */
  get #firstGroup(): number {
    return this.#ports.owners.groupOf(0);
  }

  /** Returns the owners of all slots, or none until they are frozen. */
  shards(): FetchedShard[] {
    const groups = this.#useAll();
    const wanted = groups.length > 0 ? groups : [...this.footprint.groups];
    const shards = wanted.flatMap((group) => this.#shard(group) ?? []);
    return shards.length === groups.length ? shards : [];
  }

  #shard(group: number): FetchedShard | undefined {
    const known = this.#shards.get(group);
    if (!this.#use(group) || known !== undefined) return known;
    this.#fetches.want(group, ['epoch'], 0, (epoch) => this.#addShard(group, countOf(epoch)));
    return undefined;
  }

  #addShard(group: number, keyEpoch: number): void {
    const shard = new FetchedShard(group, keyEpoch, {
      fetches: this.#fetches,
      local: () => this.#localShards.get(group)?.view,
      owns: (key) => this.#ownerOf(key) === group,
      size: (database) => this.#sizeOf(group, database),
      left: (database) => this.#leftIn(group, database),
      flush: (bits) => {
        this.footprint.flushed ??= new Map();
        const { flushed } = this.footprint;
        flushed.set(group, (flushed.get(group) ?? 0) | bits);
      },
      block: () => {
        this.footprint.isBlocked = true;
      },
    });
    this.#shards.set(group, shard);
  }

  #ownerOf(key: Bytes): number {
    const group = this.#routes.get(key) ?? this.#keys.get(key)?.group ?? this.#routeOf(key);
    this.#routes.set(key, group);
    return group;
  }

  #isFlushed(group: number, database: number): boolean {
    return ((this.#flushed.get(group) ?? 0) & (1 << database)) !== 0;
  }

  #sizeOf(group: number, database: number): number {
    return this.#leftIn(group, database)?.size ?? this.#sizes.get(group)?.[database] ?? 0;
  }

  /** The keys that the earlier units' flushes have left, or undefined if there were none. */
  #leftIn(group: number, database: number): ReadonlySet<Bytes> | undefined {
    if (!this.#isFlushed(group, database)) return undefined;
    return leavesLocks(this.#flushed.get(group)!, database) ? this.#locksOf(group) : noKeys;
  }

  #locksOf(group: number): ReadonlySet<Bytes> {
    const known = this.#localShards.get(group)?.view.keptLocks?.() ?? this.#locks.get(group);
    if (known !== undefined) return known;
    this.#fetches.want(group, ['locks'], 0, (result) => {
      this.#locks.set(group, new Set(listOf(result).map(bytesOf)));
    });
    return noKeys;
  }

  keptLocks(): ReadonlySet<Bytes> {
    const groups = this.#useAll();
    this.#allLocks ??= new Set(
      groups.flatMap((group) => [...(this.#leftIn(group, 0) ?? this.#locksOf(group))]),
    );
    return this.#allLocks;
  }

  /** Returns the shard that has served the key, or undefined if none has yet. */
  groupOf(key: Bytes): number | undefined {
    return this.#find(key)?.group;
  }

  /** The key's shard must take part to void its load, even if a script has only listed the key. */
  name(key: Bytes): void {
    this.footprint.named.add(key);
    const group = key === '' ? undefined : this.#ownerOf(storedKeyOf(0, key));
    if (group !== undefined && this.#fetches.frozen.has(group)) this.footprint.groups.add(group);
  }

  lookup(key: Bytes): StoredValue | undefined {
    const { clockLeadMs = 0, group = 0, ttlMs = 0, value } = this.#find(key) ?? {};
    if (value === undefined) return undefined;
    const left = isIdempotencyRecord(key) ? undefined : this.#leftIn(group, databaseOfStored(key));
    if (left?.has(key) === false) return undefined;
    const leftMs = Math.max(1, ttlMs - this.clock.lagOf(group, 'key'));
    const expireAtMs = ttlMs === 0 ? 0 : this.nowMs + leftMs;
    return new PassValue(value, expireAtMs, clockLeadMs + this.clock.lagOf(group, 'field'));
  }

  watchStateOf(key: Bytes, stamp: Bytes): WatchState {
    this.#find(key);
    const group = this.#keys.get(key)?.group ?? this.#routeOf(key);
    const name = `${group} ${stamp} ${key}`;
    const known = this.#watches.get(name);
    if (known === undefined && this.#use(group)) {
      this.#fetches.want(group, ['watch', key, stamp], 0, (result) => {
        this.#watches.set(name, WATCH_STATES[Number(result)] ?? 'unknown');
      });
    }
    return known ?? 'unchanged';
  }

  size(database: number): number {
    let size = 0;
    for (const group of this.#useAll()) size += this.#sizeOf(group, database);
    return size;
  }

  scan(database: number, cursor: number, count: number, prefix: Bytes = ''): KeyPage {
    const all = this.#useAll();
    const groups = all.filter((group) => !this.#isFlushed(group, database));
    const size = groups.reduce((sum, group) => sum + this.#sizeOf(group, database), 0);
    const page = this.#scans.scan({ groups, size }, database, cursor, count, prefix);
    const isInPage = (key: Bytes): boolean =>
      this.cursorOf(key) >= cursor && (page.cursor === 0 || this.cursorOf(key) < page.cursor);
    const left = all.flatMap((group) => [...(this.#leftIn(group, database) ?? [])]);
    return { keys: [...page.keys, ...left.filter(isInPage)], cursor: page.cursor };
  }

  cursorOf(key: Bytes): number {
    return this.#ports.local.cursorOf!(key);
  }

  /** FUNCTION needs the table of the owner of slot 0, because a change reaches the others later. */
  useNewestLibraries(): void {
    const group = this.#firstGroup;
    if ((this.#librariesGroup ?? group) === group) this.#librariesOf(group);
    else this.footprint.isBlocked = true;
  }

  /** Every shard has the table, so any that the span needs anyway will do. */
  get libraries(): LibraryTable {
    const [used = this.#firstGroup] = [...this.footprint.groups].filter((one) => one !== 0);
    return this.#librariesOf(this.#librariesGroup ?? used);
  }

  #librariesOf(group: number): LibraryTable {
    const { cache } = this.#ports;
    if (this.#use(group) && this.#librariesGroup === undefined) {
      const known = cache.libraries;
      this.#fetches.want(group, ['libraries', known.version], 0, (result) => {
        cache.libraries = result === null ? known : decodeLibraries(bytesOf(result));
        this.#librariesGroup = group;
      });
    }
    return cache.libraries;
  }

  emptyMap(type: CollectionType, isCompact: boolean): OrderedMap {
    return this.#ports.local.emptyMap(type, isCompact);
  }

  chargeOf(key: Bytes, dataBytes: number, hasTtl: boolean): number {
    return this.#ports.local.chargeOf(key, dataBytes, hasTtl);
  }

  /** Returns false if the shard is not available. */
  #use(group: number): boolean {
    const { failed, frozen } = this.#fetches;
    const isDown = !frozen.has(group) && (failed.has(group) || this.#ports.isUnreachable(group));
    if (isDown) this.footprint.isBlocked = true;
    else this.footprint.groups.add(group);
    return !isDown;
  }

  #routeOf(key: Bytes): number {
    const { groupOf, slotOf } = this.#ports.owners;
    return groupOf(slotOf(keyOfStored(key), databaseOfStored(key)));
  }

  #find(key: Bytes): FetchedKey | undefined {
    if (this.footprint.keys.size < ADVISED_KEYS_MAX && !isIdempotencyRecord(key))
      this.footprint.keys.add(key);
    const known = this.#keys.get(key);
    const group = known?.group ?? this.#routeOf(key);
    if (!this.#use(group)) return undefined;
    const local = this.#localShards.get(group);
    if (local !== undefined) return this.#read(group, local, key);
    if (known !== undefined) return known;
    this.requested.add(key);
    if (this.#refused.has(`${group} ${key}`)) this.footprint.isBlocked = true;
    else this.#fetches.want(group, ['key', key], 0, (result) => this.#add(group, key, result));
    return undefined;
  }

  #read(group: number, { ownsKey, view }: LocalShard, key: Bytes): FetchedKey | undefined {
    if (!ownsKey(keyOfStored(key), databaseOfStored(key))) {
      this.footprint.isBlocked = true;
      return undefined;
    }
    const value = view.lookup(key, true);
    const ttlMs = value?.expireAtMs ? Math.ceil(value.expireAtMs - view.nowMs) : 0;
    return { group, value, ttlMs, clockLeadMs: view.nowMs - this.nowMs };
  }

  #add(group: number, key: Bytes, result: Reply): void {
    if (result === NOT_OWNED) this.#refused.add(`${group} ${key}`);
    else if (result === null) this.#keys.set(key, { group, value: undefined, ttlMs: 0 });
    else this.#keys.set(key, this.#decode(group, key, result));
  }

  #decode(group: number, key: Bytes, result: Reply): FetchedKey {
    const [numbers, names, content, ...runs] = listOf(result);
    const [number = 0, ttlMs = 0, dataBytes = 0, revision = 0, flag] = listOf(numbers).map(countOf);
    const type = valueTypes[number];
    if (type === undefined) throw malformed();
    const tags = listOf(names).map((name) => textOfBinary(bytesOf(name)) ?? '');
    const common = {
      type,
      dataBytes,
      hasExpiredFields: flag === 1,
      metadata: () => ({ revision, tags }),
    };
    const fetches = this.#fetches;
    const { bytesMax } = this.#ports;
    const source: ElementSource = {
      key,
      get aheadBytesMax(): number {
        return Math.max(END_BYTES, (bytesMax - fetches.bytes) / 4);
      },
      want: (item, bytes, done) => {
        if (this.#use(group)) fetches.want(group, item, bytes, done);
      },
    };
    if (type === 'string') {
      const parts = content === null ? new FetchedString(dataBytes, source) : bytesOf(content);
      return { group, ttlMs, value: { ...common, parts, elements: undefined } };
    }
    const base = new FetchedElements(countOf(content), dataBytes, source);
    for (const run of runs) base.add(run);
    const elements = new EditedElements(
      base,
      this.emptyMap(type, false),
      this.emptyMap(type, false),
    );
    return { group, ttlMs, value: { ...common, elements } };
  }

  /** Returns all shards, or none until they are frozen and known to own every slot. */
  #useAll(): readonly number[] {
    this.footprint.slots.add(ANY_SLOT);
    if (this.#allGroups !== undefined) {
      return this.#allGroups.every((group) => this.#use(group)) ? this.#allGroups : [];
    }
    const { groupOf } = this.#ports.owners;
    const routes = Array.from({ length: SLOT_COUNT }, (_, slot) => groupOf(slot));
    const groups = [...new Set(routes)];
    const lacking = groups.filter((group) => !this.#use(group) || !this.#sizes.has(group));
    for (const group of this.footprint.isBlocked ? [] : lacking) {
      this.#fetches.want(group, ['sizes'], 0, (result) => {
        this.#sizes.set(group, listOf(result).map(countOf));
      });
    }
    if (lacking.length > 0) return [];
    const { frozen } = this.#fetches;
    const hasAllKeys = !groups.some((group) => frozen.get(group)?.isHandingOver);
    if (hasAllKeys && routes.every((group, slot) => frozen.get(group)?.slots[slot] === group)) {
      this.#allGroups = groups;
    } else this.footprint.isBlocked = true;
    return this.#allGroups ?? [];
  }
}
