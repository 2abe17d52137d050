/** Reads a configuration file, YAML or JSON, as one source of option values. */
import { TextInputError } from '@cashe/codec';
import { readTextFile } from '../system/text-file.js';
import { ConfigError } from './errors.js';
import { isMinicache, minicacheSource } from './legacy/minicache-file.js';
import { redisConfError } from './redis-directives.js';
import { sectionsSource } from './sections-file.js';
import type { Source } from './source.js';
import { Tree } from './tree.js';

export const configBytesMax: number = 1024 * 1024;

/** A file's option values, and any errors in its syntax or keys. The values are validated later. */
interface ConfigFile {
  readonly source: Source;
  readonly errors: readonly ConfigError[];
}

/** Throws ConfigError if the file cannot be read or parsed, or has an unknown key. */
export function readConfigFile(file: string): Source {
  return parseConfig(readConfigText(file), file);
}

export function readConfigText(file: string): string {
  try {
    return readTextFile(file, configBytesMax);
  } catch (error) {
    if (!(error instanceof TextInputError)) throw error;
    const { line, message } = error;
    throw new ConfigError({ key: '', file, ...(line !== undefined && { line }) }, message);
  }
}

export function parseConfig(content: string, file: string): Source {
  const { source, errors } = examineConfig(content, file);
  if (errors[0] !== undefined) throw errors[0];
  return source;
}

/** Like `parseConfig`, but returns all errors instead of throwing the first. */
export function examineConfig(content: string, file: string): ConfigFile {
  const foreign = redisConfError(content);
  if (foreign !== undefined) {
    return { source: new Map(), errors: [new ConfigError({ key: '', file }, foreign)] };
  }
  const tree = new Tree(content, file);
  const broken = tree.syntaxErrors();
  if (broken.length > 0) return { source: new Map(), errors: broken };
  const errors: ConfigError[] = [];
  const source = isMinicache(tree) ? minicacheSource(tree, errors) : sectionsSource(tree, errors);
  return { source, errors };
}
