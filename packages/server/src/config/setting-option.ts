/** Derives the config options of the replicated settings from their declarations. */
import {
  type ChoiceRule,
  NO_KEY_GROUPS,
  type NumberRule,
  resolveAlias,
  type SettingName,
  type SettingRule,
  type SettingRules,
  type Settings,
  settingNames,
  settingRules,
  settingTextError,
  type TextRule,
} from '@cashe/codec';
import { z } from 'zod';
import type { OptionSpec } from './option.js';
import {
  bytes,
  bytesText,
  integer,
  keyspaceEvents,
  keyspaceEventsText,
  milliseconds,
  oneOf,
} from './values.js';

/** The options of the replicated settings in one config section, by option key. */
export type SettingOptions<Section extends string> = {
  readonly [Name in UserSetting as SettingRules[Name]['key'] & `${Section}.${string}`]: OptionSpec<
    Settings[Name]
  >;
};

/** The settings that users can set, as opposed to those that the cluster manages itself. */
type UserSetting = {
  readonly [Name in SettingName]: SettingRules[Name] extends { readonly isOwn: true }
    ? never
    : Name;
}[SettingName];

export function settingOptions<Section extends string>(section: Section): SettingOptions<Section> {
  const entries = settingNames.flatMap((name) => {
    const rule: SettingRule = settingRules[name];
    const isOwn = rule.kind !== 'choice' && rule.isOwn === true;
    return isOwn || !rule.key.startsWith(`${section}.`) ? [] : [[rule.key, settingOption(name)]];
  });
  return Object.fromEntries(entries);
}

export function settingOption<Name extends SettingName>(name: Name): OptionSpec<Settings[Name]> {
  const rule: SettingRule = settingRules[name];
  const { about, initial, option } = rule;
  const spec: OptionSpec<unknown> = {
    ...syntaxOf(rule),
    help: about.charAt(0).toLowerCase() + about.slice(1).replace(/\.$/, ''),
    ...(option?.defaultText === undefined && { fallback: initial }),
    ...option,
    replicated: true,
  };
  return spec as OptionSpec<Settings[Name]>;
}

type Syntax<Value> = Pick<OptionSpec<Value>, 'schema' | 'format'>;

function syntaxOf(rule: SettingRule): Syntax<string> | Syntax<number> {
  if (rule.kind === 'text') return textSyntax(rule);
  return rule.kind === 'choice' ? choiceSyntax(rule) : numberSyntax(rule);
}

function textSyntax(rule: TextRule): Syntax<string> {
  const schema = z.string({ error: 'must be text' }).transform((given, context) => {
    const text = given === NO_KEY_GROUPS ? '' : given;
    const message = settingTextError(rule, text);
    if (message !== undefined) context.addIssue({ code: 'custom', message });
    return text;
  });
  return { schema, format: (text) => text || NO_KEY_GROUPS };
}

function choiceSyntax(rule: ChoiceRule): Syntax<string> {
  const schema = z.preprocess(
    (word) => (typeof word === 'string' ? resolveAlias(rule, word) : word),
    oneOf(rule.choices),
  );
  return { schema };
}

function numberSyntax({ kind, none, isKeyspaceEvents, ...range }: NumberRule): Syntax<number> {
  const { requestMin = range.min, requestMax = range.max } = range;
  if (isKeyspaceEvents) return { schema: keyspaceEvents(requestMax), format: keyspaceEventsText };
  if (kind === 'bytes') return { schema: bytes(requestMin, requestMax), format: bytesText };
  const number = kind === 'ms' ? milliseconds : integer;
  if (none !== true) return { schema: number(requestMin, requestMax) };
  const schema = number(requestMin, requestMax, new Map([['none', 0]]));
  return { schema, format: (value) => (value === 0 ? 'none' : value) };
}
