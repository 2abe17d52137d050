/** The commands that deliver entries to consumers, acknowledge them and list pending ones. */
import { type Bytes, type CommandArgs, NULL_ARRAY, type Reply } from '@cashe/codec';
import { INT64_MAX, int64Of, integerOf, SYNTAX_ERROR } from '../../arguments.js';
import { type Blocking, type Command, type CommandContext, ONE_KEY } from '../../command.js';
import { CommandError } from '../../errors.js';
import { alwaysBlind } from '../shared/options.js';
import { markPolled, markSeen } from './group-admin.js';
import { ConsumerGroup, type PendingEntry } from './groups.js';
import { formatId, MAX_ID, nextId, parseBound, parseId, type StreamId } from './ids.js';
import { Progress } from './progress.js';
import { type ReadRequest, readRequestOf, streamKeys, streamsReply } from './read-request.js';
import { entryReply, Stream } from './stream.js';

const MEANINGLESS_ID =
  'ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of ' +
  'this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would ' +
  'just return an empty result set.';

/** About the memory of a pending entry, without the names of its group and consumer. */
const PENDING_BYTES = 80;

export function openGroup(
  context: CommandContext,
  key: Bytes,
  name: Bytes,
  errorSuffix: string = '',
): ConsumerGroup {
  const group = ConsumerGroup.open(new Stream(context, key), name);
  if (group !== undefined) return group;
  throw new CommandError(`NOGROUP No such key '${key}' or consumer group '${name}'${errorSuffix}`);
}

/** Counts one more delivery. Like Redis's counter, it wraps around rather than exceed 64 bits. */
export function oneMore(deliveries: bigint): bigint {
  return deliveries === INT64_MAX ? -INT64_MAX - 1n : deliveries + 1n;
}

/**
 * How many entries may become pending. In a nearly full cache, a read takes only part of the memory
 * that is left, so that it does not fail and other consumers can read too.
 */
function pendingMax({ context }: Stream, { consumer, group, keys }: ReadRequest): number {
  const entryBytes = PENDING_BYTES + 3 * (group!.length + consumer.length);
  return Math.max(1, Math.floor(context.consumerBytesLeft / 4 / keys.length / entryBytes));
}

/** Returns undefined if the group has delivered all entries. */
function deliverNew(group: ConsumerGroup, request: ReadRequest): Reply | undefined {
  const { stream } = group;
  const { consumer, needsAck } = request;
  const count = needsAck ? Math.min(request.count, pendingMax(stream, request)) : request.count;
  let { position } = group;
  const start = stream.countThrough(position.lastId);
  const entries = stream.range(start, start + count);
  if (entries.length === 0) return undefined;
  markSeen(group, consumer, needsAck);
  const progress = new Progress(stream);
  const deliveredMs = Math.floor(stream.context.nowMs);
  // An entry is pending already only if XGROUP SETID went back, or XCLAIM forced it.
  const mayBePending = needsAck && group.hasPendingFrom(entries[0]!.id);
  for (const { id } of entries) {
    position = progress.after(position, id);
    if (!needsAck) continue;
    const old = mayBePending ? group.pending(id) : undefined;
    group.assign({ id, consumer, deliveredMs, deliveries: 1n }, old);
  }
  const { accounted: before, isUnread } = group.position;
  const accounted = before === undefined ? undefined : before + BigInt(entries.length);
  group.moveTo({ ...position, accounted, isUnread });
  return entries.map(entryReply);
}

function deliverAgain(group: ConsumerGroup, request: ReadRequest, after: StreamId): Reply {
  const { stream } = group;
  const deliveredMs = Math.floor(stream.context.nowMs);
  markSeen(group, request.consumer, false);
  return group.firstPending(request.count, request.consumer, nextId(after)).map((old) => {
    const entry = stream.get(old.id);
    if (entry === undefined) return [formatId(old.id), NULL_ARRAY];
    group.assign({ ...old, deliveredMs, deliveries: oneMore(old.deliveries) }, old);
    return entryReply(entry);
  });
}

