/** The commands that need no more than a cluster, or a directory: their flags and help. */
import { type Command, Option } from 'commander';
import { addAccessCommands } from '../commands/access/access-command.js';
import { addBackupCommands } from '../commands/backup/backup-command.js';
import type { StatusFlags } from '../commands/cluster/status-command.js';
import { addIncrementCommand } from '../commands/keys/increment-command.js';
import { addKeyCommands } from '../commands/keys/kv-commands.js';
import { addManyCommands } from '../commands/keys/many-commands.js';
import { addRangeCommands } from '../commands/keys/range-commands.js';
import { addTransactionCommands } from '../commands/keys/transaction-command.js';
import { addTtlCommands } from '../commands/keys/ttl-commands.js';
import { addWatchCommand } from '../commands/keys/watch-command.js';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  integerWord,
  withCallOptions,
} from '../connection/call-options.js';
import type { Actions } from './actions.js';

type Finish = (run: Promise<number>) => Promise<void>;

const leaveTimeoutMs = 60_000;
/** More groups than a cluster can have. */
const groupMax = 1024;

export function addClientCommands(program: Command, actions: Actions, finish: Finish): void {
  addKeyCommands(program, actions, finish);
  addManyCommands(program, actions, finish);
  addTtlCommands(program, actions, finish);
  addRangeCommands(program, actions, finish);
  addWatchCommand(program, actions, finish);
  addIncrementCommand(program, actions, finish);
  addTransactionCommands(program, actions, finish);
  addClusterCommands(program, actions, finish);
  addBackupCommands(program, actions, finish);
  addVerify(program, actions, finish);
  addAccessCommands(program, actions, finish);
}

function addClusterCommands(program: Command, actions: Actions, finish: Finish): void {
  type Listing = CallOptions & { json: boolean };
  withCallOptions(program.command('status'), callTimeoutMs)
    .description('show every member and what it holds; exit code 1 when one is missing')
    .option('--replicas', 'a line per replica also where there are several groups', false)
    .option('--watch', 'show it anew whenever it changes, until interrupted', false)
    .option('--json', 'print JSON; with --watch a document on each line', false)
    .action((options: Listing & StatusFlags) => finish(actions.status(callOptions(options))));
  withCallOptions(program.command('groups'), callTimeoutMs)
    .description(
      'list the groups of keys: slots, entries, leader, nodes, and what is still to move',
    )
    .option('--json', 'print JSON', false)
    .action((options: Listing) => finish(actions.groups(callOptions(options))));
  withCallOptions(program.command('members'), callTimeoutMs)
    .description('list the members as the leader has them')
    .option('--json', 'print JSON', false)
    .action((options: Listing) => finish(actions.members(callOptions(options))));
  withCallOptions(program.command('leave'), leaveTimeoutMs)
    .description('remove a node from the cluster; it then exits by itself')
    .argument('[id]', 'node id (default: the node at the endpoint)')
    .option('--replace', 'let one new data directory join under the id', false)
    .action((id: string | undefined, options: CallOptions & { replace: boolean }) =>
      finish(actions.leave(id, callOptions(options))),
    );
  withCallOptions(program.command('readmit'), callTimeoutMs)
    .description('let one new data directory join under the id of a removed node')
    .argument('<id>', 'node id')
    .action((id: string, options: CallOptions) =>
      finish(actions.readmit(id, callOptions(options))),
    );
  withCallOptions(program.command('cordon'), callTimeoutMs)
    .description('keep leaders and new votes away from a node; it stays a member')
    .argument('<id>', 'node id')
    .action((id: string, options: CallOptions) => finish(actions.cordon(id, callOptions(options))));
  withCallOptions(program.command('uncordon'), callTimeoutMs)
    .description('let a cordoned node lead and vote again')
    .argument('<id>', 'node id')
    .action((id: string, options: CallOptions) =>
      finish(actions.uncordon(id, callOptions(options))),
    );
  withCallOptions(program.command('move'), callTimeoutMs)
    .description('move a replica of a group of keys to a node that has none')
    .argument('<group>', 'its number', (word) => integerWord(word, 1, groupMax))
    .argument('<from>', 'id of the node that has the replica')
    .argument('<to>', 'id of the node that is to have it')
    .action((group: number, from: string, to: string, options: CallOptions) =>
      finish(actions.move(group, from, to, callOptions(options))),
    );
  addSplit(program, actions, finish);
  withCallOptions(program.command('transfer'), callTimeoutMs)
    .description('hand leadership to another voter')
    .argument('[id]', 'node id (default: the most up-to-date voter)')
    .addOption(
      new Option('--group <NUMBER>', 'of this group')
        .argParser((word) => integerWord(word, 0, groupMax))
        .default(0),
    )
    .action((id: string | undefined, options: CallOptions & { group: number }) =>
      finish(actions.transfer(id, callOptions(options))),
    );
}

function addSplit(program: Command, actions: Actions, finish: Finish): void {
  withCallOptions(program.command('split'), callTimeoutMs)
    .description("hand a part of a group's keys over to new groups, for good")
    .argument('<group>', 'its number', (word) => integerWord(word, 0, groupMax))
    .addOption(
      new Option('--into <NUMBER>', 'groups that have its keys then (default: 2; of group 0 a few)')
        .argParser((word) => integerWord(word, 2, groupMax))
        .default(0),
    )
    .action((group: number, options: CallOptions & { into: number }) =>
      finish(actions.split(group, options.into, callOptions(options))),
    );
}

function addVerify(program: Command, actions: Actions, finish: Finish): void {
  program
    .command('verify')
    .description(
      'check the data directory of a stopped node without changing it; exit code 1 when damaged',
    )
    .argument('<directory>')
    .action((directory: string) => finish(actions.verify(directory)));
}
