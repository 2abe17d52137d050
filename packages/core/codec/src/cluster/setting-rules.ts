/**
 * The declarations of the replicated settings. Their types, defaults, validation, form in log
 * entries, snapshots, digests and JSON, config options, `cashe config` keys and Redis parameters
 * are all derived from them. docs/contributing/extending.md describes how to add one.
 */
import {
  INTEGER_MAX,
  PAYLOAD_BYTES_LIMIT,
  SESSION_WINDOW_DEFAULT,
  SESSION_WINDOW_MAX,
  VALUE_BYTES_MAX_DEFAULT,
  VALUE_BYTES_MAX_LIMIT,
  VALUE_BYTES_MAX_MIN,
} from '../limits.js';
import { KeyGroups, type SlotHash } from './key-groups.js';
import { decodeKeyMoves } from './key-moves.js';
import { decodeKeyUse } from './key-use.js';
import { KEYSPACE_EVENTS_MAX } from './keyspace-events.js';
import { decodeShardBudgets } from './shard-budgets.js';

interface Rule<Key> {
  /** The name in `cashe config set KEY`. */
  readonly key: Key;
  /** Protobuf field number in `SettingsChanges` and in snapshots. */
  readonly field: number;
  /** Field number in snapshots, if it differs from `field`. */
  readonly snapshotField?: number;
  /**
   * The log format version that added the setting (default 1). A setting added after version 1 is
   * left out of snapshots and digests while its value is 0 or its first choice, so that value must
   * mean the old behaviour. Nodes on an older release then keep working until an operator changes
   * it.
   */
  readonly format?: number;
  /** One sentence for the REST reference. */
  readonly about: string;
  /**
   * A setting in the `cache` or `cluster` section is also a node option, unless it `isOwn`. These
   * are the option's details, as in the server's `OptionSpec`.
   */
  readonly option?: {
    readonly flag?: { readonly name: `--${string}`; readonly argument: string };
    /** Default: `about`. */
    readonly help?: string;
    /** Describes the default, if a new cluster computes one in place of `initial`. */
    readonly defaultText?: string;
    readonly example?: string;
  };
  /** The parameter that CONFIG GET reports the setting as, and whether CONFIG SET changes it. */
  readonly redis?: { readonly name: string; readonly isSettable?: true };
}

export interface NumberRule<Key = string> extends Rule<Key> {
  readonly kind: 'count' | 'bytes' | 'ms';
  readonly initial: number;
  /** `min` to `max` is the range that is accepted when a log entry is applied. */
  readonly min: number;
  readonly max: number;
  /** The narrower range accepted in new requests; existing logs may hold values outside it. */
  readonly requestMin?: number;
  readonly requestMax?: number;
  /** The value 0 disables the setting. */
  readonly none?: true;
  /** The cluster manages this setting itself; operators cannot set it. */
  readonly isOwn?: true;
  /** Users write the value in the letters of Redis's `notify-keyspace-events`. */
  readonly isKeyspaceEvents?: true;
}

export interface ChoiceRule<Choice extends string = string, Key = string> extends Rule<Key> {
  readonly kind: 'choice';
  readonly initial: Choice;
  readonly choices: readonly Choice[];
  /** Other names that users may give for choices. The Redis port uses these names. */
  readonly aliases?: Readonly<Record<string, Choice>>;
}

export interface TextRule<Key = string> extends Rule<Key> {
  readonly kind: 'text';
  /** The empty string. Snapshots and digests omit it, as they omit a number that is 0. */
  readonly initial: string;
  readonly isOwn?: true;
  /** Throws a CodecError, whose message continues the setting's name, if the text is invalid. */
  readonly parse: (text: string) => unknown;
}

export type SettingRule = NumberRule | ChoiceRule | TextRule;

const KIB = 1024;
const MIB = 1024 * KIB;
const MINUTE_MS = 60_000;

/**
 * A class, so that each setting's type stands with its declaration. Add settings at the end and do
 * not reorder them: replicas hash them in this order to compare their state.
 */
