/** Flags and help of the commands that do not need the server's option table. */
import { type Command, Option } from 'commander';
import { addAccessCommands } from '../commands/access/access-command.js';
import { addBackupCommands } from '../commands/backup/backup-command.js';
import type { StatusFlags } from '../commands/cluster/status-command.js';
import { addExecCommand } from '../commands/exec/exec-command.js';
import { addImportCommand } from '../commands/import/import-command.js';
import { addIncrementCommand } from '../commands/keys/increment-command.js';
import { addKeyCommands } from '../commands/keys/kv-commands.js';
import { addManyCommands } from '../commands/keys/many-commands.js';
import { addRangeCommands } from '../commands/keys/range-commands.js';
import { addTransactionCommands } from '../commands/keys/transaction-command.js';
import { addTtlCommands } from '../commands/keys/ttl-commands.js';
import { addWatchCommand } from '../commands/keys/watch-command.js';
import { addSetupCommands } from '../commands/setup/setup-command.js';
import { addSubscribeCommand } from '../commands/subscribe/subscribe-command.js';
import { addTopCommand } from '../commands/top/top-command.js';
import {
  type CallOptions,
  callOptions,
  callTimeoutMs,
  durationWord,
  integerWord,
  withCallOptions,
} from '../connection/call-options.js';
import type { Actions, SplitOptions } from './actions.js';

type Finish = (run: Promise<number>) => Promise<void>;

const leaveTimeoutMs = 60_000;
/** An upper bound for group numbers, above the largest possible group count. */
const groupMax = 1024;

export function addClientCommands(program: Command, actions: Actions, finish: Finish): void {
  addKeyCommands(program, actions, finish);
  addManyCommands(program, actions, finish);
  addTtlCommands(program, actions, finish);
  addRangeCommands(program, actions, finish);
  addWatchCommand(program, actions, finish);
  addIncrementCommand(program, actions, finish);
  addTransactionCommands(program, actions, finish);
  addExecCommand(program, actions, finish);
  addSubscribeCommand(program, actions, finish);
  addClusterCommands(program, actions, finish);
  addTopCommand(program, actions, finish);
  addBackupCommands(program, actions, finish);
  addImportCommand(program, actions, finish);
  addVerify(program, actions, finish);
  addAccessCommands(program, actions, finish);
  addSetupCommands(program, actions, finish);
}

