/** Converts the replicated settings between the host's types and protobuf messages. */
import {
  CodecError,
  changesFrom,
  type SettingName,
  type SettingRule,
  type Settings,
  type SettingsChanges,
  settingNames,
  settingOnWire,
  settingRules,
  settingsFrom,
} from '@cashe/codec';
import type {
  CacheSettings,
  SettingsChanges as ChangesMessage,
  ClusterSettings,
} from '@cashe/proto';

/**
 * The fields of CacheSettings and ClusterSettings in one object. Each message's encoder ignores the
 * fields that it does not know.
 */
type Numbers = CacheSettings & Omit<ClusterSettings, 'cache'>;

export function cacheSettings(settings: Settings): CacheSettings {
  return numbersOf(settings);
}

/** The result also fits `cashe.raft.v1.ReplicatedSettings`, which has the same shape. */
export function settingsMessage(settings: Settings): ClusterSettings {
  const numbers = numbersOf(settings);
  return { ...numbers, cache: numbers };
}

function numbersOf(settings: Settings): Numbers {
  const numbers = settingNames.map((name) => [name, settingOnWire(name, settings[name])]);
  return Object.fromEntries(numbers) as Numbers & Record<SettingName, number | string>;
}

/**
 * Throws a CodecError if the settings are missing or have an enum value unknown to this release.
 */
export function settingsOf(message: ClusterSettings | undefined): Settings {
  if (message?.cache === undefined) throw new CodecError('settings are missing');
  const provided: Partial<Record<SettingName, number | string | undefined>> = {
    ...message.cache,
    ...message,
  };
  // Older releases omit the settings that they do not know, so read a missing one as 0.
  const numbers = settingNames.map((name) => [name, provided[name] ?? 0]);
  return settingsFrom(Object.fromEntries(numbers));
}

/** Throws a CodecError for an enum value unknown to this release. */
export function changesOf(message: ChangesMessage): SettingsChanges {
  return changesFrom(message, (name, number) => {
    const rule: SettingRule = settingRules[name];
    const choices = rule.kind === 'choice' ? rule.choices : [];
    const prefix = name.replace(/[A-Z]/g, '_$&');
    const known = choices
      .map((choice) => `${prefix}_${choice.replace('-', '_')}`.toUpperCase())
      .join(' and ');
    return new CodecError(`${name} is ${number}; ${known} are allowed`);
  });
}
