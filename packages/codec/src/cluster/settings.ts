/**
 * The replicated settings (R11, R18), each defined once. How they stand in entries, snapshots,
 * digests, messages, JSON, files and on the command line, what is allowed, and what a cluster
 * starts with all follow from the table here. A further one is a line in `SettingRules` and its
 * rule below; the compiler then asks for its fields in `cluster.proto`, and for its option in
 * `server/src/config/sections` when files can state it.
 */
import { CodecError } from '../errors.js';
import {
  INTEGER_MAX,
  SESSION_WINDOW_DEFAULT,
  SESSION_WINDOW_MAX,
  VALUE_BYTES_MAX_DEFAULT,
  VALUE_BYTES_MAX_LIMIT,
  VALUE_BYTES_MAX_MIN,
} from '../limits.js';

interface Rule<Key> {
  /** What operators call it: `cashe config set KEY`. Undefined: it is fixed at founding. */
  readonly key: Key;
  /** In `SettingsChanges` and in snapshots. */
  readonly field: number;
  /** Where snapshots have another one. */
  readonly snapshotField?: number;
  /**
   * The oldest format that has it; absent: 1. What came later is neither written nor hashed while
   * it is 0 or the first choice, which must mean that all is as before: so members of an older
   * release go on until it is asked for (R12).
   */
  readonly format?: number;
  readonly about: string;
}

export interface NumberRule<Key = string | undefined> extends Rule<Key> {
  readonly kind: 'count' | 'bytes' | 'ms';
  readonly initial: number;
  /** What logs may hold. */
  readonly min: number;
  readonly max: number;
  /** The least that one may ask for now, and the most, where logs may hold more. */
  readonly askedMin?: number;
  readonly askedMax?: number;
  /** 0 stands for none. */
  readonly none?: true;
  /** The cluster sets it itself: nobody may ask for it. */
  readonly isOwn?: true;
}

export interface ChoiceRule<Choice extends string = string, Key = string> extends Rule<Key> {
  readonly kind: 'choice';
  readonly initial: Choice;
  readonly choices: readonly Choice[];
}

export interface SettingRules {
  readonly entriesMax: NumberRule<'cache.capacity'>;
  readonly bytesMax: NumberRule<'cache.max_bytes'>;
  readonly replicationFactor: NumberRule<'cluster.replication_factor'>;
  readonly valueBytesMax: NumberRule<undefined>;
  readonly sessionsMax: NumberRule<'sessions.max'>;
  readonly sessionWindow: NumberRule<'sessions.window'>;
  readonly sessionBytesMax: NumberRule<'sessions.bytes_max'>;
  readonly sessionIdleMs: NumberRule<'sessions.idle_ms'>;
  readonly eviction: ChoiceRule<'lru' | 'noeviction', 'cache.eviction'>;
  readonly defaultTtlMs: NumberRule<'cache.default_ttl_ms'>;
  readonly entryBytes: NumberRule<'cache.entry_bytes'>;
  readonly reads: ChoiceRule<'quorum' | 'lease', 'cache.reads'>;
  readonly groupsPerNode: NumberRule<'cluster.groups_per_node'> & { readonly isOwn: true };
  readonly repairAfterMs: NumberRule<'cluster.repair_after_ms'>;
  readonly slotsPerNode: NumberRule<'cluster.slots_per_node'> & { readonly isOwn: true };
  readonly autoSplit: ChoiceRule<'auto' | 'on' | 'off', 'cluster.auto_split'>;
  readonly splitHolds: NumberRule<'cluster.split_holds'> & { readonly isOwn: true };
  readonly ttlAfterRestart: ChoiceRule<'reset' | 'continue', 'cache.ttl_after_restart'>;
}

export type SettingRule = NumberRule | ChoiceRule;

const KIB = 1024;
const MIB = 1024 * KIB;
const MINUTE_MS = 60_000;

