/** What the evaluator needs from the node and from the caller. */

import type {
  Bytes,
  CommandArgs,
  Digest,
  KeyGroups,
  KeyPage,
  KeyView,
  NewEffect,
  Reply,
  ShardReply,
  StoredValue,
  UsedKey,
} from '@cashe/codec';
import type { EventClass } from '../command.js';
import type { ScriptEngine } from '../scripts/script-engine.js';
import type { LoadObserver } from './invalidations.js';

export interface Environment {
  readonly view: KeyView;
  /** Unix time minus cluster time, in whole ms. */
  readonly wallOffsetMs: number;
  readonly defaultTtlMs: number;
  readonly valueBytesMax: number;
  /** The number of this group. The default is 0. */
  readonly group?: number;
  /** Returns a text that is the same on all replicas, and identifies the shard and its keys. */
  readonly layout?: () => Bytes;
  /** Whether this group serves the slot. Undefined while the cluster has one shard. */
  readonly ownsSlot: ((slot: number) => boolean) | undefined;
  /**
   * Called when a command, transaction or script was atomic across several slots, which only works
   * while the cluster has one shard. If undefined, such use is not detected.
   */
  readonly onSpannedSlots: (() => void) | undefined;
  /** Set on the coordinator, whose view has the keys of all shards. */
  readonly gathering?: {
    /** Called for each COPY effect, because it may cross shards. `charge` counts work. */
    copied(effect: NewEffect, value: StoredValue, charge: (steps: number) => void): void;
    /** Runs a script's call. It may return another reply in a pass that will be discarded. */
    call(args: CommandArgs, run: () => Reply, charge: (steps: number) => void): Reply;
    /** The owners of all slots, or none in a pass that will be discarded. */
    shards(): readonly ShardView[];
  };
  /** The default is no key groups. */
  readonly keySlots?: {
    readonly groups: KeyGroups;
    /** Whether the key is unavailable, because it is joining or leaving a group. */
    isChanging(key: Bytes, database: number): boolean;
  };
  /** See `epochsAgree`. */
  readonly keyEpoch?: number;
  /** Set while the cluster has one shard, and on the coordinator. */
  readonly keyObserver?: KeyObserver | undefined;
  /** Called when a command or script needs another shard for lack of a key group. */
  readonly onCrossSlot?: () => void;
  /** Called after a unit with so many keys that repeating it would take long. */
  readonly onManyKeys?: () => void;
  readonly loads?: LoadObserver | undefined;
  readonly scripts: ScriptEngine | undefined;
  /** Without it, the replies that a sender in another process holds are logged all the same. */
  readonly digest?: Digest | undefined;
  readonly watches: WatchedKeys;
  readonly backlog: Backlog;
  /** Whether keyspace events are collected. */
  readonly wantsEvents: boolean;
  /** Set while a client runs MONITOR. Returns the line for a command that a script calls. */
  readonly describeCall?: ((database: number, args: CommandArgs) => Bytes) | undefined;
  /** Returns the id of a member that cannot apply the log format, if there is one. */
  readonly outdatedMember?: (format: number) => string | undefined;
  /** Counts the subscriptions that a message to the channel would reach. */
  subscribers(channel: Bytes, isSharded: boolean): number;
  random(): number;
  /** Counts a cache hit or miss. */
  looked(found: boolean, storedKey: Bytes): void;
}

/** One shard's part of the view. Keys are in their stored form. */
export interface ShardView extends Omit<ShardReply, 'reply'> {
  owns(key: Bytes): boolean;
  size(database: number): number;
  scan(database: number, cursor: number, count: number, prefix: Bytes): KeyPage;
  /** On the coordinator: returns false, and discards the unit, if KEYS would take too long. */
  mayList?(database: number): boolean;
  /** On the coordinator: hides the shard's keys from later units, if the current one succeeds. */
  flush?(flushBits: number): void;
}

/** Learns which keys are used together. */
export interface KeyObserver {
  /** Commands within one of these groups need not be reported. */
  readonly groups: KeyGroups;
  /** A command has used keys that `groups` do not keep together. */
  usedTogether(keys: readonly UsedKey[]): void;
  /** No group can help a command. `failure` is printable ASCII, in the form `kind: example`. */
  needsOneShard(failure: string): void;
}

/** What the leader remembers between rounds about a cache that is nearly full. */
export interface Backlog {
  /** A push to a list was rejected, or a consumer has taken from one. */
  fillsCache: boolean;
  /** Absent if the shard's budget is fixed. */
  readonly loans?: MemoryLoans;
}

export interface Usage {
  readonly bytes: number;
  readonly entries: number;
}

/** How a shard gets memory that its nodes' other shards have. */
export interface MemoryLoans {
  /** The most by which the shard's limit could rise. */
  readonly borrowableBytes: number;
  /**
   * Returns true if the shard's writes now wait for a larger budget. The round so far adds `added`,
   * and `required` must fit beside the stored keys that cannot be evicted.
   */
  holdsRound(added: Usage, required: Usage): boolean;
  /** Returns true if the writes now wait, because `added` would evict keys with unlogged reads. */
  holdsForReads(added: Usage): boolean;
}

/** What has happened to a watched key. `changed` and `unchanged` are both certain. */
export type WatchState = 'changed' | 'unchanged' | 'unknown';

/** The leader's registry of the keys that clients WATCH, in the form that `storedKeyOf` returns. */
export interface WatchedKeys {
  /** Starts watching the key. Returns an id of the registration (a stamp), which has no spaces. */
  register(key: Bytes): Bytes;
  /**
   * Whether the key has been written since `register` returned `stamp`. A removal need not count,
   * because the caller compares the key's existence.
   */
  stateOf(key: Bytes, stamp: Bytes): WatchState;
}

/**
 * A message, keyspace event or line of MONITOR, to send once its command's log entry has committed.
 */
export type Publication =
  | { readonly kind: 'call'; readonly line: Bytes }
  | {
      readonly kind: 'message';
      readonly channel: Bytes;
      readonly message: Bytes;
      readonly isSharded: boolean;
    }
  | {
      readonly kind: 'event';
      readonly eventClass: EventClass;
      readonly event: string;
      readonly database: number;
      readonly key: Bytes;
    };
