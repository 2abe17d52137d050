/**
 * The table of replicated settings. Their defaults, valid ranges and representation in log entries,
 * snapshots, digests, JSON, config files and the CLI are all derived from it.
 *
 * To add a setting, add it to `SettingRules` and `settingRules`. The compiler then requires its
 * fields in `cluster.proto` and, if config files may set it, its option in
 * `server/src/config/sections`.
 */
import { CodecError } from '../errors.js';
import {
  INTEGER_MAX,
  LARGE_FORMAT,
  PAYLOAD_BYTES_LIMIT,
  SESSION_WINDOW_DEFAULT,
  SESSION_WINDOW_MAX,
  VALUE_BYTES_MAX_DEFAULT,
  VALUE_BYTES_MAX_LIMIT,
  VALUE_BYTES_MAX_MIN,
} from '../limits.js';
import { KEYSPACE_EVENTS_MAX } from './keyspace-events.js';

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
  /** The log format that made the setting changeable, if that is later than `format`. */
  readonly changeFormat?: number;
  readonly about: string;
}

export interface NumberRule<Key = string | undefined> extends Rule<Key> {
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
}

export interface ChoiceRule<Choice extends string = string, Key = string> extends Rule<Key> {
  readonly kind: 'choice';
  readonly initial: Choice;
  readonly choices: readonly Choice[];
  /** The log format of each choice that was added later than the setting. */
  readonly choiceFormats?: Readonly<Record<string, number>>;
  /** Other names that users may give for choices. */
  readonly aliases?: Readonly<Record<string, Choice>>;
}

export interface SettingRules {
  readonly entriesMax: NumberRule<'cache.capacity'>;
  readonly bytesMax: NumberRule<'cache.max_bytes'>;
  readonly replicationFactor: NumberRule<'cluster.replication_factor'>;
  readonly valueBytesMax: NumberRule<'cache.max_value_bytes'>;
  readonly sessionsMax: NumberRule<'sessions.max'>;
  readonly sessionWindow: NumberRule<'sessions.window'>;
  readonly sessionBytesMax: NumberRule<'sessions.bytes_max'>;
  readonly sessionIdleMs: NumberRule<'sessions.idle_ms'>;
  readonly eviction: ChoiceRule<'lru' | 'noeviction' | 'volatile-lru', 'cache.eviction'>;
  readonly defaultTtlMs: NumberRule<'cache.default_ttl_ms'>;
  readonly entryBytes: NumberRule<'cache.entry_bytes'>;
  readonly reads: ChoiceRule<'quorum' | 'lease', 'cache.reads'>;
  readonly groupsPerNode: NumberRule<'cluster.groups_per_node'> & { readonly isOwn: true };
  readonly repairAfterMs: NumberRule<'cluster.repair_after_ms'>;
  readonly slotsPerNode: NumberRule<'cluster.slots_per_node'> & { readonly isOwn: true };
  readonly autoSplit: ChoiceRule<'auto' | 'on' | 'off', 'cluster.auto_split'>;
  readonly splitHolds: NumberRule<'cluster.split_holds'> & { readonly isOwn: true };
  readonly ttlAfterRestart: ChoiceRule<'reset' | 'continue', 'cache.ttl_after_restart'>;
  readonly notifyKeyspaceEvents: NumberRule<'cache.notify_keyspace_events'>;
  readonly requestBytesMax: NumberRule<'cache.max_request_bytes'>;
  readonly replyBytesMax: NumberRule<'cache.max_reply_bytes'>;
  readonly commandMsMax: NumberRule<'cache.max_command_ms'>;
}

export type SettingRule = NumberRule | ChoiceRule;

const KIB = 1024;
const MIB = 1024 * KIB;
const MINUTE_MS = 60_000;

/**
 * Do not reorder these properties: replicas hash the settings in this order to compare their state.
 */
