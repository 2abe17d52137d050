/** XINFO, which describes a stream, its consumer groups and their consumers. */
import { type CommandArgs, mapReply, type Reply } from '@cashe/codec';
import { integerOf } from '../../arguments.js';
import type { Command, CommandContext } from '../../command.js';
import { CommandError } from '../../errors.js';
import { helpReply, KEY_AFTER_SUBCOMMAND, subcommandSyntaxError } from '../../subcommands.js';
import { idleMsOf } from './deliveries.js';
import { existingGroup } from './group-admin.js';
import { ConsumerGroup, NEVER_ACTIVE } from './groups.js';
import { formatId } from './ids.js';
import { Progress } from './progress.js';
import { Stream } from './stream.js';

const HELP = [
  'XINFO STREAM <key> [FULL [COUNT <count>]]: describes a stream.',
  'XINFO GROUPS <key>: lists the consumer groups of a stream.',
  'XINFO CONSUMERS <key> <group>: lists the consumers of a group.',
] as const;
const FULL_COUNT_DEFAULT = 10;

type Fields = Readonly<Record<string, Reply>>;

function fieldsReply(fields: Fields): Reply {
  return mapReply(Object.entries(fields).flat(1));
}

function streamFields(stream: Stream): Fields {
  const { lastId, maxDeletedId, entriesAdded } = stream.metadata();
  return {
    length: stream.length,
    // Cashe has no radix tree, but clients expect these two fields.
    'radix-tree-keys': 0,
    'radix-tree-nodes': 0,
    'last-generated-id': formatId(lastId),
    'max-deleted-entry-id': formatId(maxDeletedId),
    'entries-added': entriesAdded,
    'recorded-first-entry-id': formatId(stream.firstId),
  };
}

function positionFields(group: ConsumerGroup, progress: Progress): Fields {
  const { position } = group;
  // Redis's rules give no lag once the SDK's workers remove entries out of order.
  const counted =
    position.accounted === undefined || position.isUnread ? null : group.undeliveredCount;
  return {
    'last-delivered-id': formatId(position.lastId),
    'entries-read': position.entriesRead ?? null,
    lag: progress.lag(position) ?? counted,
  };
}

function describeGroupFully(group: ConsumerGroup, progress: Progress, count: number): Reply {
  const consumers = group.consumers().map(({ name, seenMs, activeMs }) => {
    const pending = group
      .firstPending(count, name)
      .map((entry) => [formatId(entry.id), entry.deliveredMs, entry.deliveries]);
    return fieldsReply({
      name,
      'seen-time': seenMs,
      'active-time': activeMs,
      'pel-count': group.pendingCount(name),
      pending,
    });
  });
  return fieldsReply({
    name: group.name,
    ...positionFields(group, progress),
    'pel-count': group.pendingCount(),
    pending: group
      .firstPending(count)
      .map((entry) => [formatId(entry.id), entry.consumer, entry.deliveredMs, entry.deliveries]),
    consumers,
  });
}

/** Parses `FULL [COUNT count]`, where 0 means all. */
function fullCountOf(args: CommandArgs): number {
  const hasCount = args.length === 6 && args[4]!.toLowerCase() === 'count';
  if (args[3]!.toLowerCase() !== 'full' || (args.length > 4 && !hasCount)) {
    throw subcommandSyntaxError(args);
  }
  const count = hasCount ? integerOf(args[5]!) : FULL_COUNT_DEFAULT;
  return count < 0 ? FULL_COUNT_DEFAULT : count || Number.POSITIVE_INFINITY;
}

function describeStream(stream: Stream, args: CommandArgs): Reply {
  if (args.length === 3) {
    const { length } = stream;
    return fieldsReply({
      ...streamFields(stream),
      groups: ConsumerGroup.count(stream),
      'first-entry': stream.entries(0, 1)[0] ?? null,
      'last-entry': stream.entries(Math.max(0, length - 1), length)[0] ?? null,
    });
  }
  const count = fullCountOf(args);
  const progress = new Progress(stream);
  return fieldsReply({
    ...streamFields(stream),
    entries: stream.entries(0, count),
    groups: ConsumerGroup.all(stream).map((group) => describeGroupFully(group, progress, count)),
  });
}

function listGroups(stream: Stream): Reply {
  const progress = new Progress(stream);
  return ConsumerGroup.all(stream).map((group) =>
    fieldsReply({
      name: group.name,
      consumers: group.consumerCount,
      pending: group.pendingCount(),
      ...positionFields(group, progress),
    }),
  );
}

function describe(context: CommandContext, args: CommandArgs): Reply {
  const subcommand = args[1]!.toLowerCase();
  if (subcommand === 'help') return helpReply(HELP);
  const stream = new Stream(context, args[2]!);
  if (!stream.exists) throw new CommandError('ERR no such key');
  if (subcommand === 'stream') return describeStream(stream, args);
  if (subcommand === 'groups') return listGroups(stream);
  const group = existingGroup(stream, args[3]!);
  return group.consumers().map(({ name, seenMs, activeMs }) => {
    return fieldsReply({
      name,
      pending: group.pendingCount(name),
      idle: idleMsOf(context, seenMs),
      inactive: activeMs === NEVER_ACTIVE ? NEVER_ACTIVE : idleMsOf(context, activeMs),
    });
  });
}

export const streamInfoCommand: Command = {
  name: 'xinfo',
  group: 'stream',
  summary: 'Describes a stream, its consumer groups or the consumers of a group.',
  syntax: 'STREAM key [FULL [COUNT count]] | GROUPS key | CONSUMERS key group',
  arity: -2,
  subcommands: { stream: -3, groups: 3, consumers: 4, help: 2 },
  access: 'read',
  keys: KEY_AFTER_SUBCOMMAND,
  reply: 'any',
  replyWith: {
    'STREAM full': 'fullStreamInfo',
    STREAM: 'streamInfo',
    GROUPS: 'groupInfos',
    CONSUMERS: 'consumerInfos',
  },
  run: describe,
};
