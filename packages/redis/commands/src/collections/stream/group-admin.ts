/** The commands that create, change and remove consumer groups and their consumers. */
import { type Bytes, type CommandArgs, OK_REPLY, type Reply } from '@cashe/codec';
import { int64Of, integerOf, SYNTAX_ERROR } from '../../arguments.js';
import { type Command, type CommandContext, ONE_KEY } from '../../command.js';
import { CommandError } from '../../errors.js';
import { helpReply, KEY_AFTER_SUBCOMMAND, subcommandSyntaxError } from '../../subcommands.js';
import { isCancelledOnRestore } from './cancellation.js';
import { ConsumerGroup, NEVER_ACTIVE } from './groups.js';
import { MAX_ID, MIN_ID, parseId } from './ids.js';
import { Stream } from './stream.js';

const NEEDS_KEY =
  'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to ' +
  'use the MKSTREAM option to create an empty stream automatically.';
const HELP = [
  'XGROUP CREATE <key> <group> <id | $> [MKSTREAM] [ENTRIESREAD <count>]: creates a group.',
  'XGROUP SETID <key> <group> <id | $> [ENTRIESREAD <count>]: sets the last delivered ID.',
  'XGROUP DESTROY <key> <group>: removes a group.',
  'XGROUP CREATECONSUMER <key> <group> <consumer>: adds a consumer.',
  'XGROUP DELCONSUMER <key> <group> <consumer>: removes a consumer and its pending entries.',
] as const;
const FIRST_OPTION = 5;
/** Attempts that find nothing are recorded at most this often, because each is a write. */
const POLL_RECORD_MS = 1000;
/** More than the memory of a consumer, without its name and that of its group. */
const CONSUMER_BYTES = 1024;

/** Opens a group for XGROUP or XINFO. */
export function existingGroup(stream: Stream, name: Bytes): ConsumerGroup {
  const group = ConsumerGroup.open(stream, name);
  if (group !== undefined) return group;
  throw new CommandError(`NOGROUP No such consumer group '${name}' for key name '${stream.key}'`);
}

/** Creates the consumer if needed. It `isActive` if entries have become pending for it. */
export function markSeen(
  group: ConsumerGroup,
  name: Bytes,
  isActive: boolean,
  isQuiet = true,
): void {
  const { context, key } = group.stream;
  const old = group.consumer(name);
  const seenMs = Math.floor(context.nowMs);
  const activeMs = isActive ? seenMs : (old?.activeMs ?? NEVER_ACTIVE);
  if (old?.seenMs === seenMs && old.activeMs === activeMs) return;
  group.putConsumer({ name, seenMs, activeMs }, isQuiet);
  if (old === undefined) context.notify('t', 'xgroup-createconsumer', key);
}

/** Records an attempt that found nothing, unless that could fail it for lack of memory. */
export function markPolled(group: ConsumerGroup, name: Bytes): void {
  const { context } = group.stream;
  const old = group.consumer(name);
  if (old !== undefined && context.nowMs - old.seenMs < POLL_RECORD_MS) return;
  if (context.consumerBytesLeft < CONSUMER_BYTES + group.name.length + name.length) return;
  markSeen(group, name, false);
}

function entriesReadOf(text: Bytes): bigint | undefined {
  const count = int64Of(text);
  if (count < -1n) throw new CommandError('ERR value for ENTRIESREAD must be positive or -1');
  return count < 0n ? undefined : count;
}

/** A higher count would make the lag negative. */
function atMostAdded(stream: Stream, entriesRead: bigint | undefined): bigint | undefined {
  const { entriesAdded } = stream.metadata();
  return entriesRead !== undefined && entriesRead > entriesAdded ? entriesAdded : entriesRead;
}

function optionsOf(args: CommandArgs, isCreate: boolean) {
  let mayCreateStream = false;
  let entriesRead: bigint | undefined;
  for (let at = FIRST_OPTION; at < args.length; at++) {
    const option = args[at]!.toLowerCase();
    if (isCreate && option === 'mkstream') mayCreateStream = true;
    else if (option !== 'entriesread' || at + 1 === args.length) throw subcommandSyntaxError(args);
    else entriesRead = entriesReadOf(args[++at]!);
  }
  return { mayCreateStream, entriesRead };
}

function existingStream(context: CommandContext, key: Bytes): Stream {
  const stream = new Stream(context, key);
  if (!stream.exists) throw new CommandError(NEEDS_KEY);
  return stream;
}

function create(context: CommandContext, args: CommandArgs): Reply {
  const [key, name, id] = [args[2]!, args[3]!, args[4]!];
  const { mayCreateStream, entriesRead } = optionsOf(args, true);
  const stream = mayCreateStream ? new Stream(context, key) : existingStream(context, key);
  if (args.length > FIRST_OPTION + 3) throw subcommandSyntaxError(args);
  const lastId = id === '$' ? stream.metadata().lastId : parseId(id);
  if (ConsumerGroup.open(stream, name) !== undefined) {
    throw new CommandError('BUSYGROUP Consumer Group name already exists');
  }
  ConsumerGroup.create(stream, name, { lastId, entriesRead: atMostAdded(stream, entriesRead) });
  context.notify('t', 'xgroup-create', key);
  return OK_REPLY;
}

