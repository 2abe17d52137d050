/**
 * Serves the reads of `getOrSet` and of near caches: it adds a load token to a miss and a position
 * to a hit, and lists the changes after a position. See docs/internals/caching.md.
 */
import {
  ALWAYS_STALE_MS,
  type Bytes,
  binaryOfText,
  type CacheRead,
  Code,
  type DecodedOp,
  decodeCacheRead,
  encodeNearState,
  HIDDEN_TAG,
  hasAssumedStalePeriod,
  isNearSync,
  type KeyView,
  missedRead,
  NEAR_PREFIXES_MAX,
  NEAR_USED_KEYS_MAX,
  type NearChange,
  type NearState,
  type NearSync,
  type Origin,
  type ReadResult,
  stalePeriodOf,
  tagsError,
  textOfBinary,
  unlessMalformed,
  withoutHiddenTag,
} from '@cashe/codec';
import type { LoadMemory } from '../context/load-memory.js';
import type { StoreView } from '../context/replica-context.js';
import { keyOf, LoadGate, type UnappliedEntries } from './load-gate.js';

/** The part of `KeyFeed` that near caches read. */
export interface Feed {
  follow(): { readonly epoch: string; readonly offset: number };
  at(offset: number): { kind: string; database: number; key: Bytes } | undefined;
}

export type Reader = { allows(permission: 'read', key: Bytes): boolean } | undefined;

type Stored = ReturnType<KeyView['lookup']>;

interface Shard {
  readonly group: number;
  readonly term: number;
  readonly store: StoreView;
  readonly access: { authorizer(origin: Origin): Reader };
}

interface CachePorts {
  readonly feed: Feed;
  readonly memory: LoadMemory;
  readonly unapplied: UnappliedEntries;
  nowMs(): number;
  random(): number;
}

/** One sync examines this many changes and returns this many bytes. Then another follows. */
export const SYNC_CHANGES_MAX = 16_384;
const SYNC_BYTES_MAX: number = 256 * 1024;
const CHANGE_OVERHEAD_BYTES = 16;
/** Examining this many changes costs about as much as one read. */
const CHANGES_PER_OP = 8;

const malformed: ReadResult = {
  ...missedRead,
  code: Code.INVALID_ARGUMENT,
  message: 'cache_read is malformed, or has too many tags, prefixes or keys',
};

export class CacheReads {
  readonly loads: LoadGate;
  /** The work of all syncs so far, in single-key reads. */
  work = 0;
  readonly #shard: Shard;
  readonly #ports: CachePorts;
  #leadership: string | undefined;
  /** How often the shard has given up keys, which may then change in another shard. */
  #handOffs = 0;

