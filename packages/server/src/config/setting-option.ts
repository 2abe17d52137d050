/**
 * Builds the config option for a cluster-wide setting from its range and default in `settingRules`.
 */
import {
  type ChangeableSetting,
  type ChoiceRule,
  type NumberRule,
  resolveAlias,
  type SettingName,
  type SettingRule,
  type SettingRules,
  type Settings,
  settingRules,
} from '@cashe/codec';
import { z } from 'zod';
import type { OptionSpec } from './option.js';
import { bytes, bytesText, integer, keyspaceEvents, keyspaceEventsText, oneOf } from './values.js';

/** The value types of the replicated settings in one config section, by option key. */
export type SettingOptions<Section extends string> = {
  readonly [Name in UserSetting as SettingRules[Name]['key'] &
    `${Section}.${string}`]: Settings[Name];
};

/** The settings that users can set, as opposed to those that the cluster manages itself. */
type UserSetting = {
  readonly [Name in ChangeableSetting]: SettingRules[Name] extends { readonly isOwn: true }
    ? never
    : Name;
}[ChangeableSetting];

type SettingOption<Value> = Pick<OptionSpec<Value>, 'schema' | 'format' | 'fallback'> & {
  readonly replicated: true;
};

export function settingOption<Name extends SettingName>(name: Name): SettingOption<Settings[Name]> {
  const rule: SettingRule = settingRules[name];
  const option = rule.kind === 'choice' ? choiceOption(rule) : numberOption(rule);
  return option as SettingOption<Settings[Name]>;
}

function choiceOption(rule: ChoiceRule): SettingOption<string> {
  const schema = z.preprocess(
    (word) => (typeof word === 'string' ? resolveAlias(rule, word) : word),
    oneOf(rule.choices),
  );
  return { schema, fallback: rule.initial, replicated: true };
}

function numberOption({ kind, initial, none, ...range }: NumberRule): SettingOption<number> {
  const { requestMin = range.min, requestMax = range.max } = range;
  const common = { fallback: initial, replicated: true } as const;
  if (range.key === settingRules.notifyKeyspaceEvents.key) {
    return { ...common, schema: keyspaceEvents(requestMax), format: keyspaceEventsText };
  }
  if (kind === 'bytes')
    return { ...common, schema: bytes(requestMin, requestMax), format: bytesText };
  if (none !== true) return { ...common, schema: integer(requestMin, requestMax) };
  const schema = integer(requestMin, requestMax, new Map([['none', 0]]));
  return { ...common, schema, format: (value) => (value === 0 ? 'none' : value) };
}
