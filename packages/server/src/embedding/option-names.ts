import { misspelledOption } from '@cashe/codec';
import { ConfigError } from '../config/errors.js';

/**
 * Maps option names that users may know from the command line or from other servers (in lower case)
 * to the embedding API's names for them.
 */
const otherNames: ReadonlyMap<string, string> = new Map([
  ['listenaddr', 'listen'],
  ['raftaddr', 'raftListen'],
  ['leaderaddr', 'join'],
  ['joinaddr', 'join'],
  ['restaddr', 'rest'],
  ['redisaddr', 'redis'],
  ['metricsaddr', 'metrics'],
  ['advertiseaddr', 'advertise'],
  ['advertiseraftaddr', 'advertiseRaft'],
  ['genesis', 'founders'],
  ['ssl', 'tls'],
]);

/**
 * Throws ConfigError for a misspelled option, which would silently leave the default in force.
 * Other unknown properties are ignored, so a program can pass its own configuration object.
 */
export function rejectMisspelled(
  options: object | undefined,
  names: readonly string[],
  prefix = '',
): void {
  for (const [name, value] of Object.entries(options ?? {})) {
    if (value === undefined || names.includes(name)) continue;
    const meant = otherNames.get(name.toLowerCase()) ?? misspelledOption(name, names);
    if (meant === undefined || !names.includes(meant)) continue;
    if (Reflect.get(options ?? {}, meant) !== undefined) continue;
    throw new ConfigError({ key: prefix + name }, `is not an option; did you mean ${meant}?`);
  }
}