  constructor(shard: Shard, ports: CachePorts) {
    this.#shard = shard;
    this.#ports = ports;
    this.loads = new LoadGate(ports.memory, () => this.#epoch(), ports.unapplied);
  }

  /** A follower can serve only a hit that needs neither a token nor a position. */
  needsLeader(op: DecodedOp, clusterTimeMs: number): boolean {
    const query = queryOf(op);
    if (query === undefined || query.near || query.confirm || isNearSync(op)) return true;
    const view = this.#shard.store.keyView(clusterTimeMs, undefined);
    const stored = view.lookup(keyOf(op), false);
    if (stored === undefined || query.staleWithinMs >= ALWAYS_STALE_MS) return true;
    const { expireAtMs } = stored;
    const periodMs = query.exact === true ? periodOf(stored, tagsOf(stored), query) : undefined;
    return expireAtMs > 0 && expireAtMs - view.nowMs <= (periodMs ?? query.staleWithinMs);
  }

  isHeld(op: DecodedOp): boolean {
    const mayBeHeld = this.#shard.store.spans.heldKeys !== undefined && isNearSync(op);
    return mayBeHeld && this.isSyncHeld(queryOf(op)?.sync);
  }

  /** A transaction across shards is acknowledged before they apply it, so a sync waits for it. */
  isSyncHeld(sync: NearSync | undefined): boolean {
    const { heldKeys } = this.#shard.store.spans;
    if (heldKeys === undefined) return false;
    const prefixes = sync?.prefixes.map(binaryOfText) ?? [];
    for (const key of heldKeys) if (hasPrefix(key, prefixes)) return true;
    return false;
  }

  /** Adds what the op's `cacheRead` asks for to the result of its linearizable read. */
  complete(op: DecodedOp, result: ReadResult, origin: Origin): ReadResult {
    if (result.code !== Code.UNSPECIFIED) return result;
    const query = queryOf(op);
    if (query === undefined) return malformed;
    if (query.sync !== undefined) {
      const synced = extensible(missedRead);
      synced.near = encodeNearState(this.changesFor(query.sync, origin));
      return synced;
    }
    if (!query.confirm) return this.#completeGet(op, query, result, origin);
    const isValid = this.loads.accepts(query.confirm, keyOf(op), query.tags);
    return { ...missedRead, exactToken: isValid ? query.confirm : '' };
  }

  #completeGet(op: DecodedOp, query: CacheRead, plain: ReadResult, origin: Origin): ReadResult {
    const isExact = query.exact === true;
    const stored = plain.found && (isExact || query.near) ? this.#lookup(op) : undefined;
    const storedTags = tagsOf(stored);
    const stalePeriodMs = isExact ? periodOf(stored, storedTags, query) : undefined;
    const result = extensible(plain);
    result.stalePeriodMs = stalePeriodMs;
    const isFresh =
      plain.found && (plain.ttlMs ?? Infinity) > (stalePeriodMs ?? query.staleWithinMs);
    const needsToken = query.load && (!isFresh || query.staleWithinMs >= ALWAYS_STALE_MS);
    if (needsToken) {
      const client = `${origin.principal} ${origin.address}`;
      result.loadToken = this.loads.issue(keyOf(op), query.tags, client, this.#ports.nowMs());
      result.defaultTtlMs = this.#shard.store.settings().defaultTtlMs || undefined;
      if (!isExact) return result;
      result.exactToken = this.loads.latest();
    }
    if (!query.near || !result.found) return result;
    const reader = this.#shard.access.authorizer(origin);
    const tags = withoutHiddenTag(storedTags).map((tag) =>
      reader?.allows('read', binaryOfText(tag)) === false ? HIDDEN_TAG : tag,
    );
    result.near = encodeNearState({ ...this.head(origin), tags });
    return result;
  }

  #lookup(op: DecodedOp): Stored {
    return this.#shard.store.keyView(0, undefined).lookup(keyOf(op), false);
  }

  /** Called when the shard may have lost keys to another. */
  handedOff(owns: (key: Bytes) => boolean): void {
    this.#handOffs += 1;
    this.loads.tokens.voidKeys((key) => !owns(key));
  }

  stepDown(): void {
    this.#leadership = undefined;
    this.loads.tokens.voidKeys(() => true);
  }

