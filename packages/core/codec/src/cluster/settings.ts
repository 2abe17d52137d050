/** The types, conversions and validation of the settings that `setting-rules.ts` declares. */

import { CodecError } from '../errors.js';
import { BASE_FORMAT } from '../log/feature-formats.js';
import {
  type ChoiceRule,
  type SettingRule,
  type SettingRules,
  settingRules,
  type TextRule,
} from './setting-rules.js';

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

/** State that is kept among the settings. Requests cannot change it, but may send it back. */
export const internalSettings: readonly SettingName[] = [
  'nextKeyGroups',
  'keyMoves',
  'keyUse',
  'revisionMin',
  'shardBudgets',
  'suggestedKeyGroups',
];

/** The defaults for a newly bootstrapped cluster. */
export const initialSettings: Settings = Object.fromEntries(
  settingNames.map((name) => [name, settingRules[name].initial]),
) as Settings;

/**
 * The settings of a cluster that is bootstrapped with these options. A capacity asks for a cache of
 * that many keys, so it makes every key evictable, unless the options also name a policy.
 */
export function bootstrapSettings(given: Partial<Settings>): Settings {
  const eviction = given.entriesMax ? 'lru' : initialSettings.eviction;
  return { ...initialSettings, eviction, ...given };
}

/** Converts a value to its wire form: a choice as its 1-based position, others unchanged. */
export function settingOnWire(name: SettingName, value: SettingValue): number | string {
  const rule: SettingRule = settingRules[name];
  return rule.kind === 'choice' ? rule.choices.indexOf(String(value)) + 1 : value;
}

/** The inverse of `settingOnWire`. Returns undefined for a choice unknown to this release. */
export function settingValue(name: SettingName, number: number | string): SettingValue | undefined {
  const rule: SettingRule = settingRules[name];
  return rule.kind === 'choice' ? rule.choices[Number(number) - 1] : number;
}

/**
 * Converts settings from their wire form, reading 0 as the first choice. Throws a CodecError for an
 * unknown choice.
 */
export function settingsFrom(numbers: Readonly<Record<SettingName, number | string>>): Settings {
  const values = settingNames.map((name) => {
    const number = numbers[name];
    if (settingRules[name].kind === 'text') return [name, number || ''];
    const isFirst = number === 0 && settingRules[name].kind === 'choice';
    const value = settingValue(name, isFirst ? 1 : number);
    if (value !== undefined) return [name, value];
    throw new CodecError(`${name} is ${number}, a choice that this release does not know`);
  });
  return Object.fromEntries(values) as Settings;
}

/** Returns the log format that these settings need. */
export function formatOfSettings(names: readonly SettingName[]): number {
  return Math.max(BASE_FORMAT, ...names.map((name) => settingRules[name].format ?? 1));
}

/** Returns the choice that `text` names, by an alias or in any case, or else `text` itself. */
export function resolveAlias({ aliases = {}, choices }: ChoiceRule, text: string): string {
  const word = text.toLowerCase();
  if (Object.hasOwn(aliases, word)) return aliases[word]!;
  return choices.includes(word) ? word : text;
}

/** Returns the values of all changeable settings that the given log format supports. */
export function changesWithin(format: number, settings: Settings): SettingsChanges {
  const known = changeableSettings.filter((name) => formatOfSettings([name]) <= format);
  return Object.fromEntries(known.map((name) => [name, settings[name]]));
}

/**
 * Returns the settings to store in snapshots and to hash. A setting added after format 1 is left
 * out while it is 0 or its first choice, so that adding it changed no digest.
 */
export function settingsInUse(settings: Settings): readonly SettingName[] {
  return settingNames.filter((name) => {
    const { kind, format = 1 } = settingRules[name];
    if (kind === 'text') return settings[name] !== '';
    return format === 1 || settingOnWire(name, settings[name]) !== (kind === 'choice' ? 1 : 0);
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
    if (rule.kind === 'text') {
      const error = settingTextError(rule, String(value));
      if (error !== undefined) return `${rule.key} ${error}`;
    } else if (rule.kind !== 'choice') {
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
    if (rule.kind === 'choice' || rule.kind === 'text' || value === undefined) continue;
    if (internalSettings.includes(name)) continue;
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

export function settingTextError({ parse }: TextRule, text: string): string | undefined {
  try {
    parse(text);
    return undefined;
  } catch (error) {
    if (error instanceof CodecError) return error.message;
    throw error;
  }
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

/** Returns a `cashe.v1.SettingsChanges`. Two of its enums are not optional: 0 is unchanged. */
export function changesMessage<Message extends object>(changes: SettingsChanges): Message {
  const numbers = changeableSettings.flatMap((name) => {
    const value = changes[name];
    return value === undefined ? [] : [[name, settingOnWire(name, value)]];
  });
  return { eviction: 0, reads: 0, ...Object.fromEntries(numbers) };
}

/** Reads a `cashe.v1.SettingsChanges`. `unknown` makes the error for a number without a meaning. */
export function changesFrom(
  message: { readonly [Name in ChangeableSetting]?: number | string | undefined },
  unknown: (name: ChangeableSetting, number: number | string) => Error,
): SettingsChanges {
  const provided = changeableSettings.flatMap((name) => {
    const number = message[name];
    if (number === undefined || (number === 0 && settingRules[name].kind === 'choice')) return [];
    const value = settingValue(name, number);
    if (value === undefined) throw unknown(name, number);
    return [[name, value]];
  });
  return Object.fromEntries(provided);
}
