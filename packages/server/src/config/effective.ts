/** The effective configuration: the final value of each option and the source that set it. */
import { fallbackOf } from './fallback.js';
import type { OptionSpec } from './option.js';
import type { NodeOptions } from './options.js';
import type { Origin, Resolved } from './resolve.js';
import { ownEntry } from './rules.js';
import { type OptionKey, optionKeys, optionSpecs, sectionOf } from './schema.js';
import type { GenesisEntry } from './sections/cluster.js';

/** The effective value of one option. */
export interface Effective {
  readonly key: OptionKey;
  /** The value in config file form, with secrets redacted. Undefined if the option is unset. */
  readonly value: unknown;
  /** The value is a default that grows with the data. Setting the option would stop that growth. */
  readonly isMinimum: boolean;
  /** Where the value was set, or undefined if it is the default. */
  readonly origin: Origin | undefined;
}

export function effectiveValues(resolved: Resolved): readonly Effective[] {
  const derived: ReadonlyMap<OptionKey, unknown> = derivedValues(resolved.options);
  const member = ownEntry(resolved.specified);
  return optionKeys.map((key) => {
    const spec: OptionSpec<unknown> = optionSpecs[key];
    // Show no default for a cluster-wide setting. That default applies only when bootstrapping, so
    // a running cluster may have another value.
    const fallback = spec.replicated === true ? undefined : fallbackOf(resolved.specified, key);
    const raw: unknown = resolved.specified[key] ?? derived.get(key) ?? fallback;
    const entryKey = inheritedKeys.get(key);
    const isEntry = entryKey !== undefined && member?.[entryKey] !== undefined;
    const inherited = isEntry ? resolved.origins.get('cluster.genesis') : undefined;
    const origin = resolved.origins.get(key) ?? inherited;
    const isMinimum = spec.grows === true && resolved.specified[key] === undefined;
    return { key, value: shown(spec, raw), isMinimum, origin };
  });
}

/**
 * Options that default to the node's own addresses in `cluster.genesis`, the list of the cluster's
 * initial members.
 */
const inheritedKeys: ReadonlyMap<OptionKey, keyof GenesisEntry> = new Map([
  ['listen.client', 'client'],
  ['listen.raft', 'raft'],
  ['listen.advertise_client', 'client'],
  ['listen.advertise_raft', 'raft'],
  ['http.rest', 'rest'],
]);

function shown(spec: OptionSpec<unknown>, value: unknown): unknown {
  if (value === undefined) return undefined;
  if (spec.redact !== undefined) return spec.redact(value);
  return spec.format === undefined ? value : spec.format(value);
}

/** Defaults that are derived from other options or from the node's memory. */
function derivedValues(options: NodeOptions): ReadonlyMap<OptionKey, unknown> {
  return new Map<OptionKey, unknown>([
    ['node.data_dir', options.dataDir],
    ['listen.client', options.listen],
    ['listen.raft', options.raftListen],
    ['listen.advertise_client', options.advertiseClient],
    ['listen.advertise_raft', options.advertiseRaft],
    ['tls.client_auth', options.tls?.clientAuth],
    ['http.rest', options.http.rest],
    ['http.client_auth', options.tls && options.http.clientAuth],
    ['logging.json', options.log.format === 'json'],
    ['raft.follower_log_bytes_max', Math.floor(options.raft.walBytesMax / 2)],
    ['limits.total_bytes_max', options.limits.totalBytesMax],
    ['limits.connection_bytes_max', options.limits.traffic.connectionBytesMax],
    ['limits.held_bytes_max', options.limits.traffic.totalBytesMax],
  ]);
}

/** Rarely changed sections, whose options are logged only if they were set explicitly. */
const quietSections: ReadonlySet<string> = new Set(['raft', 'limits', 'logging']);

/**
 * The effective options as fields for the startup log line. `cashe config print` shows them all.
 */
export function effectiveSettings(resolved: Resolved): Record<string, unknown> {
  const fields: Record<string, unknown> = {};
  for (const { key, value, origin } of effectiveValues(resolved)) {
    if (origin !== undefined || !quietSections.has(sectionOf(key))) fields[key] = value;
  }
  const specified = [...resolved.origins].map(([key, { from }]) => `${key}:${from}`);
  return { ...fields, stated: specified.join(',') || 'nothing' };
}
