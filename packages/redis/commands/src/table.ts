/** The table of all commands that the leader evaluates. */
import { ARRIVAL_COMMAND, type Bytes, type CommandArgs, STAMP_COMMAND } from '@cashe/codec';
import { collectionCommands } from './collections/index.js';
import { restoreGroupCommand } from './collections/stream/group-admin.js';
import { tidyCommand } from './collections/stream/tidy.js';
import { ALL_KEYS, type Command, NO_KEYS, ONE_KEY } from './command.js';
import { unknownCommand, wrongArity } from './errors.js';
import { reserveCommand, roomCommand, smallestCommand } from './evaluate/restoring.js';
import { positionCommands } from './geo/positions.js';
import { geoSearchCommands } from './geo/search.js';
import { hyperLogLogCommands } from './hyperloglog/index.js';
import { keyCommands } from './keys/index.js';
import { scriptCommands } from './scripts/index.js';
import { copyLibrariesCommand } from './scripts/libraries.js';
import { serverCommands } from './server/index.js';
import { stringCommands } from './strings/index.js';
import { fitsArity, subcommandError } from './subcommands.js';
import { wokenCommand } from './woken.js';

/** The leader's part of WATCH. The caller keeps the tokens and sends them with its transaction. */
export const watchCommand: Command = {
  name: 'watch',
  group: 'transactions',
  summary: 'Makes the next transaction conditional on the keys not changing.',
  syntax: 'key [key ...]',
  arity: -2,
  access: 'read',
  keys: ALL_KEYS,
  reply: 'strings',
  isNoScript: true,
  fansOut: true,
  run: (context, args) => args.slice(1).map((key) => context.watch(key)),
};

/** Internal, and not listed: callers use it to check that a fan-out has covered every slot. */
const shardCommand: Command = {
  name: 'cashe.shard',
  group: 'server',
  summary: 'Returns the number of the shard and the ranges of slots that it owns.',
  syntax: '',
  arity: 1,
  access: 'read',
  keys: NO_KEYS,
  reply: 'integers',
  isNoScript: true,
  run: (context) => context.shard(),
};

/** Internal and unlisted. Lets a read of several shards check that its parts are consistent. */
const stampCommand: Command = {
  ...shardCommand,
  name: STAMP_COMMAND,
  arity: -1,
  summary: "Returns when a transaction across shards last changed this transaction's keys.",
  reply: 'any',
  run: (context) => context.stamp(),
};

/** Internal and unlisted. Lets an invalidation check that no key has escaped to this shard. */
const arrivalCommand: Command = {
  ...stampCommand,
  name: ARRIVAL_COMMAND,
  syntax: 'tag revision [tag ...]',
  arity: -3,
  summary: 'Returns which transaction across shards first gave a key such a tag after a revision.',
  run: (context, args) => context.arrival([args[1]!, ...args.slice(3)], Number(args[2])),
};

/** Internal, and not listed: it serves the REST route `/v1/describe`. */
const describeCommand: Command = {
  name: 'cashe.describe',
  group: 'generic',
  summary: "Returns a key's type, revision, size, TTL, and the tags that the caller may read.",
  syntax: 'key',
  arity: 2,
  access: 'read',
  keys: ONE_KEY,
  reply: 'any',
  isNoScript: true,
  run: (context, args) => context.describe(args[1]!),
};

/** Internal, and not listed: the console describes a page of keys with it. */
const describeManyCommand: Command = {
  ...describeCommand,
  name: 'cashe.mdescribe',
  summary: 'Describes several keys.',
  syntax: 'key [key ...]',
  arity: -2,
  keys: ALL_KEYS,
  fansOut: true,
  run: (context, args) => args.slice(1).map((key) => context.describe(key)),
};

/** Internal, and not listed: it shows whether pipelined reads of several shards are in order. */
export const unchangedCommand: Command = {
  ...describeManyCommand,
  name: 'cashe.unchanged',
  summary: 'Returns how many of the first keys are as in an earlier state, and the present state.',
  syntax: 'state key [key ...]',
  arity: -3,
  keys: { first: 2, last: -1, step: 1 },
  run: (context, args) => context.unchangedSince(args[1]!, args.slice(2)),
};

export const commands: readonly Command[] = [
  ...stringCommands,
  ...keyCommands,
  ...collectionCommands,
  ...hyperLogLogCommands,
  ...positionCommands,
  ...geoSearchCommands,
  ...scriptCommands,
  ...serverCommands,
  watchCommand,
];

const byName: ReadonlyMap<string, Command> = new Map(
  [
    ...commands,
    shardCommand,
    stampCommand,
    arrivalCommand,
    describeCommand,
    describeManyCommand,
    unchangedCommand,
    restoreGroupCommand,
    tidyCommand,
    reserveCommand,
    roomCommand,
    smallestCommand,
    copyLibrariesCommand,
    wokenCommand(resolveCommand),
  ].flatMap((command) => [
    [command.name, command],
    [command.name.toUpperCase(), command],
  ]),
);

const NAME_BYTES_MAX = 32;

/** Looks up a command by its name in any case. */
export function commandNamed(name: Bytes): Command | undefined {
  if (name.length > NAME_BYTES_MAX) return undefined;
  return byName.get(name) ?? byName.get(name.toLowerCase());
}

/** Returns the command, or the text of the error reply if its name or arity is wrong. */
export function resolveCommand(args: CommandArgs): Command | Bytes {
  const command = commandNamed(args[0] ?? '');
  if (command === undefined) return unknownCommand(args);
  if (!fitsArity(command.arity, args)) return wrongArity(command.name);
  return subcommandError(command, args) ?? command;
}
