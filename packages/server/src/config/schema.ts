/**
 * The table of all options, with each option's name, flag, schema, default and help text. Flags,
 * environment variables, file keys, `--help`, the reference and the example file are all derived
 * from it. To add an option, add an entry to its file in `sections/`.
 */
import type { OptionAlias, OptionSpec, OptionSpecs } from './option.js';
import { type AccessValues, accessOptions } from './sections/access.js';
import { type CacheValues, cacheOptions } from './sections/cache.js';
import { type ClusterValues, clusterOptions } from './sections/cluster.js';
import { type HttpValues, httpOptions } from './sections/http.js';
import { type LimitsValues, limitsOptions } from './sections/limits.js';
import { type ListenValues, listenOptions } from './sections/listen.js';
import { type LoggingValues, loggingOptions } from './sections/logging.js';
import { type NodeValues, nodeOptions } from './sections/node.js';
import { type RaftValues, raftOptions } from './sections/raft.js';
import { type RedisValues, redisOptions } from './sections/redis.js';
import { type TlsValues, tlsOptions } from './sections/tls.js';

export interface OptionValues
  extends NodeValues,
    ListenValues,
    ClusterValues,
    CacheValues,
    TlsValues,
    AccessValues,
    HttpValues,
    RedisValues,
    RaftValues,
    LimitsValues,
    LoggingValues {}

export type OptionKey = keyof OptionValues;

export const optionSpecs: OptionSpecs<OptionValues> = {
  ...nodeOptions,
  ...listenOptions,
  ...clusterOptions,
  ...cacheOptions,
  ...tlsOptions,
  ...accessOptions,
  ...httpOptions,
  ...redisOptions,
  ...raftOptions,
  ...limitsOptions,
  ...loggingOptions,
};

export const optionKeys: readonly OptionKey[] = Object.keys(optionSpecs) as OptionKey[];

/** The section titles, in the order used by `--help` and the reference. */
export const sectionTitles: ReadonlyMap<string, string> = new Map([
  ['node', 'Node'],
  ['listen', 'Addresses'],
  ['cluster', 'Cluster'],
  ['cache', 'Cache'],
  ['tls', 'TLS'],
  ['access', 'Access'],
  ['http', 'REST, health and metrics'],
  ['redis', 'Redis'],
  ['raft', 'Raft and its log'],
  ['limits', 'Limits'],
  ['logging', 'Log'],
]);

/** An option's canonical key, and the alias by which it was named, if any. */
export interface OptionName {
  readonly key: OptionKey;
  readonly alias: OptionAlias | undefined;
}

/** All accepted option names: first the canonical keys, then the aliases. */
export const optionNames: ReadonlyMap<string, OptionName> = new Map([
  ...optionKeys.map((key): [string, OptionName] => [key, { key, alias: undefined }]),
  ...optionKeys.flatMap((key) => {
    const { aliases = [] }: OptionSpec<unknown> = optionSpecs[key];
    return aliases.map((alias): [string, OptionName] => [alias.key, { key, alias }]);
  }),
]);

export function sectionOf(name: string): string {
  return name.slice(0, name.indexOf('.'));
}
