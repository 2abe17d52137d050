/** Loads a node's configuration. Flags override the environment, which overrides the file. */

import { environmentConfig, type Variables } from './environment.js';
import { readConfigFile } from './file.js';
import { translateLegacy } from './legacy-flags.js';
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
  return { ...resolved, warnings: [...environment.warnings, ...notes] };
}