export const settingRules: SettingRules = {
  entriesMax: {
    key: 'cache.capacity',
    field: 1,
    kind: 'count',
    initial: 0,
    min: 0,
    max: INTEGER_MAX,
    none: true,
    about: 'Maximum number of entries; 0: no limit.',
  },
  bytesMax: {
    key: 'cache.max_bytes',
    field: 2,
    kind: 'bytes',
    initial: 256 * MIB,
    min: 1,
    max: INTEGER_MAX,
    requestMin: KIB,
    about: 'Maximum size of the cache, including per-entry overhead.',
  },
  replicationFactor: {
    key: 'cluster.replication_factor',
    field: 4,
    snapshotField: 3,
    kind: 'count',
    initial: 3,
    min: 1,
    max: 9,
    about: 'Target number of voting replicas per group.',
  },
  valueBytesMax: {
    key: 'cache.max_value_bytes',
    field: 40,
    snapshotField: 4,
    changeFormat: LARGE_FORMAT,
    kind: 'bytes',
    initial: VALUE_BYTES_MAX_DEFAULT,
    min: VALUE_BYTES_MAX_MIN,
    max: VALUE_BYTES_MAX_LIMIT,
    about: 'Maximum size of a value or of an element of a collection.',
  },
  // `requestMin` leaves space for the sessions that nodes open on behalf of clients that have none.
  sessionsMax: {
    key: 'sessions.max',
    field: 5,
    kind: 'count',
    initial: 16_384,
    min: 1,
    max: 65_536,
    requestMin: 64,
    about: 'Maximum number of open sessions per group.',
  },
  sessionWindow: {
    key: 'sessions.window',
    field: 6,
    kind: 'count',
    initial: SESSION_WINDOW_DEFAULT,
    min: 1,
    max: SESSION_WINDOW_MAX,
    about: 'Maximum number of unacknowledged batches per session.',
  },
  // `requestMin` fits the responses to a session's maximum number of unacknowledged batches, even
  // if every op in them is rejected.
  sessionBytesMax: {
    key: 'sessions.bytes_max',
    field: 7,
    kind: 'bytes',
    initial: 64 * MIB,
    min: 1,
    max: 1024 * MIB,
    requestMin: MIB,
    about: 'Maximum bytes of responses that a group caches to deduplicate retries.',
  },
  // The timeout must be long enough that no client is still waiting for a response, and short
  // enough that the sessions of dead clients can be evicted.
  sessionIdleMs: {
    key: 'sessions.idle_ms',
    field: 8,
    kind: 'ms',
    initial: 10 * MINUTE_MS,
    min: 1,
    max: INTEGER_MAX,
    requestMin: MINUTE_MS,
    requestMax: 1440 * MINUTE_MS,
    about: 'Inactivity after which a session may be evicted.',
  },
  eviction: {
    key: 'cache.eviction',
    field: 3,
    snapshotField: 30,
    kind: 'choice',
    initial: 'lru',
    choices: ['lru', 'noeviction', 'volatile-lru'],
    choiceFormats: { 'volatile-lru': 17 },
    aliases: { 'allkeys-lru': 'lru' },
    about: 'What happens when the cache is full.',
  },
  defaultTtlMs: {
    key: 'cache.default_ttl_ms',
    field: 9,
    format: 3,
    kind: 'ms',
    initial: 0,
    min: 0,
    max: INTEGER_MAX,
    none: true,
    about: 'Time to live of entries that are set without one; 0: none.',
  },
  // The default is the measured overhead per entry. `store/test/engine/memory.long.test.ts`
  // compares it with actual memory use.
  entryBytes: {
    key: 'cache.entry_bytes',
    field: 10,
    format: 5,
    kind: 'bytes',
    initial: 72,
    min: 0,
    max: 1024,
    requestMin: 64,
    about: 'Overhead charged per entry in addition to its key and value; 0: legacy accounting.',
  },
  // A cluster created before this setting existed reads it as `quorum`.
  reads: {
    key: 'cache.reads',
    field: 11,
    format: 6,
    kind: 'choice',
    initial: 'lease',
    choices: ['quorum', 'lease'],
    about: 'How a leader confirms its leadership before serving a read.',
  },
  groupsPerNode: {
    key: 'cluster.groups_per_node',
    field: 12,
    format: 10,
    kind: 'count',
    initial: 0,
    min: 0,
    max: 65_536,
    isOwn: true,
    about: 'Number of shards that share the capacity of one node; 0: all shards.',
  },
  // `requestMin` is longer than a node needs to restart and catch up, so a restart does not remove
  // it.
  repairAfterMs: {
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
  },
  slotsPerNode: {
    key: 'cluster.slots_per_node',
    field: 20,
    format: 11,
    kind: 'count',
    initial: 0,
    min: 0,
    max: 1024,
    isOwn: true,
    about: 'Number of slots that share the capacity of one node after a split; 0: not split.',
  },
  autoSplit: {
    key: 'cluster.auto_split',
    field: 21,
    format: 15,
    kind: 'choice',
    initial: 'auto',
    choices: ['auto', 'on', 'off'],
    about: 'Whether shards split as nodes join; auto: unless that would break a client.',
  },
  splitHolds: {
    key: 'cluster.split_holds',
    field: 22,
    format: 15,
    kind: 'count',
    initial: 0,
    min: 0,
    max: 65_535,
    isOwn: true,
    about: 'Bit set of the reasons to hold automatic splits; set by the cluster.',
  },
  // A cluster created before this setting existed reads it as `reset`, which keeps its old
  // behaviour.
  ttlAfterRestart: {
    key: 'cache.ttl_after_restart',
    field: 23,
    format: 15,
    kind: 'choice',
    initial: 'continue',
    choices: ['reset', 'continue'],
    about: 'After a restart of all nodes, whether TTLs start again or count the downtime.',
  },
  notifyKeyspaceEvents: {
    key: 'cache.notify_keyspace_events',
    field: 24,
    format: 16,
    kind: 'count',
    initial: 0,
    min: 0,
    max: KEYSPACE_EVENTS_MAX,
    about: 'Keyspace events to publish: bit n is letter n of KEg$lshzxetdmn; 0: none.',
  },
  requestBytesMax: {
    key: 'cache.max_request_bytes',
    field: 41,
    format: LARGE_FORMAT,
    kind: 'bytes',
    initial: 0,
    min: 0,
    max: PAYLOAD_BYTES_LIMIT,
    about: "Maximum size of a command's or transaction's arguments; 0: sized to the node's memory.",
  },
  replyBytesMax: {
    key: 'cache.max_reply_bytes',
    field: 42,
    format: LARGE_FORMAT,
    kind: 'bytes',
    initial: 0,
    min: 0,
    max: PAYLOAD_BYTES_LIMIT,
    about: "Maximum size of a command's reply and changes; 0: sized to the node's memory.",
  },
  commandMsMax: {
    key: 'cache.max_command_ms',
    field: 43,
    format: LARGE_FORMAT,
    kind: 'ms',
    initial: 0,
    min: 0,
    max: MINUTE_MS,
    about: 'Maximum time of one command, transaction or script; 0: 3 s.',
  },
};

