/**
 * Generates the flags of `serve` from the option table, and reads them as a configuration source.
 */

import {
  defaultText,
  type Given,
  type OptionSpec,
  optionKeys,
  optionSpecs,
  type Source,
  sectionOf,
  sectionTitles,
} from '@cashe/server/config';
import { type Command, Option } from 'commander';
import { addLegacyFlags, legacyFlagValues } from '../commands/serve/legacy-flags.js';

export function addConfigFlags(command: Command): void {
  for (const key of optionKeys) {
    const spec: OptionSpec<unknown> = optionSpecs[key];
    const { flag, help } = spec;
    if (flag === undefined) continue;
    const words = flag.argument === undefined ? flag.name : `${flag.name} <${flag.argument}>`;
    const option = new Option(words, `${help} (default: ${defaultText(spec)})`);
    option.helpGroup(`${sectionTitles.get(sectionOf(key))}:`);
    if (flag.repeatable) {
      option.argParser((word: string, before: readonly string[] = []) => [...before, word]);
    }
    command.addOption(option);
    // Each switch gets a --no- form, so that a flag can turn off what the config file turns on.
    if (flag.argument === undefined) {
      command.addOption(new Option(flag.name.replace('--', '--no-')).hideHelp());
    }
  }
  addLegacyFlags(command);
}

export function flagSource(command: Command): Source {
  const source = new Map<string, Given>(legacyFlagValues(command));
  for (const key of optionKeys) {
    const { flag }: OptionSpec<unknown> = optionSpecs[key];
    if (flag === undefined) continue;
    const attribute = new Option(flag.name).attributeName();
    if (command.getOptionValueSource(attribute) !== 'cli') continue;
    const value: unknown = command.getOptionValue(attribute);
    source.set(key, { value, key: flag.name, from: 'flag', place: () => ({}) });
  }
  return source;
}