function addClusterCommands(program: Command, actions: Actions, finish: Finish): void {
  type Listing = CallOptions & { json: boolean };
  withCallOptions(program.command('status'), callTimeoutMs)
    .description('show the state of every member; exit code 1 if the cluster is unhealthy')
    .option('--replicas', 'print one line per replica, even in a sharded cluster', false)
    .option('--watch', 'refresh on every change, until interrupted', false)
    .option('--json', 'print JSON; with --watch, one document per line', false)
    .option('--ignore-health', 'exit with 0 even if a running node is degraded or not ready', false)
    .addOption(
      new Option(
        '--wait [SECONDS]',
        'first wait until every member serves and the voters are ready; exit code 0 once they are',
      )
        .preset('600')
        .argParser((word) => durationWord(word, 0, 86_400, 's'))
        .conflicts('watch'),
    )
    .action((options: Listing & StatusFlags) => finish(actions.status(callOptions(options))));
  withCallOptions(program.command('groups'), callTimeoutMs)
    .description(
      'list the shards with their slots, entries, leader and nodes, and rebalancing progress',
    )
    .option('--json', 'print JSON', false)
    .action((options: Listing) => finish(actions.groups(callOptions(options))));
  withCallOptions(program.command('members'), callTimeoutMs)
    .description('list the members, as known to the leader')
    .option('--json', 'print JSON', false)
    .action((options: Listing) => finish(actions.members(callOptions(options))));
  withCallOptions(program.command('leave'), leaveTimeoutMs)
    .description('remove a node from the cluster; the node then exits')
    .argument('<id>', 'node id')
    .option('--replace', 'allow a replacement node to join under the same id', false)
    .action((id: string, options: CallOptions & { replace: boolean }, command) => {
      const isPatient = command.getOptionValueSource('timeout') === 'default';
      return finish(actions.leave(id, { ...callOptions(options), isPatient }));
    });
  withCallOptions(program.command('readmit'), callTimeoutMs)
    .description('allow a removed node id to join again, with a new data directory')
    .argument('<id>', 'node id')
    .action((id: string, options: CallOptions) =>
      finish(actions.readmit(id, callOptions(options))),
    );
  withCallOptions(program.command('cordon'), callTimeoutMs)
    .description('move leaderships and votes away from a node, which stays a member')
    .argument('<id>', 'node id')
    .action((id: string, options: CallOptions) => finish(actions.cordon(id, callOptions(options))));
  withCallOptions(program.command('uncordon'), callTimeoutMs)
    .description('let a cordoned node lead and vote again')
    .argument('<id>', 'node id')
    .action((id: string, options: CallOptions) =>
      finish(actions.uncordon(id, callOptions(options))),
    );
  withCallOptions(program.command('move'), callTimeoutMs)
    .description('move a replica of a shard to a node that has no replica of it')
    .argument('<shard>', 'shard number', (word) => integerWord(word, 1, groupMax))
    .argument('<from>', 'id of the source node')
    .argument('<to>', 'id of the destination node')
    .action((group: number, from: string, to: string, options: CallOptions) =>
      finish(actions.move(group, from, to, callOptions(options))),
    );
  addSplit(program, actions, finish);
  addMerge(program, actions, finish);
  withCallOptions(program.command('cancel'), callTimeoutMs)
    .description('undo the running split, merge or key group change')
    .action((options: CallOptions) => finish(actions.cancel(callOptions(options))));
  withCallOptions(program.command('transfer'), callTimeoutMs)
    .description('transfer leadership to another voter')
    .argument('[id]', 'node id (default: the most up-to-date voter)')
    .addOption(
      new Option('--group <NUMBER>', 'the shard whose leadership is transferred')
        .argParser((word) => integerWord(word, 0, groupMax))
        .default(0),
    )
    .action((id: string | undefined, options: CallOptions & { group: number }) =>
      finish(actions.transfer(id, callOptions(options))),
    );
}

function addSplit(program: Command, actions: Actions, finish: Finish): void {
  withCallOptions(program.command('split'), callTimeoutMs)
    .description('start splitting a shard; returns before the split ends')
    .argument('<shard>', 'shard number; 0 for the only shard', (word) =>
      integerWord(word, 0, groupMax),
    )
    .addOption(
      new Option('--into <NUMBER>', 'number of resulting shards')
        .argParser((word) => integerWord(word, 2, groupMax))
        .default(0, '2, or one per node for the only shard'),
    )
    .option('--dry-run', 'only show the plan: key groups, sizes and commands that would fail')
    .option('--json', 'print the plan as JSON')
    .option('--ignore-learned', 'keep only the key groups of cluster.key_groups together')
    .action((group: number, options: CallOptions & SplitOptions & { into: number }) => {
      const { dryRun, ignoreLearned, into, json } = options;
      const given = { ...callOptions(options), dryRun, ignoreLearned, json };
      return finish(actions.split(group, into, given));
    });
}

function addMerge(program: Command, actions: Actions, finish: Finish): void {
  const positive = (word: string): number => integerWord(word, 1, groupMax);
  withCallOptions(program.command('merge'), callTimeoutMs)
    .description('merge a shard into the shard of an adjacent slot range')
    .argument('[shard]', 'the shard that gives up its slots; required without --shards', positive)
    .option('--into <SHARD>', 'the shard that receives them (default: automatic)', positive)
    .addOption(
      new Option('--shards <NUMBER>', 'merge until this many shards are left, and wait for that')
        .argParser(positive)
        .conflicts('into'),
    )
    .action(
      (group: number | undefined, options: CallOptions & { into?: number; shards?: number }) => {
        const { into = 0, shards = 0 } = options;
        return finish(actions.merge({ group: group ?? 0, into, shards }, callOptions(options)));
      },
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
