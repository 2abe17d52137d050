/** The public types of watches and subscriptions, and the rules for their options. */

import { type CasheError, type OptionRules, type OptionTable, rule } from '@cashe/engine/api';
import {
  bound,
  type CallOptions,
  callRules,
  flag,
  format,
  ranges,
  signal,
  table,
  waits,
} from '../calls/options.js';
import type { ValueFormat } from '../calls/values.js';

/** Selects the keys to watch. The default is all keys. */
export interface WatchOptions<F extends ValueFormat> {
  /** Watches only this key. */
  readonly key?: string | undefined;
  /** Watches only keys that start with this prefix. */
  readonly prefix?: string | undefined;
  /** The start of the watched range, inclusive. */
  readonly start?: string | undefined;
  /** The end of the watched range, exclusive. */
  readonly end?: string | undefined;
  /** Includes the key's previous value in each event. */
  readonly previousValues?: boolean | undefined;
  /** Resumes from the `position` of an earlier watch of the same keys. Default: starts now. */
  readonly after?: string | undefined;
  /** Ends the watch, and any `for await` loop over it. */
  readonly signal?: AbortSignal | undefined;
  /** The type in which values are returned. Default: the `values` option of `connect`. */
  readonly as?: F | undefined;
}

interface ChangedKey<V> {
  readonly key: string;
  /** The revision of this change. It increases with every change of the key. */
  readonly revision: number;
  /** The revision of the previous value, or 0 if the key did not exist. */
  readonly previousRevision: number;
  /** The previous value, if the watch has `previousValues` and that value decodes. */
  readonly previousValue: V | undefined;
}

export type WatchEvent<V> =
  | (ChangedKey<V> & {
      readonly kind: 'set';
      readonly value: V;
      /** Present if a collection was changed, in which case `value` is empty. */
      readonly type?: 'hash' | 'set' | 'zset' | 'list' | 'stream';
      readonly version: number;
      /** The key's TTL in ms, or undefined if it does not expire. */
      readonly ttlMs: number | undefined;
    })
  /**
   * `evict`: the key was removed to free capacity. `invalidate`: one of its tags was invalidated.
   */
  | (ChangedKey<V> & {
      readonly kind: 'delete' | 'expire' | 'evict' | 'clear' | 'invalidate';
    })
  /** A value was written that does not decode. The watch goes on. */
  | (ChangedKey<V> & { readonly kind: 'invalid'; readonly error: CasheError })
  /**
   * Some changes were missed, so re-read the keys that you need. Either the server no longer had
   * them (`compacted`), or the application consumed events too slowly (`overflow`).
   */
  | { readonly kind: 'gap'; readonly reason: 'compacted' | 'overflow' };

/** The events of a watch, for use with `for await`. Exiting the loop ends the watch. */
export interface Watching<V> extends AsyncIterableIterator<WatchEvent<V>, undefined> {
  /**
   * Resolves once the watch is established. Every later change is reported. To keep a copy of the
   * keys, use a namespace's `live` instead.
   */
  readonly ready: Promise<void>;
  /**
   * A resume token for the `after` option, which points after the last consumed event. Empty until
   * the watch is ready.
   */
  readonly position: string;
  /**
   * Milliseconds since a node last reported an event or progress. Infinity until the watch is
   * ready.
   */
  readonly silentMs: number;
  [Symbol.asyncDispose](): Promise<void>;
}

/** `timeoutMs` limits each wait during the first load. `signal` also closes the map later. */
export interface LiveOptions extends CallOptions {
  /** Includes only the keys that start with this prefix. They keep it in the map. */
  readonly prefix?: string | undefined;
}

/**
 * A copy of a namespace's values that follows their changes. No key goes back to an older state.
 * Until it is closed, it reconnects by itself and keeps the process alive.
 */
