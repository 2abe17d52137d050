/**
 * Accepts the flags of the Go servers that Cashe replaces, and Go's single-dash form of any flag.
 */

import { type Given, GO_CONFIG_FLAG, legacyFlags } from '@cashe/server/config';
import { type Command, Option } from 'commander';

export function addLegacyFlags(command: Command): void {
  for (const [name, { isSwitch }] of legacyFlags) {
    command.addOption(new Option(`${name} ${isSwitch ? '[BOOL]' : '<VALUE>'}`).hideHelp());
  }
  // Wrap parseOptions to rewrite Go-style flags first. Commander would split `-config` into
  // single-letter flags, and has no hook that runs earlier.
  const parseOptions = command.parseOptions.bind(command);
  command.parseOptions = (words) => parseOptions(withDoubleDashes(command, words));
}

/** The legacy flags that were given, by name; `loadConfig` translates them. */
export function legacyFlagValues(command: Command): [string, Given][] {
  return [...legacyFlags.keys()].flatMap((name): [string, Given][] => {
    const value: unknown = command.getOptionValue(new Option(name).attributeName());
    return value === undefined
      ? []
      : [[name, { value, key: name, from: 'flag', place: () => ({}) }]];
  });
}

function withDoubleDashes(command: Command, words: readonly string[]): string[] {
  const optionOf = (name: string) => command.options.find(({ long }) => long === name);
  const result: string[] = [];
  let isValue = false;
  for (const word of words) {
    const [name = ''] = word.split('=', 1);
    const isGoStyle: boolean = !isValue && (name === '-help' || optionOf(`-${name}`) !== undefined);
    if (isGoStyle && name === '-config') result.push(`${GO_CONFIG_FLAG}=true`);
    const spelled: string = isGoStyle ? `-${word}` : word;
    result.push(spelled);
    isValue = !isValue && optionOf(spelled)?.required === true;
  }
  return result;
}