/** In the order of the digest. */
export const settingRules: SettingRules = {
  entriesMax: {
    key: 'cache.capacity',
    field: 1,
    kind: 'count',
    initial: 0,
    min: 0,
    max: INTEGER_MAX,
    none: true,
    about: 'Entries kept at most; 0: no limit.',
  },
  bytesMax: {
    key: 'cache.max_bytes',
    field: 2,
    kind: 'bytes',
    initial: 256 * MIB,
    min: 1,
    max: INTEGER_MAX,
    askedMin: KIB,
    about: 'Logical bytes kept at most.',
  },
  replicationFactor: {
    key: 'cluster.replication_factor',
    field: 4,
    snapshotField: 3,
    kind: 'count',
    initial: 3,
    min: 1,
    max: 9,
    about: 'Voters aimed for.',
  },
  // Sizes everywhere follow from it.
  valueBytesMax: {
    key: undefined,
    field: 4,
    kind: 'bytes',
    initial: VALUE_BYTES_MAX_DEFAULT,
    min: VALUE_BYTES_MAX_MIN,
    max: VALUE_BYTES_MAX_LIMIT,
    about: 'Bytes of a value; fixed at founding.',
  },
  // Each node has sessions of its own, for calls that come without one.
  sessionsMax: {
    key: 'sessions.max',
    field: 5,
    kind: 'count',
    initial: 16_384,
    min: 1,
    max: 65_536,
    askedMin: 64,
    about: 'Open sessions per group.',
  },
  sessionWindow: {
    key: 'sessions.window',
    field: 6,
    kind: 'count',
    initial: SESSION_WINDOW_DEFAULT,
    min: 1,
    max: SESSION_WINDOW_MAX,
    about: 'Unacknowledged batches per session.',
  },
  // At least a full window of answers that refuse every op.
  sessionBytesMax: {
    key: 'sessions.bytes_max',
    field: 7,
    kind: 'bytes',
    initial: 64 * MIB,
    min: 1,
    max: 1024 * MIB,
    askedMin: MIB,
    about: 'Remembered bytes of all sessions of a group.',
  },
  // Nobody still waits for an answer then; and sessions of clients that are gone make room.
  sessionIdleMs: {
    key: 'sessions.idle_ms',
    field: 8,
    kind: 'ms',
    initial: 10 * MINUTE_MS,
    min: 1,
    max: INTEGER_MAX,
    askedMin: MINUTE_MS,
    askedMax: 1440 * MINUTE_MS,
    about: 'After which a session counts as idle.',
  },
  eviction: {
    key: 'cache.eviction',
    field: 3,
    snapshotField: 30,
    kind: 'choice',
    initial: 'lru',
    choices: ['lru', 'noeviction'],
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
  // Measured; `store/test/engine/memory.long.test.ts` holds it against what the engine takes.
  entryBytes: {
    key: 'cache.entry_bytes',
    field: 10,
    format: 5,
    kind: 'bytes',
    initial: 72,
    min: 0,
    max: 1024,
    askedMin: 64,
    about: 'What an entry counts beside key and value; 0: as before there was a choice.',
  },
  reads: {
    key: 'cache.reads',
    field: 11,
    format: 6,
    kind: 'choice',
    initial: 'quorum',
    choices: ['quorum', 'lease'],
    about: 'What shows a leader that it still leads when it answers a read (R4, R57).',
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
    about: 'Groups of keys that share what a node offers (R48); 0: all there are.',
  },
  // Longer than a node takes to restart and to catch up.
  repairAfterMs: {
    key: 'cluster.repair_after_ms',
    field: 13,
    format: 11,
    kind: 'ms',
    initial: 0,
    min: 0,
    max: INTEGER_MAX,
    askedMin: MINUTE_MS,
    none: true,
    about: 'Silence after which a node leaves for good (R47); 0: none does.',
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
    about: 'Slots that share what a node offers once groups were split (R48); 0: not split.',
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
  // Clusters that an older release created have the first choice, which is how they behaved.
  ttlAfterRestart: {
    key: 'cache.ttl_after_restart',
    field: 23,
    format: 15,
    kind: 'choice',
    initial: 'continue',
    choices: ['reset', 'continue'],
    about: 'After a restart of all nodes, whether TTLs start again or count the downtime.',
  },
};

export type SettingName = keyof SettingRules;
export type Settings = { readonly [Name in SettingName]: SettingRules[Name]['initial'] };
export type SettingValue = Settings[SettingName];

/** Those that can change while the cluster serves. */
export type ChangeableSetting = {
  readonly [Name in SettingName]: SettingRules[Name]['key'] extends string ? Name : never;
}[SettingName];
/** What is undefined stays as it is. */
export type SettingsChanges = {
  readonly [Name in ChangeableSetting]?: Settings[Name] | undefined;
};

export const settingNames: readonly SettingName[] = Object.keys(settingRules) as SettingName[];
/** By their fields: as messages have them, and in the order in which people read them. */
export const changeableSettings: readonly ChangeableSetting[] = settingNames
  .filter((name): name is ChangeableSetting => settingRules[name].key !== undefined)
  .toSorted((a, b) => settingRules[a].field - settingRules[b].field);

/** Of a cluster that is founded without stating any. */
export const initialSettings: Settings = Object.fromEntries(
  settingNames.map((name) => [name, settingRules[name].initial]),
) as Settings;

/** A value as messages have it: a number as it is, of a choice its place, from 1. */
export function settingNumber(name: SettingName, value: SettingValue): number {
  const rule: SettingRule = settingRules[name];
  return rule.kind === 'choice' ? rule.choices.indexOf(String(value)) + 1 : Number(value);
}

/** The value that such a number stands for; undefined for a choice that is not known here. */
export function settingValue(name: SettingName, number: number): SettingValue | undefined {
  const rule: SettingRule = settingRules[name];
  return rule.kind === 'choice' ? (rule.choices[number - 1] as SettingValue | undefined) : number;
}

/** Settings by their numbers; 0 is the first choice. Throws a CodecError for an unknown one. */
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

/** The oldest format that has all of these settings. */
export function formatOfSettings(names: readonly SettingName[]): number {
  return Math.max(1, ...names.map((name) => settingRules[name].format ?? 1));
}

/** All that can change, as far as members know it that apply this format. */
export function changesWithin(format: number, settings: Settings): SettingsChanges {
  const known = changeableSettings.filter((name) => formatOfSettings([name]) <= format);
  return Object.fromEntries(known.map((name) => [name, settings[name]]));
}

/** Without those that came later and are as if they did not exist. */
export function settingsInUse(settings: Settings): readonly SettingName[] {
  return settingNames.filter((name) => {
    const { kind, format = 1 } = settingRules[name];
    return format === 1 || settingNumber(name, settings[name]) !== (kind === 'choice' ? 1 : 0);
  });
}

/** Not checked; see validateSettings. */
export function changedSettings(settings: Settings, changes: SettingsChanges): Settings {
  const changed: Record<SettingName, SettingValue> = { ...settings };
  for (const name of changeableSettings) changed[name] = changes[name] ?? settings[name];
  return changed as Settings;
}

/** The first rule the settings break, as a sentence that names setting, value and range. */
export function validateSettings(settings: Settings): string | undefined {
  for (const name of settingNames) {
    const rule: SettingRule = settingRules[name];
    const value = settings[name];
    if (rule.kind !== 'choice') {
      const problem = rangeError(name, value, rule.min, rule.max);
      if (problem !== undefined) return problem;
    } else if (!rule.choices.includes(String(value))) {
      return `${name} is ${String(value)}; it must be ${rule.choices.join(' or ')}`;
    }
  }
  return undefined;
}

/** Why somebody who founds or changes a cluster now must not ask for this. */
export function askedError(changes: SettingsChanges): string | undefined {
  for (const name of changeableSettings) {
    const rule: SettingRule = settingRules[name];
    const value = changes[name];
    if (rule.kind === 'choice' || value === undefined) continue;
    if (name === 'splitHolds') {
      return `${rule.key} is set by the cluster: to release a hold, set cluster.auto_split to on`;
    }
    if (rule.isOwn) return `${rule.key} follows from where the groups are: leave it out`;
    const { min, max, askedMin = min, askedMax = max } = rule;
    if (rule.none === true && value === 0) continue;
    const problem = rangeError(name, value, askedMin, askedMax);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

function rangeError(name: string, value: unknown, min: number, max: number): string | undefined {
  if (Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max) return undefined;
  return `${name} is ${value}; it must be an integer from ${min} to ${max}`;
}
