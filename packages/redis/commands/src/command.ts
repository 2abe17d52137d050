/**
 * The definition of a command. Routing, permissions, COMMAND, the command list in the docs and the
 * SDK's methods are all derived from it.
 */
import type {
  Bytes,
  CollectionType,
  CommandArgs,
  LentReply,
  LentValue,
  LibraryTable,
  Protocol,
  ReadonlyOrderedMap,
  Reply,
  StringParts,
  ValueType,
} from '@cashe/codec';
import type { ReplyName } from './reply-types.js';
import type { ScriptEngine } from './scripts/script-engine.js';
import type { Speculation } from './scripts/speculation.js';

export interface Command {
  /** In lower case. */
  readonly name: string;
  readonly group: CommandGroup;
  /** One sentence for the docs and the SDK. */
  readonly summary: string;
  /**
   * The arguments, as in `key [NX | XX] <LEFT | RIGHT> member [member ...]`, with `|` between
   * subcommands. The SDK's parameters and options are derived from it.
   */
  readonly syntax: string;
  /** The length of `args`, including the name. -n means at least n. */
  readonly arity: number;
  /** The arity of each subcommand, by its name in lower case, which is `args[1]`. */
  readonly subcommands?: Readonly<Record<string, number>>;
  /**
   * 'write' if the command can write or publish. The leader then evaluates it as part of a log
   * entry.
   */
  readonly access: 'read' | 'write';
  /** The subcommands that only read, although `access` is 'write'. In lower case. */
  readonly readingSubcommands?: readonly string[];
  readonly keys: KeySpec;
  /** The type of a successful reply in RESP3, from which the SDK's return type is derived. */
  readonly reply: ReplyName;
  /**
   * Other replies, by the SDK's name of the option that causes them or by subcommand. The first
   * that matches applies.
   */
  readonly replyWith?: Readonly<Record<string, ReplyName>>;
  /**
   * Returns true if the write reveals nothing of the keys' values, and so needs no read permission.
   */
  readonly isBlind?: (args: CommandArgs) => boolean;
  /** With several shards, the keys may be in different slots; the command then runs per shard. */
  readonly fansOut?: true;
  /** The command covers a whole database, so it runs on every shard. */
  readonly isGlobal?: true;
  /** Scripts may not call the command. */
  readonly isNoScript?: true;
  /** Returns the SHA-1 digest, in lower case, of a script that must already be loaded. */
  readonly scriptOf?: (args: CommandArgs) => Bytes;
  /**
   * For a blocking command, describes the wait; `run` is its non-blocking form, which replies null
   * or NULL_ARRAY if there is nothing. Returns undefined if these arguments do not block. It is
   * called only with arguments that `run` accepts.
   */
  readonly blocking?: (args: CommandArgs) => Blocking | undefined;
  /**
   * `args[0]` is the name as the client wrote it, and the arity has been checked. Throws a
   * CommandError to reply with an error, which discards the command's writes.
   */
  run(context: CommandContext, args: CommandArgs): LentReply;
}

type CommandGroup =
  | ('string' | 'bitmap' | 'generic' | 'hash' | 'set' | 'sorted-set' | 'list' | 'stream')
  | ('hyperloglog' | 'geo')
  | ('scripting' | 'pubsub' | 'transactions' | 'connection' | 'server');

/** The positions of the keys in `args`. A negative `last` counts from the end, where -1 is last. */
export interface KeySpec {
  /** 0 if no key has a fixed position. */
  readonly first: number;
  readonly last: number;
  readonly step: number;
  /**
   * Returns all keys, if their positions depend on the arguments. It must not throw for malformed
   * arguments, which `run` rejects.
   */
  readonly find?: (args: CommandArgs) => readonly Bytes[];
}

export const NO_KEYS: KeySpec = { first: 0, last: 0, step: 0 };
export const ONE_KEY: KeySpec = { first: 1, last: 1, step: 1 };
export const TWO_KEYS: KeySpec = { first: 1, last: 2, step: 1 };
export const ALL_KEYS: KeySpec = { first: 1, last: -1, step: 1 };

export function isWrite({ access, readingSubcommands }: Command, args: CommandArgs): boolean {
  return access === 'write' && !readingSubcommands?.includes(args[1]?.toLowerCase() ?? '');
}

