/** All sources of a process together: flags, then the environment, then the file. */

import { environmentConfig, type Variables } from './environment.js';
import { readConfigFile } from './file.js';
import { translateLegacy } from './legacy-flags.js';
import { nodeMemory } from './memory.js';
import { type Resolved, resolveOptions } from './resolve.js';
import type { Source } from './source.js';

interface LoadInput {
  readonly flags: Source;
  /** --config; undefined: what the environment names, or none. */
  readonly configFile: string | undefined;
  readonly variables: Variables;
  /** The log goes to a terminal. */
  readonly terminal: boolean;
}

export interface Loaded extends Resolved {
  /** For the log: nothing that keeps a node from starting. */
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
