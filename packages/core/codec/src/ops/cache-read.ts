/**
 * What read-through caching and near caches add to reads. The fields are documented in kv.proto,
 * and the protocol in docs/internals/caching.md.
 */
import { encodeCacheRead } from './gen/values.js';
import { type Op, opFor } from './ops.js';

export interface CacheRead {
  readonly load: boolean;
  readonly tags: readonly string[];
  readonly staleWithinMs: number;
  readonly near: boolean;
  readonly exact?: boolean | undefined;
  readonly confirm?: string | undefined;
}

export interface NearSync {
  readonly epoch: string;
  readonly offset: number;
  readonly prefixes: readonly string[];
  readonly usedKeys: readonly string[];
}

export interface NearChange {
  readonly name: string;
  readonly isTag: boolean;
  readonly offset: number;
}

export interface NearState {
  readonly group: number;
  readonly epoch: string;
  readonly offset: number;
  readonly tags: readonly string[];
  readonly changes: readonly NearChange[];
  readonly hasGap: boolean;
  readonly hasMore: boolean;
  readonly hasLease?: boolean | undefined;
}

/** Stands for every tag that the client may not read. No real tag is empty. */
export const HIDDEN_TAG = '';
export const NEAR_PREFIXES_MAX = 64;
export const NEAR_USED_KEYS_MAX = 1024;

/** As `staleWithinMs`, asks for a load token even if the entry is fresh. */
export const ALWAYS_STALE_MS: number = Number.MAX_SAFE_INTEGER;

export const nearRead: CacheRead = { load: false, tags: [], staleWithinMs: 0, near: true };

export function cacheGet(key: string, read: CacheRead): Op {
  return withCacheRead(opFor.get(key), encodeCacheRead(read));
}

/** Returns the shard that has issued a load token. */
export function groupOfToken(token: string): number {
  return Number.parseInt(token, 10);
}

/**
 * Returns a copy of the `set` with these tags and a load token. On Node.js 20, a spread that adds a
 * field gives each op a shape of its own, which slows every function that handles ops.
 */
export function loadedSet(op: Op, tags: readonly string[], loadToken: string): Op {
  return {
    kind: op.kind,
    key: op.key,
    value: op.value,
    ttlMs: op.ttlMs,
    keepTtl: op.keepTtl,
    noTtl: op.noTtl,
    ifAbsent: op.ifAbsent,
    ifPresent: op.ifPresent,
    ifRevision: op.ifRevision,
    returnPrevious: op.returnPrevious,
    clearing: op.clearing,
    lock: op.lock,
    tags,
    loadToken,
  };
}

/** `routingKey` selects the shard, and is not read. */
export function nearSync(routingKey: string, sync: NearSync): Op {
  const read = { load: false, tags: [], staleWithinMs: 0, near: true, sync };
  return withCacheRead(opFor.has(routingKey), encodeCacheRead(read));
}

export function isNearSync({ cacheRead, kind }: Op): boolean {
  return kind === 'has' && cacheRead !== undefined;
}

/** Changes the op, because a spread would cost as much as the rest of a hit. */
function withCacheRead(op: Op & { cacheRead?: Uint8Array | undefined }, bytes: Uint8Array): Op {
  op.cacheRead = bytes;
  return op;
}

// A source tag marks a cached result that a data source, such as a database, keeps up to date.
// The source sends each invalidation once, so such results must not come back from the past.
const SOURCE_MARK = ':<source>';

export function sourceTag(functionName: string, source: string): string {
  return functionName + SOURCE_MARK + source;
}

/** Returns the name of the data source that the tag stands for, if it stands for one. */
export function sourceIn(tag: string): string | undefined {
  const at = tag.indexOf(SOURCE_MARK);
  return at < 0 ? undefined : tag.slice(at + SOURCE_MARK.length);
}