export type SettingName = keyof SettingRules;
export type Settings = { readonly [Name in SettingName]: SettingRules[Name]['initial'] };
export type SettingValue = Settings[SettingName];

/** The settings that can be changed at runtime. */
export type ChangeableSetting = {
  readonly [Name in SettingName]: SettingRules[Name]['key'] extends string ? Name : never;
}[SettingName];
/** Settings that are undefined keep their current value. */
export type SettingsChanges = {
  readonly [Name in ChangeableSetting]?: Settings[Name] | undefined;
};

export const settingNames: readonly SettingName[] = Object.keys(settingRules) as SettingName[];
/**
 * The settings that can be changed at runtime, in the order of their protobuf field numbers.
 * Messages and CLI output list them in this order.
 */
export const changeableSettings: readonly ChangeableSetting[] = settingNames
  .filter((name): name is ChangeableSetting => settingRules[name].key !== undefined)
  .toSorted((a, b) => settingRules[a].field - settingRules[b].field);

/** The defaults for a newly bootstrapped cluster. */
export const initialSettings: Settings = Object.fromEntries(
  settingNames.map((name) => [name, settingRules[name].initial]),
) as Settings;

/** Converts a value to its wire form: a number unchanged, a choice as its 1-based position. */
export function settingNumber(name: SettingName, value: SettingValue): number {
  const rule: SettingRule = settingRules[name];
  return rule.kind === 'choice' ? rule.choices.indexOf(String(value)) + 1 : Number(value);
}

/** The inverse of `settingNumber`. Returns undefined for a choice unknown to this release. */
export function settingValue(name: SettingName, number: number): SettingValue | undefined {
  const rule: SettingRule = settingRules[name];
  return rule.kind === 'choice' ? (rule.choices[number - 1] as SettingValue | undefined) : number;
}

/**
 * Converts settings from their wire form, reading 0 as the first choice. Throws a CodecError for an
 * unknown choice.
 */
export function settingsFrom(numbers: Readonly<Record<SettingName, number>>): Settings {
  const values = settingNames.map((name) => {
    const number = numbers[name];
    const isFirst = number === 0 && settingRules[name].kind === 'choice';
    const value = settingValue(name, isFirst ? 1 : number);
    if (value !== undefined) return [name, value];
    throw new CodecError(`${name} is ${number}, a choice that this release does not know`);
  });
  return Object.fromEntries(values) as Settings;
}

