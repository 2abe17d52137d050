/** The offline subcommands of `cashe config`: print, check, example and reference. */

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

/** Returns the `config` command, so that more subcommands can be added. */
export function addConfigCommands(
  program: Command,
  actions: ConfigActions,
  finish: (run: Promise<number>) => Promise<void>,
): Command {
  const config = program
    .command('config')
    .description('show, check or change the configuration (see `cashe config --help`)');
  const print = config
    .command('print')
    .description(
      'print the effective configuration for these flags, the environment and the config file, ' +
        'with the source of each value; secrets are hidden',
    )
    .option('--config <FILE>', 'configuration file (default: CASHE_CONFIG)')
    .option('--json', 'print JSON', false);
  addConfigFlags(print);
  print.action((options: { config?: string; json: boolean }) =>
    finish(actions.printConfig(flagSource(print), options)),
  );
  const check = config
    .command('check')
    .description(
      'validate a configuration file for its node id, or else for every initial member that it ' +
        'lists; prints one line per problem and exits with 2 if there are any. Accepts the flags ' +
        'of serve and ignores the environment',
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
    .description('print the option reference as Markdown')
    .action(() => finish(actions.configReference()));
  return config;
}

export function configActions(variables: Variables, io: Io): ConfigActions {
  return {
    printConfig: async (flags, { config: configFile, json }) => {
      const terminal = io.stderrIsTerminal;
      const loaded = loadConfig({ flags, configFile, variables, terminal });
      for (const warning of loaded.warnings) io.printError(`cashe: warning: ${warning}`);
      const values = effectiveValues(loaded);
      await io.write(json ? effectiveJson(values) : effectiveYaml(values));
      return exitCodes.ok;
    },
    checkConfig: async (file, flags) => {
      const { source, errors } = examineConfig(readConfigText(file), file);
      const { sources } = translateLegacy({ flags, environment: new Map(), file: source });
      const all = [...errors, ...configErrors(sources)];
      for (const { message } of all) io.printError(message);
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