export function keysOf({ keys }: Command, args: CommandArgs): readonly Bytes[] {
  if (keys.find !== undefined) return keys.find(args);
  const found: Bytes[] = [];
  if (keys.first === 0) return found;
  const last = Math.min(keys.last < 0 ? args.length + keys.last : keys.last, args.length - 1);
  for (let at = keys.first; at <= last; at += keys.step) found.push(args[at]!);
  return found;
}

export interface Blocking {
  /** The keys whose change may give the command something to return. */
  readonly keys: readonly Bytes[];
  /** 0 waits forever. */
  readonly timeoutMs: number;
  /** The command takes what it finds, so waiters are woken one at a time. */
  readonly consumes: boolean;
  /** The consumer group from which XREADGROUP takes entries. */
  readonly group?: Bytes;
}

/** The classes of keyspace events, by their letters in `notify-keyspace-events`. */
export type EventClass = 'g' | '$' | 'l' | 's' | 'h' | 'z' | 't' | 'x' | 'e' | 'n';

export interface CommandContext {
  /** The selected database. */
  readonly keyspace: Keyspace;
  /** Needed only by commands whose reply has another shape in RESP3. */
  readonly protocol: Protocol;
  /** Unix time in ms. It is the same for all commands that are evaluated for one log entry. */
  readonly nowMs: number;
  /** The shard's cluster time at `nowMs`. */
  readonly clusterTimeMs: number;
  readonly valueBytesMax: number;
  /** The memory that is left for any command. Infinity if any key can be evicted. */
  readonly bytesLeft: number;
  /** The memory that is left for the consumer of a queue. Infinity if any key can be evicted. */
  readonly consumerBytesLeft: number;
  /** Whether the eviction policy is known to be `lru`. Across shards it is not known. */
  readonly evictsAnyKey: boolean;
  /** Whether the eviction policy is `volatile-lru`. */
  readonly evictsOnlyTtls: boolean;
  readonly scripts: ScriptEngine | undefined;
  /** Announces the call of a function. */
  speculate(): Speculation;
  /** The function libraries, with the changes of all earlier commands. */
  readonly libraries: LibraryTable;
  /** `table` must have a higher version. */
  setLibraries(table: LibraryTable): void;
  /** Whether the keys are divided among shards. */
  readonly isSharded: boolean;
  /** Stops the unit unless it sees all keys. `error` is for a caller that cannot make it so. */
  needsAllShards(error: Bytes): void;
  database(index: number): Keyspace;
  /** Selects a database for the rest of the transaction or script. */
  select(index: number): void;
  /** Returns the number of this shard, then the start and end of each range of slots it owns. */
  shard(): number[];
  /**
   * Counts the first keys that have not changed since a state of this shard. Also returns the name
   * of the committed state, for a later call.
   */
  unchangedSince(state: Bytes, keys: readonly Bytes[]): [count: number, state: Bytes];
  /** Returns the number of this shard, and the `ReadStamp` of the transaction's keys. */
  stamp(): Reply;
  /** The reply of `ARRIVAL_COMMAND`. */
  arrival(tags: readonly Bytes[], revision: number): Reply;
  /** The reply of `cashe.room`. */
  room?(key: Bytes): Reply;
  /**
   * Returns the key's type, revision, size, TTL in ms or -1, and tags; null if it does not exist.
   * It leaves out the tags that the caller may not read.
   * The revision is 0 if the key has a change that is not applied yet.
   */
  describe(key: Bytes): Reply;
  /** Returns a number in [0, 1). */
  random(): number;
  /**
   * Counts work against the budget of the command, transaction or script, and throws
   * when the budget is used up. A step is about 0.2 µs of CPU time. Keyspace methods count their
   * own work.
   */
  charge(steps: number): void;
  /**
   * Throws if a reply cannot hold this many bytes. A command that may return one value many times
   * calls it while it collects them, because they could otherwise exhaust the node's memory.
   */
  expectReply(bytes: number): void;
  /**
   * Must precede slow work that cannot be counted in steps, such as starting the interpreter. It
   * may throw, so that the unit runs again in an announced pause.
   */
  beforeStall(): void;
  /** Records a keyspace event, which is published after the commit. */
  notify(eventClass: EventClass, event: string, key: Bytes, database?: number): void;
  /** Publishes after the commit. Returns the number of subscribers. */
  publish(channel: Bytes, message: Bytes, isSharded: boolean): number;
  /** Raises the entry's log format. Throws an error naming `feature` if a member lacks it. */
  requireFormat(format: number, feature: string): void;
  /** Whether the caller may read a key that the command has not declared. */
  mayRead(key: Bytes): boolean;
  /** Throws a NOPERM error unless the caller may write every key. */
  authorizeGlobalWrite(): void;
  /** Starts watching a key, and returns the token for `CommandUnit.watches`. */
  watch(key: Bytes): Bytes;
  /**
   * Runs a command for a script, with all checks. Errors are returned as replies, except for a
   * LimitError: it is thrown, and must end the script. `isProtected` is true within `pcall`.
   */
  call(args: CommandArgs, options: CallOptions, isProtected?: boolean): Reply;
}

