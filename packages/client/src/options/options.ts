import type { ValueFormat } from '../api/values.js';
import type { StandardSchema } from '../codecs/standard-schema.js';
import type { CoreOptions } from '../core/index.js';
import type { TlsOptions } from '../transport/tls-source.js';
import type { TokenSource } from '../transport/token.js';

/** How to reach the cluster and what to expect of it. */
export interface ConnectOptions<F extends ValueFormat = ValueFormat> {
  /** `host:port` of any nodes; the others are learned from them. */
  readonly endpoints?: readonly string[] | undefined;
  /** Instead: a founders' file (JSON or YAML with `cluster.genesis`), as the nodes are given. */
  readonly config?: string | undefined;
  /** How values come out where a call does not say; default `string`. */
  readonly values?: F | undefined;
  /** Time a call may take where it does not say; default 5,000. */
  readonly timeoutMs?: number | undefined;
  /** Time `connect` waits for the first node, which may be starting; default 5,000. */
  readonly connectTimeoutMs?: number | undefined;
  /**
   * `true`: `connect` waits for no node. The client goes on trying until it is closed, and calls
   * wait for a node by their own deadlines.
   */
  readonly lazy?: boolean | undefined;
  /**
   * `true`: a cache that is away does not stop the program. Reads are then as if there were no
   * value, and `getOrSet` loads. Writes fail as ever.
   */
  readonly failOpen?: boolean | undefined;
  /**
   * When calls have waited for so long and none had an answer, further ones fail at once, but for
   * one now and then that tries; default: never, and 1,000 with `failOpen`.
   */
  readonly breakAfterMs?: number | undefined;
  /** Refuse any other cluster; default: the cluster of the first node that answers. */
  readonly clusterId?: string | undefined;
  /** Free text for the nodes' logs, at most 64 bytes. */
  readonly clientName?: string | undefined;
  /** `true`: TLS, with the authorities that Node.js trusts; `false` or nothing: plain text. */
  readonly tls?: TlsOptions | boolean | undefined;
  /**
   * Bearer token that says who the client is; it wins over a certificate. Without `tls` it travels
   * in plain text.
   */
  readonly token?: TokenSource | undefined;
  /** Ops that may wait to be sent; beyond it a call fails with RESOURCE_EXHAUSTED. */
  readonly waitingOpsMax?: number | undefined;
  /** Bytes of ops that may wait to be sent; beyond it a call fails with RESOURCE_EXHAUSTED. */
  readonly waitingBytesMax?: number | undefined;
  /** Time `close` gives to calls under way and to closing the sessions; default 2,000. */
  readonly closeTimeoutMs?: number | undefined;
  /** Bounds and times that rarely need a change. */
  readonly tuning?:
    | Partial<
        Pick<
          CoreOptions,
          | 'linksMax'
          | 'gatherMs'
          | 'sweepMs'
          | 'silenceMs'
          | 'silenceMaxMs'
          | 'reconnectMinMs'
          | 'reconnectMaxMs'
          | 'resendMinMs'
          | 'resendMaxMs'
        >
      >
    | undefined;
}

export interface CallOptions {
  /** The promise settles by then; default 5,000 or what `connect` was given. */
  readonly timeoutMs?: number | undefined;
  /** Settles the promise early. A write that was sent may still take effect: UNKNOWN_OUTCOME. */
  readonly signal?: AbortSignal | undefined;
}

export interface ReadOptions extends CallOptions {
  /**
   * `linearizable` (default): sees every write that was answered before, and this client's own
   * earlier calls. `stale`: answered by whatever node is near, from what it has applied.
   */
  readonly consistency?: 'linearizable' | 'stale' | undefined;
  /** While no node answers, it is as if there were no value; default: what `connect` was given. */
  readonly failOpen?: boolean | undefined;
}

/** Of calls that answer with values. */
export interface Formatted<F extends ValueFormat> {
  /** How the value comes out of this call. */
  readonly as?: F | undefined;
}

export interface GetOptions<F extends ValueFormat> extends ReadOptions, Formatted<F> {}

/** Which keys, in the order of their UTF-8 bytes; without any of it all of them. */
export interface CountOptions extends CallOptions {
  /** Only keys that begin with it. */
  readonly prefix?: string | undefined;
  /** From this key on. */
  readonly start?: string | undefined;
  /** Only keys before this one. */
  readonly end?: string | undefined;
}

/** Either `prefix` or `all`: nobody clears everything by a prefix that happens to be missing. */
export interface ClearOptions extends CallOptions {
  /** Only keys that begin with it. */
  readonly prefix?: string | undefined;
  /** Every key there is. */
  readonly all?: boolean | undefined;
  /** Hears how many keys are removed, after each portion. */
  readonly onProgress?: ((removed: number) => void) | undefined;
}

export interface ScanOptions<F extends ValueFormat> extends CountOptions {
  /**
   * Keys with this somewhere behind the prefix are shown as one folder, up to and with it: so `/`
   * lists one level.
   */
  readonly delimiter?: string | undefined;
  /** Without values, which are then empty. */
  readonly keysOnly?: boolean | undefined;
  /** How the values come out of this call. */
  readonly as?: F | undefined;
}

