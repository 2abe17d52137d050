/**
 * The top-level help, and the commands that need the server's option table: `serve` and `config`.
 */

import { didYouMean } from '@cashe/codec';
import type { Command } from 'commander';
import { addConfigCommands } from '../commands/config/config-command.js';
import { addConfigSetCommands } from '../commands/config/config-set-command.js';
import type { Actions } from './actions.js';
import { CommandError, exitCodes } from './exit-codes.js';
import { addConfigFlags, flagSource } from './flags.js';

type Finish = (run: Promise<number>) => Promise<void>;

export function describe(program: Command): void {
  program
    .description(
      'Cashe: a distributed, strongly consistent cache. Without a command it runs a node:\n' +
        '`cashe` alone is a one-node cluster with id raft0 on :3000 (clients) and :4000 (peers).',
    )
    .usage('[serve] [flags] | <command> [flags]')
    .addHelpText('after', (context) => {
      const serve = context.command.commands.find((one) => one.name() === 'serve');
      const flags = serve?.helpInformation().replace(/^[\s\S]*?\n\n(?=\S.*:\n)/, '') ?? '';
      return `\nFlags of serve\n\n${flags}${examples}`;
    });
}

const examples = `
Every flag except --config has a key in the config file (see configs/every-option.yaml) and an
environment variable: the key listen.client is CASHE_LISTEN_CLIENT. Flags override the
environment, which overrides the file. The --no- form of a switch turns it off.

Examples:
  Three nodes on one machine, by hand:
    cashe --id=raft0 --listenaddr=:3000 --raftaddr=:4000
    cashe --id=raft1 --listenaddr=:3001 --raftaddr=:4001 --leaderaddr=:3000
    cashe --id=raft2 --listenaddr=:3002 --raftaddr=:4002 --leaderaddr=:3000
  Three initial members from one file, started in any order, and a fourth that joins them:
    cashe --config=configs/local-3-nodes.yaml --id=raft0        (and raft1, raft2)
    cashe --config=configs/local-3-nodes.yaml --id=raft3 --listenaddr=:3003 --raftaddr=:4003
  Certificates, configuration and systemd units for three hosts:
    cashe init cashe0 cashe1 cashe2
  Use it:
    cashe set greeting hello --ttl 60000
    cashe get greeting
    cashe set picture < picture.png
    cashe set --endpoint=10.0.0.1:3000 -- -key -value
    cashe status
    cashe leave raft2
    cashe leave raft1 --replace          (then start the new raft1 on an empty directory)
  Manage access:
    cashe access get --token-file=admin.token > policy.yaml
    cashe access role set app --read= --write=app: --token-file=admin.token
    cashe access token add ci --role=app --token-file=admin.token > ci.token
  Print the effective configuration, and validate a file:
    cashe config print --config=cluster.yaml --id=raft1
    cashe config check cluster.yaml
  Change settings at runtime:
    cashe config get
    cashe config set cache.capacity 2000000
    cashe config set logging.level debug --endpoint=10.0.0.2:3000
  Check the data of a node that is stopped:
    cashe verify data/raft2
  Recover from one surviving node after a permanent loss of quorum:
    cashe recover --data-dir=data/raft2

Exit codes:
  serve            0 stopped or removed · 1 failed · 2 wrong flags or configuration
                   130 a second signal, more than 500 ms after the first
  other commands   0 done · 1 a miss, or a member does not respond · 2 wrong flags
                   verify: 0 intact · 1 damaged · 2 not a directory that can be checked
                   recover: 0 done · 1 not confirmed · 2 directory in use or unreadable · 5 rejected
                   3 unavailable or timed out, nothing changed · 4 outcome of a write unknown
                   5 rejected (invalid, too large, full, not allowed) · 6 internal error
`;

export function addConfig(program: Command, actions: Actions, finish: Finish): void {
  addConfigSetCommands(addConfigCommands(program, actions, finish), actions, finish);
}

export function addServe(program: Command, actions: Actions, finish: Finish): void {
  const serve = program
    .command('serve', { isDefault: true })
    .description('run a node (the default command)')
    .option('--config <FILE>', 'YAML or JSON file with these options and the initial members')
    .allowExcessArguments();
  addConfigFlags(serve);
  serve.action(async (options: { config?: string }) => {
    await rejectUnknownCommand(program, serve);
    await finish(actions.serve(flagSource(serve), options.config));
  });
}

/**
 * `serve` is the default command, so a typo such as `cashe sett k v` arrives as its arguments. This
 * reports it as an unknown command.
 */
async function rejectUnknownCommand(program: Command, serve: Command): Promise<void> {
  const [word] = serve.args;
  if (word === undefined) return;
  if (/\.(conf|ya?ml|json)$/.test(word)) {
    const advice = 'pass a YAML or JSON configuration file with --config';
    throw new CommandError(exitCodes.usage, `unknown command ${JSON.stringify(word)}; ${advice}`);
  }
  const { commandNamed } = await import('@cashe/commands');
  const names = program.commands.map((command) => command.name());
  const hint =
    commandNamed(word) === undefined
      ? didYouMean(word, names) || `; commands: ${names.join(', ')}`
      : `; to run this Redis command, use cashe exec ${word.toUpperCase()}`;
  throw new CommandError(exitCodes.usage, `unknown command ${JSON.stringify(word)}${hint}`);
}