export interface CallOptions {
  readonly protocol: Protocol;
  readonly isReadOnly: boolean;
  /** The call is not a script's, so MONITOR does not show it. */
  readonly isInternal?: boolean;
}

/**
 * A Unix time in ms, or:
 * - `default`: `cache.default_ttl_ms`, which normally means no expiry.
 * - `keep`: keep the TTL and the tags of an existing string; otherwise like `default`.
 */
export type Expiry = number | 'default' | 'keep';

/**
 * One database, with the writes of all earlier commands. Methods that expect a type throw the
 * WRONGTYPE error for a key of another type.
 */
export interface Keyspace {
  readonly index: number;
  /** Returns undefined if the key does not exist. Does not count as a use of the key. */
  type(key: Bytes): ValueType | undefined;
  /** Marks the key as recently used. Returns whether it exists. */
  touch(key: Bytes): boolean;
  get(key: Bytes): Bytes | undefined;
  /** Like `get`, for a value that goes into the reply unchanged. */
  lend(key: Bytes): LentValue | undefined;
  /** Like `get`, in constant time and valid until the next write. A missing key counts as ''. */
  parts(key: Bytes): StringParts;
  /** Stores a string, replacing a key of any type. An expiry in the past deletes the key. */
  put(key: Bytes, value: Bytes, expiry: Expiry): void;
  /** Overwrites part of a string, which is created or padded with zeros if needed. */
  patch(key: Bytes, offset: number, bytes: Bytes): void;
  /** Returns whether the key existed. */
  delete(key: Bytes): boolean;
  /** Returns a Unix time in ms, 0 if the key does not expire, or undefined if it does not exist. */
  expiresAt(key: Bytes): number | undefined;
  /** Sets the expiry of an existing key; undefined removes it. A past time deletes the key. */
  expire(key: Bytes, atMs: number | undefined): void;
  /** Replaces `to` with a copy of the existing key, including its expiry, in O(1) time. */
  copy(key: Bytes, to: Bytes, database: number): void;
  /** Replaces a key's invalidation tags with distinct `tags`. Returns whether the key exists. */
  tag(key: Bytes, tags: readonly string[]): boolean;
  /**
   * Opens a collection for the current command. A missing key is an empty collection; the first
   * `put` creates the key, and a collection that is empty after the command is deleted.
   */
  collection(key: Bytes, type: CollectionType): Collection;
  /** The bytes that the key counts against `cache.max_bytes`, or undefined if it does not exist. */
  memoryBytes(key: Bytes): number | undefined;
  /** Like `KeyView.scan`, but returns only the keys that the caller may read. */
  scan(
    cursor: number,
    count: number,
    prefix?: Bytes,
  ): { readonly cursor: number; readonly keys: Bytes[] };
  /**
   * Like `type`, for an `isGlobal` command. The key may be in any slot, and counts as missing if it
   * belongs to another shard or the caller may not read it.
   */
  peek(key: Bytes): ValueType | undefined;
  size(): number;
  flush(): void;
  /** Exchanges all keys with those of another database. The caller must be allowed every key. */
  swap(database: number): void;
}

export interface Collection extends ReadonlyOrderedMap {
  lend(element: Bytes): LentValue | undefined;
  /** Like `range`, but keeps no copy of the whole range. `visit` must not change the collection. */
  forEach(start: number, end: number, visit: (element: Bytes, value: Bytes) => void): void;
  /** Like `range`, but charges less work: for elements that are only compared, not returned. */
  skim(start: number, end: number): Bytes[];
  /** Adds the element or replaces its value. Returns true if it was added. See `isQuietEffect`. */
  put(element: Bytes, value: Bytes, isQuiet?: boolean): boolean;
  /** Returns whether the element existed. */
  delete(element: Bytes): boolean;
  /** Deletes the elements at positions `start` up to but excluding `end`, in O(log n) time. */
  deleteRange(start: number, end: number): void;
}