/** Which keys are watched; without `key`, `prefix` and the rest all of them. */
export interface WatchOptions<F extends ValueFormat> {
  /** Only this key. */
  readonly key?: string | undefined;
  /** Only keys that begin with it. */
  readonly prefix?: string | undefined;
  /** From this key on. */
  readonly start?: string | undefined;
  /** Only keys before this one. */
  readonly end?: string | undefined;
  /** Events tell the value that was there before, too. */
  readonly previousValues?: boolean | undefined;
  /** The `position` of an earlier watch of the same keys, to go on there; default: now. */
  readonly after?: string | undefined;
  /** Ends the watch, and a loop over it. */
  readonly signal?: AbortSignal | undefined;
  /** How the values come out. */
  readonly as?: F | undefined;
}

interface ChangedKey<V> {
  readonly key: string;
  /** Rising with every change of the key. */
  readonly revision: number;
  /** Revision of the value that was there; 0: there was none. */
  readonly previousRevision: number;
  /** That value, if it was asked for. */
  readonly previousValue: V | undefined;
}

export type WatchEvent<V> =
  | (ChangedKey<V> & {
      readonly kind: 'set';
      readonly value: V;
      readonly version: number;
      /** The time to live that it has; undefined: it does not expire. */
      readonly ttlMs: number | undefined;
    })
  /** Evicted: it made room for others. Invalidated: one of its tags was. */
  | (ChangedKey<V> & {
      readonly kind: 'delete' | 'expire' | 'evict' | 'clear' | 'invalidate';
    })
  /**
   * Changes before the next event were missed: read what you need of the keys again. They were too
   * old (`compacted`), or events were taken too slowly (`overflow`).
   */
  | { readonly kind: 'gap'; readonly reason: 'compacted' | 'overflow' };

