/** Loads a node's configuration. Flags override the environment, which overrides the file. */

import { resolve } from 'node:path';
import { environmentConfig, type Variables } from './environment.js';
import { readConfigFile } from './file.js';
import { translateLegacy } from './legacy/flags.js';
import { nodeMemory } from './memory.js';
import { type Resolved, resolveOptions } from './resolve.js';
import type { Source } from './source.js';

interface LoadInput {
  readonly flags: Source;
  /** The value of --config. If undefined, CASHE_CONFIG is used if it is set. */
  readonly configFile: string | undefined;
  readonly variables: Variables;
  /** True if the log goes to a terminal. */
  readonly terminal: boolean;
}

export interface Loaded extends Resolved {
  /** Non-fatal configuration warnings, for the log. */
  readonly warnings: readonly string[];
}

/** Throws ConfigError. */
export function loadConfig(input: LoadInput): Loaded {
  const environment = environmentConfig(input.variables);
  const file = input.configFile ?? environment.configFile;
  const { sources, notes } = translateLegacy({
    flags: input.flags,
    environment: environment.source,
    file: file === undefined ? new Map() : readConfigFile(file),
  });
  const resolved = resolveOptions(sources, {
    terminal: input.terminal,
    memoryBytes: nodeMemory().bytes,
  });
  const warnings = [...environment.warnings, ...notes, ...portWarnings(resolved, input.flags)];
  const options = { ...resolved.options, ...(file !== undefined && { configFile: resolve(file) }) };
  return { ...resolved, options, warnings };
}

const REDIS_PORT = 6379;

/** `--port` is raft-cache's flag for HTTP, where its value has a colon, and Redis's without one. */
function portWarnings({ options }: Resolved, flags: Source): string[] {
  const { http, listen, redis } = options;
  if (redis.listen !== undefined) return [];
  const warning = (port: number, protocol: string): string[] => [
    `port ${port} serves ${protocol}, not Redis clients; for those, use --redisaddr=:${port}`,
  ];
  const isRedisFlag = /^\d+$/.test(String(flags.get('--port')?.value));
  if (http.rest && (isRedisFlag || http.rest.port === REDIS_PORT)) {
    return warning(http.rest.port, 'HTTP');
  }
  return listen.port === REDIS_PORT ? warning(REDIS_PORT, 'gRPC') : [];
}
