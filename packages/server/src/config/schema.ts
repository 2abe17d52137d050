/**
 * The table of all options. Each is declared once, in its file in `sections/` or as a replicated
 * setting. Its flag, environment variable, file key, help, reference entry, embedding option and
 * property in `NodeOptions` are derived from that. A section is a class, so that each option's type
 * stands with its declaration.
 */
import type { OptionAlias, OptionSpec, ValueOf } from './option.js';
import { AccessSection } from './sections/access.js';
import { ClusterSection } from './sections/cluster.js';
import { HttpSection } from './sections/http.js';
import { LimitsSection } from './sections/limits.js';
import { ListenSection } from './sections/listen.js';
import { LoggingSection } from './sections/logging.js';
import { NodeSection } from './sections/node.js';
import { RaftSection } from './sections/raft.js';
import { RedisSection } from './sections/redis.js';
import { TlsSection } from './sections/tls.js';
import { type SettingOptions, settingOptions } from './setting-option.js';

export interface Declarations
  extends NodeSection,
    ListenSection,
    ClusterSection,
    TlsSection,
    AccessSection,
    HttpSection,
    RedisSection,
    RaftSection,
    LimitsSection,
    LoggingSection,
    SettingOptions<'cluster' | 'cache'> {}

export type OptionKey = keyof Declarations;
export type OptionValues = { readonly [K in OptionKey]: ValueOf<Declarations[K]> };

export const optionSpecs: { readonly [K in OptionKey]: OptionSpec<OptionValues[K]> } = {
  ...new NodeSection(),
  ...new ListenSection(),
  ...new ClusterSection(),
  ...settingOptions('cluster'),
  ...settingOptions('cache'),
  ...new TlsSection(),
  ...new AccessSection(),
  ...new HttpSection(),
  ...new RedisSection(),
  ...new RaftSection(),
  ...new LimitsSection(),
  ...new LoggingSection(),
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
