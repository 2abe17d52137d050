/** XCLAIM and XAUTOCLAIM, which hand pending entries to another consumer. */
import {
  type Bytes,
  type CommandArgs,
  KEEP_CANCELLED,
  KEEP_DELETED,
  NULL_ARRAY,
  type Reply,
} from '@cashe/codec';
import { INT64_MAX, int64Of, integerOf, SYNTAX_ERROR } from '../../arguments.js';
import { type Command, type CommandContext, ONE_KEY } from '../../command.js';
import { CommandError } from '../../errors.js';
import { idleMsOf, oneMore, openGroup } from './deliveries.js';
import { markPolled, markSeen } from './group-admin.js';
import type { ConsumerGroup, PendingEntry } from './groups.js';
import { formatId, isId, MIN_ID, parseBound, parseId, type StreamId } from './ids.js';
import { type Entry, entryReply } from './stream.js';

const write = { group: 'stream', access: 'write', keys: ONE_KEY } as const;
const FIRST_ID = 5;
const AUTO_COUNT_DEFAULT = 100;
const AUTO_COUNT_MAX = INT64_MAX / 16n;
const BAD_COUNT = 'ERR COUNT must be > 0';
/** XAUTOCLAIM examines at most this many pending entries for each that it may claim. */
const ATTEMPTS_PER_CLAIM = 10;

interface Claim {
  readonly consumer: Bytes;
  deliveredMs: number;
  /** Replaces the number of deliveries, unless it is negative. */
  deliveries: bigint;
  isJustId: boolean;
  /** See KEEP_DELETED. */
  keepsDeleted: boolean;
}

function newClaim({ nowMs }: CommandContext, consumer: Bytes): Claim {
  const deliveredMs = Math.floor(nowMs);
  return { consumer, deliveredMs, deliveries: -1n, isJustId: false, keepsDeleted: false };
}

/** Returns the entry's part of the reply. */
function take(
  group: ConsumerGroup,
  claim: Claim,
  id: StreamId,
  entry: Entry | undefined,
  old: PendingEntry | undefined,
): Reply {
  const { consumer, deliveredMs, isJustId } = claim;
  const before = old?.deliveries ?? 1n;
  const counted = isJustId ? before : oneMore(before);
  const deliveries = claim.deliveries < 0n ? counted : claim.deliveries;
  const isRenewal = claim.keepsDeleted && old?.consumer === consumer && deliveries === before;
  group.assign({ id, consumer, deliveredMs, deliveries }, old, isRenewal);
  if (isJustId) return formatId(id);
  return entry === undefined ? [formatId(id), NULL_ARRAY] : entryReply(entry);
}

function claimOptionsOf(context: CommandContext, args: CommandArgs, first: number) {
  const claim = newClaim(context, args[3]!);
  const nowMs = claim.deliveredMs;
  let isForced = false;
  let keepsCancelled = false;
  let lastId: StreamId = MIN_ID;
  for (let at = first; at < args.length; at++) {
    const option = args[at]!.toLowerCase();
    const valued = at + 1 < args.length ? option : '';
    const invalid = `ERR Invalid ${option.toUpperCase()} option argument for XCLAIM`;
    if (option === 'force') isForced = true;
    else if (option === 'justid') claim.isJustId = true;
    else if (option === KEEP_DELETED) claim.keepsDeleted = true;
    else if (option === KEEP_CANCELLED) keepsCancelled = true;
    else if (valued === 'idle') claim.deliveredMs = nowMs - integerOf(args[++at]!, invalid);
    else if (valued === 'time') claim.deliveredMs = integerOf(args[++at]!, invalid);
    else if (valued === 'retrycount') claim.deliveries = int64Of(args[++at]!, invalid);
    else if (valued === 'lastid') lastId = parseId(args[++at]!);
    else throw new CommandError(`ERR Unrecognized XCLAIM option '${args[at]}'`);
  }
  if (claim.deliveredMs < 0 || claim.deliveredMs > nowMs) claim.deliveredMs = nowMs;
  return { claim, isForced, keepsCancelled, lastId };
}