function setId(context: CommandContext, args: CommandArgs): Reply {
  const [key, id] = [args[2]!, args[4]!];
  const { entriesRead } = optionsOf(args, false);
  const group = existingGroup(existingStream(context, key), args[3]!);
  if (args.length > FIRST_OPTION + 2) throw subcommandSyntaxError(args);
  const special = id === '-' ? MIN_ID : id === '+' ? MAX_ID : undefined;
  const lastId = id === '$' ? group.stream.metadata().lastId : (special ?? parseId(id));
  group.moveTo({ lastId, entriesRead: atMostAdded(group.stream, entriesRead) });
  context.notify('t', 'xgroup-setid', key);
  return OK_REPLY;
}

function destroy(context: CommandContext, args: CommandArgs): number {
  const group = ConsumerGroup.open(existingStream(context, args[2]!), args[3]!);
  if (group === undefined) return 0;
  group.destroy();
  context.notify('t', 'xgroup-destroy', args[2]!);
  return 1;
}

function manageGroup(context: CommandContext, args: CommandArgs): Reply {
  const subcommand = args[1]!.toLowerCase();
  if (subcommand === 'help') return helpReply(HELP);
  if (subcommand === 'create') return create(context, args);
  if (subcommand === 'setid') return setId(context, args);
  if (subcommand === 'destroy') return destroy(context, args);
  const group = existingGroup(existingStream(context, args[2]!), args[3]!);
  const consumer = args[4]!;
  const exists = group.consumer(consumer) !== undefined;
  if (subcommand === 'createconsumer') {
    if (!exists) markSeen(group, consumer, false, false);
    return exists ? 0 : 1;
  }
  if (!exists) return 0;
  context.notify('t', 'xgroup-delconsumer', args[2]!);
  return group.deleteConsumer(consumer);
}

export const groupCommand: Command = {
  name: 'xgroup',
  group: 'stream',
  summary: 'Creates, changes or removes a consumer group or one of its consumers.',
  syntax:
    'CREATE key group <id | $> [MKSTREAM] [ENTRIESREAD count] | ' +
    'SETID key group <id | $> [ENTRIESREAD count] | DESTROY key group | ' +
    'CREATECONSUMER key group consumer | DELCONSUMER key group consumer',
  arity: -2,
  subcommands: { create: -5, setid: -5, destroy: 4, createconsumer: 5, delconsumer: 5, help: 2 },
  access: 'write',
  readingSubcommands: ['help'],
  keys: KEY_AFTER_SUBCOMMAND,
  reply: 'any',
  replyWith: {
    CREATE: 'status',
    SETID: 'status',
    DESTROY: 'integer',
    CREATECONSUMER: 'integer',
    DELCONSUMER: 'integer',
  },
  run: manageGroup,
};

function timeOf(text: Bytes): number {
  return Math.min(Math.max(0, integerOf(text)), Number.MAX_SAFE_INTEGER);
}

/**
 * Internal, and not listed: it restores one item of `groupItemOf`. Redis's commands cannot set a
 * consumer's time, or make a deleted entry pending.
 */
export const restoreGroupCommand: Command = {
  name: 'cashe.xrestore',
  group: 'stream',
  summary: 'Restores a consumer group, a consumer or a pending entry.',
  syntax:
    'key GROUP name id entries-read | CONSUMER group name time [active-time] | ' +
    'PENDING group consumer id time deliveries',
  arity: -6,
  access: 'write',
  readingSubcommands: ['help'],
  keys: ONE_KEY,
  reply: 'status',
  isNoScript: true,
  isBlind: () => true,
  run(context, args) {
    restoreGroupItem(new Stream(context, args[1]!), args.slice(2));
    return OK_REPLY;
  },
};

export function restoreGroupItem(stream: Stream, item: readonly Bytes[]): void {
  const [kind, name] = [item[0]!, item[1]!];
  const hasActiveTime = kind === 'CONSUMER' && item.length === 5;
  if (!hasActiveTime && item.length !== (kind === 'PENDING' ? 6 : 4))
    throw new CommandError(SYNTAX_ERROR);
  if (kind === 'GROUP') {
    const position = { lastId: parseId(item[2]!), entriesRead: entriesReadOf(item[3]!) };
    ConsumerGroup.create(stream, name, position);
  } else if (kind === 'CONSUMER') {
    const activeMs = item[4] === String(NEVER_ACTIVE) ? NEVER_ACTIVE : timeOf(item.at(-1)!);
    existingGroup(stream, name).putConsumer({ name: item[2]!, seenMs: timeOf(item[3]!), activeMs });
  } else if (kind === 'PENDING') {
    const group = existingGroup(stream, name);
    const [consumer, id, deliveredMs] = [item[2]!, parseId(item[3]!), timeOf(item[4]!)];
    if (group.consumer(consumer) === undefined) {
      group.putConsumer({ name: consumer, seenMs: deliveredMs, activeMs: deliveredMs });
    }
    const deliveries = int64Of(item[5]!);
    const isCancelled = isCancelledOnRestore(stream, id);
    group.assign({ id, consumer, deliveredMs, deliveries, isCancelled }, group.pending(id));
  } else throw new CommandError(SYNTAX_ERROR);
}
