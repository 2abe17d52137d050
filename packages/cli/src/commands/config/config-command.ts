/** `cashe config`: what a node would be started with, and what it may be started with. */

import {
  configErrors,
  effectiveJson,
  effectiveValues,
  effectiveYaml,
  examineConfig,
  exampleYaml,
  loadConfig,
  readConfigText,
  referenceMarkdown,
  type Source,
  translateLegacy,
  type Variables,
} from '@cashe/server/config';
import type { Command } from 'commander';
import type { Io } from '../../io/io.js';
import { exitCodes } from '../../program/exit-codes.js';
import { addConfigFlags, flagSource } from '../../program/flags.js';

export interface ConfigActions {
  printConfig(
    flags: Source,
    options: { readonly config?: string; readonly json: boolean },
  ): Promise<number>;
  checkConfig(file: string, flags: Source): Promise<number>;
  configExample(): Promise<number>;
  configReference(): Promise<number>;
}

/** Returns the command, for further ones below it. */
export function addConfigCommands(
  program: Command,
  actions: ConfigActions,
  finish: (run: Promise<number>) => Promise<void>,
): Command {
  const config = program
    .command('config')
    .description('show, check or change the configuration of nodes: `cashe config --help`');
  const print = config
    .command('print')
    .description(
      'print what a node started with these flags, this environment and this file would run ' +
        'with, and where each value comes from; secrets are not shown',
    )
    .option('--config <FILE>', 'the file (default: what CASHE_CONFIG names)')
    .option('--json', 'print JSON', false);
  addConfigFlags(print);
  print.action((options: { config?: string; json: boolean }) =>
    finish(actions.printConfig(flagSource(print), options)),
  );
  const check = config
    .command('check')
    .description(
      'check a configuration file, for every founder that it names unless it says which node it ' +
        'is for; one line per problem, exit code 2 when there is one. Flags that the node is ' +
        'started with may be added; the environment does not count',
    )
    .argument('<file>');
  addConfigFlags(check);
  check.action((file: string) => finish(actions.checkConfig(file, flagSource(check))));
  config
    .command('example')
    .description('print a configuration file with every option')
    .action(() => finish(actions.configExample()));
  config
    .command('reference')
    .description('print the tables of options of docs/configuration.md')
    .action(() => finish(actions.configReference()));
  return config;
}

export function configActions(variables: Variables, io: Io): ConfigActions {
  return {
    printConfig: async (flags, { config: configFile, json }) => {
      const terminal = io.stderrIsTerminal;
      const loaded = loadConfig({ flags, configFile, variables, terminal });
      for (const warning of loaded.warnings) io.complain(`cashe: warning: ${warning}`);
      const values = effectiveValues(loaded);
      await io.write(json ? effectiveJson(values) : effectiveYaml(values));
      return exitCodes.ok;
    },
    checkConfig: async (file, flags) => {
      const { source, errors } = examineConfig(readConfigText(file), file);
      const { sources } = translateLegacy({ flags, environment: new Map(), file: source });
      const all = [...errors, ...configErrors(sources)];
      for (const { message } of all) io.complain(message);
      if (all.length > 0) return exitCodes.usage;
      await io.write(`${file}: no problems\n`);
      return exitCodes.ok;
    },
    configExample: async () => {
      await io.write(exampleYaml());
      return exitCodes.ok;
    },
    configReference: async () => {
      await io.write(referenceMarkdown());
      return exitCodes.ok;
    },
  };
}