  /** The random part distinguishes a rebuilt cluster, whose terms start again. */
  #epoch(): string {
    const { group, term } = this.#shard;
    this.#leadership ??= Math.floor(this.#ports.random() * 2 ** 32).toString(36);
    return `${group}.${term}.${this.#leadership}`;
  }

  /**
   * Changes are filtered by permission, so a position holds for one principal and policy. It also
   * ends with the leadership and when the shard gives up slots, because changes may then be
   * missing.
   */
  head({ principal }: Origin): NearState {
    const { group, store } = this.#shard;
    const { epoch: feed, offset } = this.#ports.feed.follow();
    const policy = store.accessRevision();
    const epoch = `${this.#epoch()} ${feed} ${this.#handOffs} ${policy} ${principal}`;
    return { group, epoch, offset, tags: [], changes: [], hasGap: false, hasMore: false };
  }

  /**
   * Lists only the keys that the client may read. All tags that it may not read appear as
   * HIDDEN_TAG, as they do on entries, so that it drops those entries without learning the names.
   */
  changesFor(sync: NearSync, origin: Origin): NearState {
    const head = this.head(origin);
    const reader = this.#shard.access.authorizer(origin);
    if (sync.usedKeys.length > 0) this.#markUsed(sync.usedKeys, reader);
    if (isForeign(sync, head)) return { ...head, hasGap: true };
    if (sync.offset === head.offset) return head;
    const prefixes = sync.prefixes.map(binaryOfText);
    const end = Math.min(head.offset, sync.offset + SYNC_CHANGES_MAX);
    const changes: NearChange[] = [];
    let { offset } = sync;
    this.work += (end - offset) / CHANGES_PER_OP;
    for (let bytes = 0; offset < end && bytes < SYNC_BYTES_MAX; offset++) {
      const change = this.#ports.feed.at(offset);
      if (change !== undefined && change.database !== 0) continue;
      if (change === undefined || change.kind === 'flush') return { ...head, hasGap: true };
      const isTag = change.kind === 'tag';
      if (!isTag && !hasPrefix(change.key, prefixes)) continue;
      const mayRead = reader?.allows('read', change.key) ?? true;
      const name = mayRead ? textOfBinary(change.key) : isTag ? HIDDEN_TAG : undefined;
      if (name === undefined) continue;
      changes.push({ name, isTag, offset });
      bytes += change.key.length + CHANGE_OVERHEAD_BYTES;
    }
    this.work += changes.length;
    return { ...head, offset, changes, hasMore: offset < head.offset };
  }

  /** Keys that are served from a client's memory would otherwise be evicted as cold. */
  #markUsed(keys: readonly string[], reader: Reader): void {
    const { store } = this.#shard;
    const view = store.keyView(0, store.hints);
    for (const key of keys.map(binaryOfText)) {
      if (reader?.allows('read', key) ?? true) view.lookup(key, true);
    }
    this.work += keys.length;
  }
}

/** Whether this is the result of `CacheRead.confirm`, which is neither a hit nor a miss. */
export function isConfirmation({ exactToken, loadToken }: ReadResult): boolean {
  return exactToken !== undefined && loadToken === undefined;
}

/** Node.js 20 gives each result a shape of its own if a spread adds the fields, which is slow. */
function extensible(plain: ReadResult): { -readonly [Name in keyof ReadResult]: ReadResult[Name] } {
  return {
    found: plain.found,
    value: plain.value,
    revision: plain.revision,
    version: plain.version,
    ttlMs: plain.ttlMs,
    code: plain.code,
    message: plain.message,
    loadToken: undefined,
    near: undefined,
    exactToken: undefined,
    stalePeriodMs: undefined,
    defaultTtlMs: undefined,
  };
}

function tagsOf(stored: Stored): readonly string[] {
  return stored?.metadata?.().tags ?? [];
}

/**
 * Undefined stands for the reader's period. A kept TTL is assumed to include that if it is longer.
 * A new TTL that leaves no time before a recorded period cancels it.
 */
function periodOf(stored: Stored, tags: readonly string[], query: CacheRead): number | undefined {
  const ttlMs = (): number => stored?.fullTtlMs?.() ?? 0;
  if (hasAssumedStalePeriod(tags)) return query.staleWithinMs < ttlMs() ? undefined : 0;
  const periodMs = stalePeriodOf(tags);
  return periodMs && periodMs >= ttlMs() ? undefined : periodMs;
}

/** Whether the sync's position is not one of this feed. */
export function isForeign(sync: NearSync, head: NearState): boolean {
  return sync.epoch !== head.epoch || sync.offset > head.offset;
}

export function hasPrefix(key: Bytes, prefixes: readonly Bytes[]): boolean {
  for (const prefix of prefixes) if (key.startsWith(prefix)) return true;
  return false;
}

/** Returns undefined if the op's `cacheRead` is invalid. */
function queryOf(op: DecodedOp): (CacheRead & { sync?: NearSync | undefined }) | undefined {
  const query = unlessMalformed(() => decodeCacheRead(op.cacheRead!));
  if (query === undefined || (query.sync !== undefined) !== isNearSync(op)) return undefined;
  const { prefixes = [], usedKeys = [] } = query.sync ?? {};
  if (prefixes.length > NEAR_PREFIXES_MAX || usedKeys.length > NEAR_USED_KEYS_MAX) return undefined;
  return tagsError(query.tags) === undefined ? query : undefined;
}