function readGroup(context: CommandContext, args: CommandArgs): Reply {
  const request = readRequestOf(args, true);
  const { keys, ids } = request;
  const found: [Bytes, Reply][] = [];
  for (const [at, key] of keys.entries()) {
    const group = openGroup(context, key, request.group!, ' in XREADGROUP with GROUP option');
    if (ids[at] === '$' || ids[at] === '+')
      throw new CommandError(MEANINGLESS_ID.replaceAll('$', ids[at]));
    const after = ids[at] === '>' ? MAX_ID : parseId(ids[at]!);
    const entries =
      after === MAX_ID ? deliverNew(group, request) : deliverAgain(group, request, after);
    if (entries === undefined) markPolled(group, request.consumer);
    else found.push([key, entries]);
  }
  return streamsReply(context, found);
}

function waitForDelivery(args: CommandArgs): Blocking | undefined {
  const { keys, timeoutMs, group } = readRequestOf(args, true);
  if (timeoutMs === undefined) return undefined;
  return { keys, timeoutMs, consumes: true, group: group! };
}

function acknowledge(context: CommandContext, args: CommandArgs): number {
  const group = ConsumerGroup.open(new Stream(context, args[1]!), args[2]!);
  if (group === undefined) return 0;
  const entries: PendingEntry[] = [];
  for (const id of new Set(args.slice(3).map((text) => parseId(text)))) {
    const entry = group.pending(id);
    if (entry !== undefined) entries.push(entry);
  }
  group.acknowledge(entries);
  return entries.length;
}

function summarizePending(group: ConsumerGroup): Reply {
  const range = group.pendingRange();
  if (range === undefined) return [0, null, null, NULL_ARRAY];
  const counts = group.consumers().map(({ name }) => [name, String(group.pendingCount(name))]);
  return [
    group.pendingCount(),
    ...range.map(formatId),
    counts.filter(([, count]) => count !== '0'),
  ];
}

function listPending(context: CommandContext, args: CommandArgs): Reply {
  if (args.length === 3) return summarizePending(openGroup(context, args[1]!, args[2]!));
  if (args.length < 6 || args.length > 9) throw new CommandError(SYNTAX_ERROR);
  const hasIdle = args[3]!.toLowerCase() === 'idle';
  const idleMsMin = hasIdle ? integerOf(args[4]!) : 0;
  if (hasIdle && args.length < 8) throw new CommandError(SYNTAX_ERROR);
  const rangeAt = hasIdle ? 5 : 3;
  const count = int64Of(args[rangeAt + 2]!);
  const [first, last] = [parseBound(args[rangeAt]!, false), parseBound(args[rangeAt + 1]!, true)];
  const group = openGroup(context, args[1]!, args[2]!);
  const listed: Reply[] = [];
  group.visitPending(first, args[rangeAt + 3], (entry) => {
    if (entry.id > last || listed.length >= count) return false;
    const idleMs = idleMsOf(context, entry.deliveredMs);
    if (idleMs < idleMsMin) return true;
    listed.push([formatId(entry.id), entry.consumer, idleMs, entry.deliveries]);
    return true;
  });
  return listed;
}

/** A later leader's clock may be behind the one that recorded the time. */
export function idleMsOf({ nowMs }: CommandContext, sinceMs: number): number {
  return Math.max(0, Math.floor(nowMs) - sinceMs);
}

export const deliveryCommands: readonly Command[] = [
  {
    name: 'xreadgroup',
    group: 'stream',
    summary: "Delivers new entries to a group's consumer, or returns its pending ones. May wait.",
    syntax:
      'GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] ' +
      'STREAMS key [key ...] id [id ...]',
    arity: -7,
    access: 'write',
    keys: streamKeys(true),
    reply: 'deliveries',
    blocking: waitForDelivery,
    run: readGroup,
  },
  {
    name: 'xack',
    group: 'stream',
    summary: 'Acknowledges entries for a consumer group, and returns how many were pending.',
    syntax: 'key group id [id ...]',
    arity: -4,
    access: 'write',
    keys: ONE_KEY,
    reply: 'integer',
    isBlind: alwaysBlind,
    run: acknowledge,
  },
  {
    name: 'xpending',
    group: 'stream',
    summary: 'Summarizes or lists the entries that a consumer group has not acknowledged.',
    syntax: 'key group [[IDLE milliseconds] start end count [consumer]]',
    arity: -3,
    access: 'read',
    keys: ONE_KEY,
    reply: 'pendingSummary',
    replyWith: { start: 'pendingEntries' },
    run: listPending,
  },
];