function claimListed(context: CommandContext, args: CommandArgs): Reply {
  const group = openGroup(context, args[1]!, args[2]!);
  const idleMsMin = integerOf(args[4]!, 'ERR Invalid min-idle-time argument for XCLAIM');
  let idsEnd = FIRST_ID;
  while (idsEnd < args.length && isId(args[idsEnd]!)) idsEnd++;
  const { claim, isForced, keepsCancelled, lastId } = claimOptionsOf(context, args, idsEnd);
  const { entriesRead } = group.position;
  if (lastId > group.position.lastId) group.moveTo({ lastId, entriesRead });
  const claimed: Reply[] = [];
  for (const text of args.slice(FIRST_ID, idsEnd)) {
    const id = parseId(text);
    const [old, entry] = [group.pending(id), group.stream.get(id)];
    const isKept = claim.keepsDeleted && (keepsCancelled || !(claim.isJustId && old?.isCancelled));
    if (entry === undefined && (old === undefined || !isKept)) {
      if (old !== undefined) group.acknowledge([old]);
    } else if (old === undefined ? isForced : idleMsOf(context, old.deliveredMs) >= idleMsMin) {
      claimed.push(take(group, claim, id, entry, old));
    }
  }
  if (claimed.length > 0) markSeen(group, claim.consumer, true);
  else markPolled(group, claim.consumer);
  return claimed;
}

function autoCountOf(text: Bytes): number {
  const count = int64Of(text, BAD_COUNT);
  if (count < 1n || count > AUTO_COUNT_MAX) throw new CommandError(BAD_COUNT);
  return Number(count);
}

function claimIdle(context: CommandContext, args: CommandArgs): Reply {
  const idleMsMin = integerOf(args[4]!, 'ERR Invalid min-idle-time argument for XAUTOCLAIM');
  const first = parseBound(args[5]!, false);
  const claim = newClaim(context, args[3]!);
  let count = AUTO_COUNT_DEFAULT;
  for (let at = 6; at < args.length; at++) {
    const option = args[at]!.toLowerCase();
    if (option === 'count' && at + 1 < args.length) count = autoCountOf(args[++at]!);
    else if (option === 'justid') claim.isJustId = true;
    else throw new CommandError(SYNTAX_ERROR);
  }
  const group = openGroup(context, args[1]!, args[2]!);
  const idle: [Entry, PendingEntry][] = [];
  const deleted: PendingEntry[] = [];
  let attemptsLeft = count * ATTEMPTS_PER_CLAIM;
  let cursor = MIN_ID;
  group.visitPending(first, undefined, (old) => {
    if (attemptsLeft-- === 0 || idle.length + deleted.length === count) {
      cursor = old.id;
      return false;
    }
    const entry = group.stream.get(old.id);
    if (entry === undefined) deleted.push(old);
    else if (idleMsOf(context, old.deliveredMs) >= idleMsMin) idle.push([entry, old]);
    return true;
  });
  group.acknowledge(deleted);
  if (idle.length > 0) markSeen(group, claim.consumer, true);
  else markPolled(group, claim.consumer);
  const claimed = idle.map(([entry, old]) => take(group, claim, entry.id, entry, old));
  return [formatId(cursor), claimed, deleted.map(({ id }) => formatId(id))];
}

export const claimCommands: readonly Command[] = [
  {
    ...write,
    name: 'xclaim',
    summary: 'Hands the given pending entries to a consumer, and returns them.',
    syntax:
      'key group consumer min-idle-time id [id ...] [IDLE milliseconds] [TIME time-ms] ' +
      '[RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]',
    arity: -6,
    reply: 'entries',
    replyWith: { justId: 'ids' },
    run: claimListed,
  },
  {
    ...write,
    name: 'xautoclaim',
    summary: 'Hands the next idle pending entries to a consumer, and returns them with a cursor.',
    syntax: 'key group consumer min-idle-time start [COUNT count] [JUSTID]',
    arity: -6,
    reply: 'claimedEntries',
    replyWith: { justId: 'claimedIds' },
    run: claimIdle,
  },
];