/** Returns the oldest log format that supports all of these settings. */
export function formatOfSettings(names: readonly SettingName[]): number {
  return Math.max(1, ...names.map((name) => settingRules[name].format ?? 1));
}

/** Like `formatOfSettings`, but also considers the format that each chosen value needs. */
export function formatOfValues(
  names: readonly SettingName[],
  values: { readonly [Name in SettingName]?: SettingValue | undefined },
): number {
  const formats = names.map((name) => {
    const rule: SettingRule = settingRules[name];
    return rule.kind === 'choice' ? (rule.choiceFormats?.[String(values[name])] ?? 1) : 1;
  });
  return Math.max(formatOfSettings(names), ...formats);
}

/** Returns the choice that `text` is another name for, or else `text` itself. */
export function resolveAlias({ aliases = {} }: ChoiceRule, text: string): string {
  return Object.hasOwn(aliases, text) ? aliases[text]! : text;
}

/** Returns the oldest log format in which all of these settings can be changed. */
export function formatOfChanges(names: readonly SettingName[]): number {
  const formats = names.map((name) => settingRules[name].changeFormat ?? 1);
  return Math.max(formatOfSettings(names), ...formats);
}

/** Returns the values of all changeable settings that the given log format supports. */
export function changesWithin(format: number, settings: Settings): SettingsChanges {
  const known = changeableSettings.filter((name) => formatOfChanges([name]) <= format);
  return Object.fromEntries(known.map((name) => [name, settings[name]]));
}

/**
 * Returns the settings to store in snapshots and to hash. A setting added after format 1 is left
 * out while it is 0 or its first choice, so that older releases get the same result.
 */
export function settingsInUse(settings: Settings): readonly SettingName[] {
  return settingNames.filter((name) => {
    const { kind, format = 1 } = settingRules[name];
    return format === 1 || settingNumber(name, settings[name]) !== (kind === 'choice' ? 1 : 0);
  });
}

/** Applies the changes without validating them; see `validateSettings`. */
export function changedSettings(settings: Settings, changes: SettingsChanges): Settings {
  const changed: Record<SettingName, SettingValue> = { ...settings };
  for (const name of changeableSettings) changed[name] = changes[name] ?? settings[name];
  return changed as Settings;
}

/** Returns a message for the first setting that is out of range, or undefined if all are valid. */
export function validateSettings(settings: Settings): string | undefined {
  for (const name of settingNames) {
    const rule: SettingRule = settingRules[name];
    const value = settings[name];
    if (rule.kind !== 'choice') {
      const error = rangeError(name, value, rule.min, rule.max);
      if (error !== undefined) return error;
    } else if (!rule.choices.includes(String(value))) {
      return `${name} is ${String(value)}; it must be ${rule.choices.join(' or ')}`;
    }
  }
  return undefined;
}

/** Validates a bootstrap or change request against the stricter ranges for new requests. */
export function requestedSettingsError(changes: SettingsChanges): string | undefined {
  for (const name of changeableSettings) {
    const rule: SettingRule = settingRules[name];
    const value = changes[name];
    if (rule.kind === 'choice' || value === undefined) continue;
    if (name === 'splitHolds') {
      return `${rule.key} is set by the cluster: to release a hold, set cluster.auto_split to on`;
    }
    if (rule.isOwn) return `${rule.key} is derived from replica placement and cannot be set`;
    const { min, max, requestMin = min, requestMax = max } = rule;
    if (rule.none === true && value === 0) continue;
    const error = rangeError(name, value, requestMin, requestMax);
    if (error !== undefined) return error;
  }
  return undefined;
}

function rangeError(name: string, value: unknown, min: number, max: number): string | undefined {
  if (Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max) return undefined;
  return `${name} is ${value}; it must be an integer from ${min} to ${max}`;
}

const COMMAND_MS_DEFAULT = 3_000;
/** A command gets about this much time without a pause, whatever the setting says. */
const COMMAND_MS_MIN = 100;

/** The time limit of one command, transaction or script. */
export function commandLimitMs({ commandMsMax }: Pick<Settings, 'commandMsMax'>): number {
  return commandMsMax === 0 ? COMMAND_MS_DEFAULT : Math.max(commandMsMax, COMMAND_MS_MIN);
}