export interface LiveMap<V> extends ReadonlyMap<string, V> {
  /**
   * False while the map has lost contact with the cluster or loads its values again, and after it
   * has ended. It then keeps its last complete state.
   */
  readonly isLive: boolean;
  /** The error that has ended the map permanently, such as a revoked permission. */
  readonly failure: CasheError | undefined;
  /** The keys whose values do not decode. They are absent from the map. */
  readonly errors: ReadonlyMap<string, CasheError>;
  /**
   * Calls the listener with the keys that have changed, or with all old and new keys after the
   * values were loaded again. Returns a function that removes it.
   */
  onChange(listener: (keys: readonly string[]) => void): () => void;
  /**
   * Calls the listener when contact is lost or regained, and when `failure` is set. Returns a
   * function that removes it.
   */
  onStatus(listener: (isLive: boolean) => void): () => void;
  /** Stops following the changes. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** One or several channels or patterns. Strings are encoded as UTF-8. */
export type ChannelNames = string | Uint8Array | readonly (string | Uint8Array)[];

export interface SubscribeOptions<F extends ValueFormat> {
  readonly channels?: ChannelNames | undefined;
  /** Glob patterns, such as `news.*`. */
  readonly patterns?: ChannelNames | undefined;
  /** The channels of `spublish`, which are a separate namespace. */
  readonly shardChannels?: ChannelNames | undefined;
  /** Ends the subscription, and any `for await` loop over it. */
  readonly signal?: AbortSignal | undefined;
  /** The type in which messages are returned. Default: the `values` option of `connect`. */
  readonly as?: F | undefined;
}

/** Options that name something to subscribe to. */
export type SubscribeTarget =
  | { readonly channels: ChannelNames }
  | { readonly patterns: ChannelNames }
  | { readonly shardChannels: ChannelNames };

export type SubscriptionEvent<V> =
  /** A message arrives once for each channel and pattern of the subscription that matches it. */
  | {
      readonly kind: 'message';
      readonly channel: string;
      /** Present if the channel is not valid UTF-8, so that `channel` only approximates it. */
      readonly binaryChannel?: Uint8Array;
      /** The pattern that matched, if any. */
      readonly pattern: string | undefined;
      /** Whether the message was sent with `spublish`. */
      readonly shard: boolean;
      readonly message: V;
    }
  /**
   * Messages may have been missed, so re-read the state that they announce. Either a node or a
   * connection failed (`interrupted`), or the application consumed them too slowly (`overflow`).
   */
  | { readonly kind: 'gap'; readonly reason: 'interrupted' | 'overflow' };

/** The events of a subscription, for use with `for await`. Exiting the loop ends it. */
export interface Subscription<V> extends AsyncIterableIterator<SubscriptionEvent<V>, undefined> {
  /**
   * Resolves once the subscription is in effect. Every message that is published later, through any
   * node, is delivered or else covered by a gap.
   */
  readonly ready: Promise<void>;
  /** Ends the subscription, and discards the events that were not consumed. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

const watch: OptionRules<WatchOptions<ValueFormat>> = {
  key: bound,
  prefix: bound,
  start: bound,
  end: bound,
  previousValues: flag,
  after: bound,
  signal,
  as: format,
};
const live: OptionRules<LiveOptions> = { ...callRules, prefix: bound };
const names = rule('a string, a Uint8Array or an array of them', (value) =>
  [value].flat().every((name) => typeof name === 'string' || name instanceof Uint8Array),
);
const subscribe: OptionRules<SubscribeOptions<ValueFormat>> = {
  channels: names,
  patterns: names,
  shardChannels: names,
  signal,
  as: format,
};

type StreamTableName = 'watch' | 'live' | 'publish' | 'subscribe';

export const streamTables: Readonly<Record<StreamTableName, OptionTable>> = {
  watch: table('watch', watch, ranges),
  live: table('live', live, ranges),
  publish: table('publish', callRules, waits),
  subscribe: table('subscribe', subscribe, "{ patterns: ['news.*'] }"),
};
