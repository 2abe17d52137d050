/** Flags and help of `cashe dev`, which `npm start` also runs. */

import { groupsMax } from '@cashe/server/config';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { basePortMax, DEFAULT_BASE_PORT, type LocalOptions, nodesMax } from './local-plan.js';

export interface DevActions {
  /** Runs a local cluster until a signal stops it. */
  dev(options: LocalOptions): Promise<number>;
}

export function addDevCommand(
  program: Command,
  actions: DevActions,
  finish: (run: Promise<number>) => Promise<void>,
): void {
  program
    .command('dev')
    .description('run a local cluster for development; Ctrl-C stops it and keeps the data')
    .option('--nodes <N>', `number of nodes, 1 to ${nodesMax}`, upTo(nodesMax, 'number'), 3)
    .option('--groups <N>', 'number of shards in a new cluster', upTo(groupsMax, 'number'), 1)
    .option(
      '--base-port <PORT>',
      'first client port; peer ports are 1000 higher',
      upTo(basePortMax, 'port'),
      DEFAULT_BASE_PORT,
    )
    .option(
      '--redis-port <PORT>',
      'first Redis port (default: 6379; any free ports if that is busy or --base-port is set)',
      upTo(basePortMax, 'port'),
    )
    .option(
      '--rest-port <PORT>',
      'first REST and console port (default: 8080, or any free ports, as for --redis-port)',
      upTo(basePortMax, 'port'),
    )
    .option('--data-dir <DIR>', "parent of the nodes' data directories", './data/local')
    .addOption(
      new Option('--log-level <LEVEL>', 'log level of the nodes')
        .choices(['error', 'warn', 'info', 'debug'])
        .default('info'),
    )
    .option('--verbose', "print the nodes' logs instead of writing them to files", false)
    .action((options: LocalOptions) => finish(actions.dev(options)));
}

function upTo(max: number, noun: string): (word: string) => number {
  return (word) => {
    const value = /^[0-9]{1,5}$/.test(word) ? Number(word) : 0;
    if (value >= 1 && value <= max) return value;
    throw new InvalidArgumentError(`must be a ${noun} from 1 to ${max}`);
  };
}
