/** `serve` and `config`, which know every option of a node, and the help of the whole program. */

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
      'Cashe: a distributed, strongly consistent cache. Without a command it serves:\n' +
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
Every flag but --config has a place in the file of --config (see configs/every-option.yaml), and a
variable in the environment: listen.client in the file is CASHE_LISTEN_CLIENT. Flags win over the
environment, and the environment over the file. A switch is turned off again by its --no- form.

Examples:
  Three nodes on one machine, by hand:
    cashe --id=raft0 --listenaddr=:3000 --raftaddr=:4000
    cashe --id=raft1 --listenaddr=:3001 --raftaddr=:4001 --leaderaddr=:3000
    cashe --id=raft2 --listenaddr=:3002 --raftaddr=:4002 --leaderaddr=:3000
  Three founders from one file, started in any order, and a fourth that joins them:
    cashe --config=configs/local-3-nodes.yaml --id=raft0        (and raft1, raft2)
    cashe --config=configs/local-3-nodes.yaml --id=raft3 --listenaddr=:3003 --raftaddr=:4003
  Use it:
    cashe set greeting hello --ttl 60000
    cashe get greeting
    cashe set picture < picture.png
    cashe set --endpoint=10.0.0.1:3000 -- -key -value
    cashe status
    cashe leave raft2
    cashe leave raft1 --replace          (then start the new raft1 on an empty directory)
  Say who may do what:
    cashe access get --token-file=admin.token > policy.yaml
    cashe access role set app --read= --write=app: --token-file=admin.token
    cashe access token add ci --role=app --token-file=admin.token > ci.token
  See what a node would run with, and check a file:
    cashe config print --config=cluster.yaml --id=raft1
    cashe config check cluster.yaml
  Change what can change while nodes run:
    cashe config get
    cashe config set cache.capacity 2000000
    cashe config set logging.level debug --endpoint=10.0.0.2:3000
  Check the data of a node that is stopped:
    cashe verify data/raft2
  Go on from one node that survived the loss of the others:
    cashe recover --data-dir=data/raft2

Exit codes:
  serve            0 stopped or removed · 1 failed · 2 wrong flags or configuration
                   130 a second signal, more than 500 ms after the first
  other commands   0 done · 1 a miss, or a member does not answer · 2 wrong flags
                   verify: 0 sound · 1 damaged · 2 not a directory that can be checked
                   recover: 0 done · 1 not confirmed · 2 directory in use or unreadable · 5 refused
                   3 unavailable or timed out, nothing changed · 4 outcome of a write unknown
                   5 refused (invalid, too large, full, not allowed) · 6 internal error
`;

export function addConfig(program: Command, actions: Actions, finish: Finish): void {
  addConfigSetCommands(addConfigCommands(program, actions, finish), actions, finish);
}

export function addServe(program: Command, actions: Actions, finish: Finish): void {
  const serve = program
    .command('serve', { isDefault: true })
    .description('run a node (the default command)')
    .option('--config <FILE>', 'YAML or JSON file with any of these options and the founders')
    .allowExcessArguments();
  addConfigFlags(serve);
  serve.action(async (options: { config?: string }) => {
    rejectUnknownCommand(program, serve);
    await finish(actions.serve(flagSource(serve), options.config));
  });
}

/** `cashe sett k v` reaches the default command as an argument. */
function rejectUnknownCommand(program: Command, serve: Command): void {
  const [word] = serve.args;
  if (word === undefined) return;
  const names = program.commands.map((command) => command.name());
  const hint = didYouMean(word, names) || `; commands: ${names.join(', ')}`;
  throw new CommandError(exitCodes.usage, `unknown command ${JSON.stringify(word)}${hint}`);
}