/** The events of a watch, for `for await`; leaving the loop ends it. */
export interface Watching<V> extends AsyncIterableIterator<WatchEvent<V>, undefined> {
  /**
   * Resolves once the watch stands: from then on no change is missed. So what is read after it,
   * with the events, is the latest state.
   */
  readonly ready: Promise<void>;
  /** Where it stands behind the events taken so far, for `after`; empty before it is ready. */
  readonly position: string;
  /** Since when no node has said how far the events go, ms; Infinity before it is ready. */
  readonly silentMs: number;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface TouchOptions extends CallOptions {
  /** Time to live from now on, an integer of ms from 1; null: the key does not expire. */
  readonly ttlMs: number | null;
}

export interface Expiry {
  /**
   * Time to live, an integer of ms from 1; null: the key does not expire. Without it neither,
   * unless the cluster has a `cache.default_ttl_ms`.
   */
  readonly ttlMs?: number | null | undefined;
  /** Keep the expiry the key has; not together with ttlMs. */
  readonly keepTtl?: boolean | undefined;
}

export interface Tagged {
  /**
   * What the key has in common with others: `invalidateTag` lets all of them go. Up to 8, instead
   * of those that the key had.
   */
  readonly tags?: readonly string[] | undefined;
}

/** At most one of these. */
export interface Condition {
  /** Write only when there is no such key. */
  readonly ifAbsent?: boolean | undefined;
  /** Write only when there is such a key. */
  readonly ifPresent?: boolean | undefined;
  /** Write only when this revision wrote the value that is there; 0: when there is none. */
  readonly ifRevision?: number | undefined;
}

/** Of writes; it takes the right to read the key, too. */
export interface Previously {
  /** Answer with the value that was there, also when a condition does not hold. */
  readonly returnPrevious?: boolean | undefined;
}

/** As `Previously`, where the type of the answer depends on it. */
export interface ReturnPrevious {
  readonly returnPrevious: true;
}

export interface SetOptions<F extends ValueFormat = ValueFormat>
  extends CallOptions,
    Expiry,
    Condition,
    Previously,
    Tagged,
    Formatted<F> {}

export interface DeleteOptions<F extends ValueFormat = ValueFormat>
  extends DeleteManyOptions<F>,
    Pick<Condition, 'ifRevision'> {}

export interface DeleteManyOptions<F extends ValueFormat = ValueFormat>
  extends CallOptions,
    Previously,
    Formatted<F> {}

/** A key to remove, with options of its own. */
export interface DeleteEntry {
  readonly key: string;
  /** Remove only the value that this revision wrote. */
  readonly ifRevision?: number | undefined;
}

/** `N`: what it counts with. */
export interface IncrementOptions<N extends number | bigint = number> extends CallOptions {
  /** The count of a key that does not exist; default 0. */
  readonly initial?: N | undefined;
  /** A sum below it changes nothing; default: the least number that is exact, or has 64 bits. */
  readonly min?: N | undefined;
  /** A sum above it changes nothing; default: the largest such number. */
  readonly max?: N | undefined;
  /** Time to live of a key that is made; as for `set`. One that exists keeps what it has. */
  readonly ttlMs?: number | null | undefined;
  /** `ttlMs` is for a key that exists, too. */
  readonly renewTtl?: boolean | undefined;
}

export interface IncrementResult<N extends number | bigint = number> {
  /** The sum; the count as it was when the sum is out of bounds. */
  readonly count: N;
  /** False: the sum was out of bounds, and nothing was written. */
  readonly applied: boolean;
  /** What is left of the key's time to live; undefined: it does not expire. */
  readonly ttlMs: number | undefined;
}

/** What `load` brings; undefined is not kept. */
export type Loaded = string | Uint8Array | undefined;
export type Load = (key: string) => Loaded | Promise<Loaded>;

export interface GetOrSetOptions extends CallOptions, Tagged {
  /**
   * `cluster`: one process loads at a time, and the others wait for what it brings. Without it one
   * load per key runs in each client.
   */
  readonly lock?: 'cluster' | undefined;
  /** While no node answers, it loads, and keeps nothing; default: what `connect` was given. */
  readonly failOpen?: boolean | undefined;
  /** Of the value that is loaded; as for `set`. */
  readonly ttlMs?: number | null | undefined;
  /** So long after its time a value still answers, while the next one is loaded. */
  readonly staleWhileRevalidateMs?: number | undefined;
  /** So long after its time a value still answers when the next one cannot be loaded. */
  readonly staleIfErrorMs?: number | undefined;
}

export interface LockOptions extends CallOptions {
  /**
   * So long it stays with a holder that is not heard of any more; default 10,000. A holder that is
   * there renews it three times in that.
   */
  readonly ttlMs?: number | undefined;
}

/** Somebody's right to do something alone, as long as `signal` is not aborted. */
export interface Lock {
  readonly key: string;
  /**
   * Higher than that of every earlier holder. What refuses lower ones than it has seen is safe from
   * a holder that was suspended, and goes on before it hears that its time was over.
   */
  readonly token: number;
  /** Aborted before anybody else can hold the lock, also by `release`. */
  readonly signal: AbortSignal;
  /** Gives it back; false: it was lost before. */
  release(): Promise<boolean>;
  /** Gives it back at the end of an `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** The right to lead, as long as `signal` is not aborted. */
export type Leadership = Pick<Lock, 'key' | 'token' | 'signal'>;

export interface ElectOptions {
  /** Who stands for election, as `elected` tells others; default: host name and process id. */
  readonly candidate?: string | undefined;
  /** So long nobody leads after a leader died; default 10,000. */
  readonly ttlMs?: number | undefined;
  /** Ends it: whoever leads stops and hands over. So does closing the client. */
  readonly signal?: AbortSignal | undefined;
}

/** How the values of a namespace become bytes, and back; throws for what it cannot take. */
export interface ValueCodec<T, Given = T> {
  encode(value: Given): string | Uint8Array;
  decode(bytes: Uint8Array): T;
}

/** `Given`: what is written, where a schema reads it as something else. */
export interface NamespaceOptions<T, Given = T> {
  /** Default: JSON. */
  readonly codec?: ValueCodec<T, Given> | undefined;
  /** Checks every value, written or read: any validator with the Standard Schema interface. */
  readonly schema?: StandardSchema<Given, T> | undefined;
  /** Time to live of what is written without one; as for `set`. */
  readonly ttlMs?: number | null | undefined;
}

/** What a write found. */
export interface Previous<V> {
  readonly value: V;
  /** Revision of the write that wrote it. */
  readonly revision: number;
}

export interface DeleteResult<V> {
  /** Whether something was removed. */
  readonly applied: boolean;
  /** Undefined: there was no such key. */
  readonly previous: Previous<V> | undefined;
}

export interface SetResult<V = unknown> {
  /** Group-wide, rising with every change. Not applied: that of the value there; 0: none is. */
  readonly revision: number;
  /** False: the condition did not hold, and nothing was written. */
  readonly applied: boolean;
  /** With `returnPrevious`: what was there; undefined: there was no such key. */
  readonly previous?: Previous<V> | undefined;
}

/** A value and what is known about its key. */
export interface Entry<V> {
  readonly value: V;
  /** Revision of the write that wrote the value. */
  readonly revision: number;
  /** The key's own counter: 1 when created, one more with each write. */
  readonly version: number;
  /** What is left of its time to live; undefined: it does not expire. */
  readonly ttlMs: number | undefined;
}

export interface ScannedEntry<V> extends Entry<V> {
  readonly key: string;
  /** `key` is what the keys of a folder begin with; the rest is empty or 0. */
  readonly isFolder: boolean;
}

export interface SetEntry extends Expiry, Condition, Previously, Tagged {
  readonly key: string;
  readonly value: string | Uint8Array;
}

/** A Map, an object, or any iterable of pairs or of `{ key, value, ttlMs }`. */
export type SetEntries =
  | Iterable<readonly [string, string | Uint8Array] | SetEntry>
  | Readonly<Record<string, string | Uint8Array>>;
