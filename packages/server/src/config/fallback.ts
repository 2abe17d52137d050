import type { OptionSpec } from './option.js';
import { type OptionKey, type OptionValues, optionSpecs } from './schema.js';
import type { SpecifiedOptions } from './source.js';

/** The options that have a constant default. */
type FallbackKey =
  | 'node.id'
  | 'node.zone'
  | 'node.leave_on_exit'
  | 'node.rejoin'
  | 'node.drain_ms'
  | 'listen.insecure'
  | 'cluster.wait_for_join'
  | 'cluster.groups'
  | 'access.roles'
  | 'access.bindings'
  | 'access.tokens'
  | 'access.audit'
  | 'http.compat'
  | 'http.allowed_hosts'
  | 'http.trusted_origins'
  | 'redis.sentinel_name'
  | 'redis.cluster_mode'
  | 'logging.level'
  | 'logging.file_bytes_max'
  | 'logging.files_max'
  | Extract<OptionKey, `raft.${string}` | `limits.${string}`>;

/** Returns the option's configured value, or its default. */
export function withFallback<K extends FallbackKey>(
  options: SpecifiedOptions,
  key: K,
): OptionValues[K] {
  const own = options[key];
  if (own !== undefined) return own;
  const { fallback }: OptionSpec<OptionValues[K]> = optionSpecs[key];
  if (fallback === undefined) throw new Error(`${key} has no default`);
  return fallback;
}
