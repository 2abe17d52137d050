/** The settings that `cashe config set` can change at runtime, by their configuration file keys. */
import {
  type ChangeableSetting,
  changeableSettings,
  commandLimitMs,
  didYouMean,
  internalSettings,
  type SettingRule,
  type Settings,
  type SettingsChanges,
  settingRules,
} from '@cashe/codec';
import { type ConfigureNodeRequest, type ConfigureNodeResponse, LogLevel } from '@cashe/proto';
import { type OptionSpec, optionNames, optionSpecs, settingOption } from '@cashe/server/config';
import type { z } from 'zod';
import { CommandError, exitCodes } from '../../program/exit-codes.js';

type Value = string | number;
type NodeField = Exclude<keyof ConfigureNodeRequest, 'logLevel'>;

interface Common {
  readonly key: string;
  /** Parses a command-line value. Throws CommandError. */
  parse(word: string): Value;
  /** Formats a value as it would appear in a configuration file. */
  format(value: Value): Value;
}

/** Replicated: the same on all nodes. */
interface ClusterSetting extends Common {
  readonly scope: 'cluster';
  read(settings: Settings): Value;
  /** Differs from `read` where 0 stands for a default, or where a minimum applies. */
  inEffect(settings: Settings, node: () => Promise<ConfigureNodeResponse>): Promise<Value>;
  changes(value: Value): SettingsChanges;
}

/** Applies to one node, until it restarts. */
interface NodeSetting extends Common {
  readonly scope: 'node';
  read(node: ConfigureNodeResponse): Value;
  request(value: Value): ConfigureNodeRequest;
}

export type Settable = ClusterSetting | NodeSetting;

type Kind = Pick<OptionSpec<unknown>, 'schema' | 'format'>;

export const settables: readonly Settable[] = [
  ...changeableSettings.filter((name) => !internalSettings.includes(name)).map(ofCluster),
  logLevel(),
  ofNode('limits.unary_calls_max', 'unaryCallsMax'),
  ofNode('limits.session_streams_max', 'sessionStreamsMax'),
  ofNode('limits.watch_streams_max', 'watchStreamsMax'),
  ofNode('limits.principals_max', 'principalsMax'),
  ofNode('limits.total_bytes_max', 'totalBytesMax'),
];

/** Looks up a setting by its key or an alias. Throws CommandError. */
export function settableOf(word: string): Settable {
  const key = optionNames.get(word)?.key ?? word;
  const found = settables.find((one) => one.key === key);
  if (found !== undefined) return found;
  const renamed = changeableSettings
    .map((name): SettingRule => settingRules[name])
    .find(({ redis }) => redis?.name === word);
  if (renamed !== undefined) {
    const message = `${word} is a parameter of Redis; Cashe calls it ${renamed.key}`;
    throw new CommandError(exitCodes.usage, message);
  }
  const keys = settables.map((one) => one.key);
  const known = optionNames.has(word);
  const why = known
    ? `${word} cannot change at runtime: edit the node's configuration and restart it`
    : `unknown key ${JSON.stringify(word)}${didYouMean(word, keys)}`;
  throw new CommandError(exitCodes.usage, `${why}; runtime settings: ${keys.join(', ')}`);
}

function common(key: string, { schema, format }: Kind): Common {
  return {
    key,
    parse: (word) => parsed(key, schema, word),
    format: (value) => (format === undefined ? value : (format(value) as Value)),
  };
}

function parsed(key: string, schema: z.ZodType, word: string): Value {
  const result = schema.safeParse(word);
  if (result.success) return result.data as Value;
  const [issue] = result.error.issues;
  throw new CommandError(exitCodes.usage, `${key} ${issue?.message ?? 'is not valid'}`);
}

function ofCluster(name: ChangeableSetting): ClusterSetting {
  return {
    ...common(settingRules[name].key, settingOption(name) as Kind),
    scope: 'cluster',
    read: (settings) => settings[name],
    inEffect: async (settings, node) => {
      const isSize = name === 'requestBytesMax' || name === 'replyBytesMax';
      if (!isSize && name !== 'commandMsMax') return settings[name];
      const { payloadBytesDefault } = await node();
      // A release that does not report the default has none of these settings.
      if (payloadBytesDefault === undefined) return settings[name];
      if (!isSize) return commandLimitMs(settings);
      return Math.max(settings.valueBytesMax, settings[name] || payloadBytesDefault);
    },
    changes: (value) => ({ [name]: value }),
  };
}

function ofNode(key: `limits.${string}` & keyof typeof optionSpecs, field: NodeField): NodeSetting {
  return {
    ...common(key, optionSpecs[key] as Kind),
    scope: 'node',
    read: (node) => node[field],
    request: (value) => ({ logLevel: LogLevel.UNSPECIFIED, [field]: value }),
  };
}

const levels: ReadonlyMap<Value, LogLevel> = new Map<Value, LogLevel>([
  ['error', LogLevel.ERROR],
  ['warn', LogLevel.WARN],
  ['info', LogLevel.INFO],
  ['debug', LogLevel.DEBUG],
]);

function logLevel(): NodeSetting {
  const key = 'logging.level';
  return {
    ...common(key, optionSpecs[key]),
    scope: 'node',
    read: (node) => [...levels].find(([, number]) => number === node.logLevel)?.[0] ?? 'info',
    request: (value) => ({ logLevel: levels.get(value) ?? LogLevel.UNSPECIFIED }),
  };
}