export class SettingRules {
  readonly entriesMax: NumberRule<'cache.capacity'> = {
    key: 'cache.capacity',
    field: 1,
    kind: 'count',
    initial: 0,
    min: 0,
    max: INTEGER_MAX,
    none: true,
    about: 'Maximum number of entries; 0: no limit.',
    option: {
      flag: { name: '--capacity', argument: 'ENTRIES' },
      help:
        'maximum number of entries on one node, so nodes beyond the replication factor add ' +
        'capacity; 0 or none: only max_bytes applies',
    },
  };
  readonly bytesMax: NumberRule<'cache.max_bytes'> = {
    key: 'cache.max_bytes',
    field: 2,
    kind: 'bytes',
    initial: 256 * MIB,
    min: 1,
    max: INTEGER_MAX,
    requestMin: KIB,
    about: 'Maximum size of the cache, including per-entry overhead.',
    option: {
      flag: { name: '--max-bytes', argument: 'BYTES' },
      help:
        'memory limit for the entries on one node, such as 268435456 or 256MiB, ' +
        'so nodes beyond the replication factor add capacity',
      defaultText: 'sized to the memory of the initial members',
      example: '256MiB',
    },
    redis: { name: 'maxmemory' },
  };
  readonly replicationFactor: NumberRule<'cluster.replication_factor'> = {
    key: 'cluster.replication_factor',
    field: 4,
    snapshotField: 3,
    kind: 'count',
    initial: 3,
    min: 1,
    max: 9,
    about: 'Target number of voting replicas per shard.',
    option: {
      flag: { name: '--replication-factor', argument: 'N' },
      help:
        'target number of voters per shard, 1 to 9; rounded down to an odd number that the ' +
        'members can provide. More members allow a split',
    },
  };
  readonly valueBytesMax: NumberRule<'cache.max_value_bytes'> = {
    key: 'cache.max_value_bytes',
    field: 40,
    snapshotField: 4,
    kind: 'bytes',
    initial: VALUE_BYTES_MAX_DEFAULT,
    min: VALUE_BYTES_MAX_MIN,
    max: VALUE_BYTES_MAX_LIMIT,
    about: 'Maximum size of a value or of an element of a collection.',
    option: {
      flag: { name: '--max-value-bytes', argument: 'BYTES' },
      help: 'size limit of one value, from 1KiB to 64MiB',
      defaultText: '64MiB, or at most 16MiB if a member has under 3.3GiB of memory',
      example: '16MiB',
    },
    redis: { name: 'proto-max-bulk-len' },
  };
  // `requestMin` leaves space for the sessions that nodes open on behalf of clients that have none.
  readonly sessionsMax: NumberRule<'sessions.max'> = {
    key: 'sessions.max',
    field: 5,
    kind: 'count',
    initial: 16_384,
    min: 1,
    max: 65_536,
    requestMin: 64,
    about: 'Maximum number of open sessions per shard.',
  };
  readonly sessionWindow: NumberRule<'sessions.window'> = {
    key: 'sessions.window',
    field: 6,
    kind: 'count',
    initial: SESSION_WINDOW_DEFAULT,
    min: 1,
    max: SESSION_WINDOW_MAX,
    about: 'Maximum number of unacknowledged batches per session.',
  };
  // `requestMin` fits the responses to a session's maximum number of unacknowledged batches, even
  // if every op in them is rejected.
  readonly sessionBytesMax: NumberRule<'sessions.bytes_max'> = {
    key: 'sessions.bytes_max',
    field: 7,
    kind: 'bytes',
    initial: 64 * MIB,
    min: 1,
    max: 1024 * MIB,
    requestMin: MIB,
    about: 'Maximum bytes of responses that a shard caches to deduplicate retries.',
  };
  // The timeout must be long enough that no client is still waiting for a response, and short
  // enough that the sessions of dead clients can be evicted.
  readonly sessionIdleMs: NumberRule<'sessions.idle_ms'> = {
    key: 'sessions.idle_ms',
    field: 8,
    kind: 'ms',
    initial: 10 * MINUTE_MS,
    min: 1,
    max: INTEGER_MAX,
    requestMin: MINUTE_MS,
    requestMax: 1440 * MINUTE_MS,
    about: 'Inactivity after which a session may be evicted.',
  };
  readonly eviction: ChoiceRule<'lru' | 'noeviction' | 'volatile-lru', 'cache.eviction'> = {
    key: 'cache.eviction',
    field: 3,
    snapshotField: 30,
    kind: 'choice',
    initial: 'volatile-lru',
    choices: ['lru', 'noeviction', 'volatile-lru'],
    aliases: { 'allkeys-lru': 'lru' },
    about: 'What happens when the cache is full.',
    option: {
      flag: { name: '--eviction', argument: 'POLICY' },
      help:
        'when full: volatile-lru (evict the least recently used keys that have a TTL), lru or ' +
        'allkeys-lru (also those without one) or noeviction (reject writes)',
      defaultText: 'volatile-lru, or lru if cache.capacity is set',
      example: 'volatile-lru',
    },
    redis: { name: 'maxmemory-policy', isSettable: true },
  };
  readonly defaultTtlMs: NumberRule<'cache.default_ttl_ms'> = {
    key: 'cache.default_ttl_ms',
    field: 9,
    format: 3,
    kind: 'ms',
    initial: 0,
    min: 0,
    max: INTEGER_MAX,
    none: true,
    about: 'Time to live of entries that are set without one; 0: none.',
    option: {
      flag: { name: '--default-ttl', argument: 'MS' },
      help: 'time to live of entries that are set without one; 0 or none: they do not expire',
    },
  };
  // The default is the measured overhead per entry. `store/test/engine/memory.test.ts`
  // compares it with actual memory use.
  readonly entryBytes: NumberRule<'cache.entry_bytes'> = {
    key: 'cache.entry_bytes',
    field: 10,
    format: 5,
    kind: 'bytes',
    initial: 72,
    min: 0,
    max: 1024,
    requestMin: 64,
    about: 'Overhead charged per entry in addition to its key and value; 0: legacy accounting.',
    option: {
      help: 'bytes charged per entry in addition to its key and value; 28 more with a TTL',
    },
  };
  readonly reads: ChoiceRule<'quorum' | 'lease', 'cache.reads'> = {
    key: 'cache.reads',
    field: 11,
    format: 6,
    kind: 'choice',
    initial: 'quorum',
    choices: ['quorum', 'lease'],
    about: 'How a leader confirms its leadership before serving a read.',
    option: {
      flag: { name: '--reads', argument: 'MODE' },
      help: 'quorum (a majority confirms each read) or lease (faster, but it relies on clocks)',
    },
  };
  readonly groupsPerNode: NumberRule<'cluster.groups_per_node'> & { readonly isOwn: true } = {
    key: 'cluster.groups_per_node',
    field: 12,
    format: 10,
    kind: 'count',
    initial: 0,
    min: 0,
    max: 65_536,
    isOwn: true,
    about: 'Number of shards that share the capacity of one node; 0: all shards.',
  };
  // `requestMin` is longer than a node needs to restart and catch up, so a restart does not remove
  // it.
  readonly repairAfterMs: NumberRule<'cluster.repair_after_ms'> = {
    key: 'cluster.repair_after_ms',
    field: 13,
    format: 11,
    kind: 'ms',
    initial: 0,
    min: 0,
    max: INTEGER_MAX,
    requestMin: MINUTE_MS,
    none: true,
    about: 'Time after which an unreachable node is removed permanently; 0: never.',
    option: {
      help:
        'permanently remove a node that is unreachable for this long, as cashe leave does, and ' +
        'move its replicas; only while most nodes are reachable and enough remain. At least 60000',
    },
  };
  readonly slotsPerNode: NumberRule<'cluster.slots_per_node'> & { readonly isOwn: true } = {
    key: 'cluster.slots_per_node',
    field: 20,
    format: 11,
    kind: 'count',
    initial: 0,
    min: 0,
    max: 1024,
    isOwn: true,
    about: 'Number of slots that share the capacity of one node after a split; 0: not split.',
  };
  readonly autoSplit: ChoiceRule<'auto' | 'on' | 'off', 'cluster.auto_split'> = {
    key: 'cluster.auto_split',
    field: 21,
    format: 15,
    kind: 'choice',
    initial: 'auto',
    choices: ['auto', 'on', 'off'],
    about: 'Whether shards split and merge by themselves; auto: unless that breaks a client.',
    option: {
      flag: { name: '--auto-split', argument: 'MODE' },
      help:
        'whether shards split as nodes join and merge as they leave: on, off, or auto, which ' +
        'holds the split of the only shard if it could break Redis clients',
    },
  };
  readonly splitHolds: NumberRule<'cluster.split_holds'> & { readonly isOwn: true } = {
    key: 'cluster.split_holds',
    field: 22,
    format: 15,
    kind: 'count',
    initial: 0,
    min: 0,
    max: 65_535,
    isOwn: true,
    about: 'Bit set of the reasons to hold automatic splits; set by the cluster.',
  };
  // A cluster created before this setting existed reads it as `reset`, which keeps its old
  // behaviour.
  readonly ttlAfterRestart: ChoiceRule<'reset' | 'continue', 'cache.ttl_after_restart'> = {
    key: 'cache.ttl_after_restart',
    field: 23,
    format: 15,
    kind: 'choice',
    initial: 'continue',
    choices: ['reset', 'continue'],
    about: 'After a restart of all nodes, whether TTLs start again or count the downtime.',
    option: {
      flag: { name: '--ttl-after-restart', argument: 'MODE' },
      help:
        'after a restart of all nodes: continue (TTLs count the downtime, by the wall clock) or ' +
        'reset (TTLs restart at full length, as lock TTLs always do)',
    },
  };
  readonly notifyKeyspaceEvents: NumberRule<'cache.notify_keyspace_events'> = {
    key: 'cache.notify_keyspace_events',
    field: 24,
    format: 16,
    kind: 'count',
    initial: 0,
    min: 0,
    max: KEYSPACE_EVENTS_MAX,
    about: 'Keyspace events to publish: bit n is letter n of KEg$lshzxetdmn; 0: none.',
    option: {
      flag: { name: '--notify-keyspace-events', argument: 'LETTERS' },
      help: 'keyspace events to publish to Redis subscribers, in the letters of Redis, such as KEA',
    },
    isKeyspaceEvents: true,
    redis: { name: 'notify-keyspace-events', isSettable: true },
  };
  readonly requestBytesMax: NumberRule<'cache.max_request_bytes'> = {
    key: 'cache.max_request_bytes',
    field: 41,
    format: 17,
    kind: 'bytes',
    initial: 0,
    min: 0,
    max: PAYLOAD_BYTES_LIMIT,
    about: "Maximum size of a command's or transaction's arguments; 0: sized to the node's memory.",
    option: {
      help:
        'size limit of the arguments of one command or transaction, up to 256MiB and never below ' +
        'max_value_bytes; 0: 128MiB, or less on a node with under 3.3GiB of memory',
    },
  };
  readonly replyBytesMax: NumberRule<'cache.max_reply_bytes'> = {
    key: 'cache.max_reply_bytes',
    field: 42,
    format: 17,
    kind: 'bytes',
    initial: 0,
    min: 0,
    max: PAYLOAD_BYTES_LIMIT,
    about: "Maximum size of a command's reply and changes; 0: sized to the node's memory.",
    option: {
      help:
        'size limit of the reply and the changes of one command or transaction; ' +
        'as max_request_bytes',
    },
  };
  readonly commandMsMax: NumberRule<'cache.max_command_ms'> = {
    key: 'cache.max_command_ms',
    field: 43,
    format: 17,
    kind: 'ms',
    initial: 0,
    min: 0,
    max: MINUTE_MS,
    about: 'Maximum time of one command, transaction or script; 0: 3 s.',
    option: {
      help:
        'time limit of one command, transaction or script, from 100 to 60000; its node serves ' +
        'nothing else meanwhile; 0: 3000',
    },
  };
  readonly keyGroups: TextRule<'cluster.key_groups'> = {
    key: 'cluster.key_groups',
    field: 50,
    format: 18,
    kind: 'text',
    initial: '',
    parse: KeyGroups.parse,
    about: 'Patterns of keys that stay in one shard, as if they had the same hash tag.',
    option: {
      help:
        'keys that stay in one shard: key groups separated by commas, each with patterns (NAME, ' +
        'PREFIX*, *PART* or db=NUMBER) separated by spaces; a split adds the learned ones',
    },
  };
  readonly nextKeyGroups: TextRule<'cluster.next_key_groups'> & { readonly isOwn: true } = {
    key: 'cluster.next_key_groups',
    field: 51,
    format: 18,
    kind: 'text',
    initial: '',
    parse: KeyGroups.parse,
    isOwn: true,
    about: 'The requested key groups while their keys move; set by the cluster.',
  };
  readonly keyUse: TextRule<'cluster.key_use'> & { readonly isOwn: true } = {
    key: 'cluster.key_use',
    field: 52,
    format: 18,
    kind: 'text',
    initial: '',
    parse: decodeKeyUse,
    isOwn: true,
    about: 'What the cluster has learned for its split plan, in an internal format.',
  };
  readonly revisionMin: NumberRule<'cluster.revision_min'> & { readonly isOwn: true } = {
    key: 'cluster.revision_min',
    field: 53,
    format: 18,
    kind: 'count',
    initial: 0,
    min: 0,
    max: INTEGER_MAX,
    isOwn: true,
    about: 'The highest revision of any shard when the key groups changed; set by the cluster.',
  };
  readonly pipelineOrder: ChoiceRule<'connection' | 'key', 'cluster.pipeline_order'> = {
    key: 'cluster.pipeline_order',
    field: 70,
    format: 19,
    kind: 'choice',
    initial: 'connection',
    choices: ['connection', 'key'],
    about: "Which of a Redis connection's pipelined commands keep their order across shards.",
    option: {
      flag: { name: '--pipeline-order', argument: 'ORDER' },
      help:
        "with several shards, which of a Redis connection's pipelined commands take effect in " +
        'order: connection (all, as in Redis) or key (those on the same key, which is faster)',
    },
  };
  readonly shardBudgets: TextRule<'cluster.shard_budgets'> & { readonly isOwn: true } = {
    key: 'cluster.shard_budgets',
    field: 84,
    format: 19,
    kind: 'text',
    initial: '',
    parse: decodeShardBudgets,
    isOwn: true,
    about: "The latest plan of the shards' memory, in an internal format; set by the cluster.",
  };
  readonly keyMoves: TextRule<'cluster.key_moves'> & { readonly isOwn: true } = {
    key: 'cluster.key_moves',
    field: 85,
    format: 19,
    kind: 'text',
    initial: '',
    parse: decodeKeyMoves,
    isOwn: true,
    about: 'The progress of a change of the key groups, in an internal format; set by the cluster.',
  };
  readonly suggestedKeyGroups: TextRule<'cluster.suggested_key_groups'> & { readonly isOwn: true } =
    {
      key: 'cluster.suggested_key_groups',
      field: 90,
      format: 19,
      kind: 'text',
      initial: '',
      parse: KeyGroups.parse,
      isOwn: true,
      about: 'The key groups that are worth adding; set by the cluster.',
    };
  readonly slotHash: ChoiceRule<SlotHash, 'cluster.slot_hash'> = {
    key: 'cluster.slot_hash',
    field: 100,
    format: 20,
    kind: 'choice',
    initial: 'murmur3',
    choices: ['murmur3', 'redis'],
    about: 'The hash that places keys in slots; it can change only while there is one shard.',
    option: {
      flag: { name: '--slot-hash', argument: 'HASH' },
      help:
        'the hash that places keys: murmur3, or redis, with which Redis Cluster clients find ' +
        "each key's leader; it can change only while there is one shard",
    },
  };
}

export const settingRules: SettingRules = new SettingRules();
