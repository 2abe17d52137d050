/** DUMP and RESTORE, with payloads that Redis and Valkey also read and write. */
import { type Bytes, type CommandArgs, OK_REPLY, type Reply } from '@cashe/codec';
import { expiryOf, integerOf, SYNTAX_ERROR } from '../arguments.js';
import { Hash, NEVER } from '../collections/hash/hash.js';
import { openList, push } from '../collections/list/list.js';
import { elementOf } from '../collections/shared/names.js';
import { SortedSet } from '../collections/sorted-set/sorted-set.js';
import { restoreGroupItem } from '../collections/stream/group-admin.js';
import { parseId } from '../collections/stream/ids.js';
import { Stream } from '../collections/stream/stream.js';
import { type Command, type CommandContext, ONE_KEY } from '../command.js';
import { CommandError } from '../errors.js';
import { STEPS_PER_ACCESS } from '../limits.js';
import type { RdbPart } from '../rdb/parts.js';
import { openPayload } from '../rdb/payload.js';
import { readValue } from '../rdb/read-value.js';
import { RdbError } from '../rdb/reader.js';
import { payloadOf } from '../rdb/write-value.js';

const BAD_FORMAT = 'ERR Bad data format';

export const dumpCommands: readonly Command[] = [
  {
    name: 'dump',
    group: 'generic',
    summary: "Serializes a key's value, without its TTL and tags, in Redis's format.",
    syntax: 'key',
    arity: 2,
    access: 'read',
    keys: ONE_KEY,
    reply: 'string?',
    run(context, args) {
      const type = context.keyspace.type(args[1]!);
      return type === undefined ? null : payloadOf(context, args[1]!, type);
    },
  },
  {
    name: 'restore',
    group: 'generic',
    summary: 'Creates a key from the result of DUMP in Cashe, Redis or Valkey.',
    syntax: 'key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]',
    arity: -4,
    access: 'write',
    keys: ONE_KEY,
    reply: 'status',
    isBlind: () => true,
    run: restore,
  },
];

/** IDLETIME and FREQ are checked and then ignored: a restored key counts as recently used. */
function optionsOf(args: CommandArgs): { replaces: boolean; isAbsolute: boolean } {
  const options = { replaces: false, isAbsolute: false };
  let usage: string | undefined;
  for (let at = 4; at < args.length; at++) {
    const option = args[at]!.toLowerCase();
    const isUsage = (option === 'idletime' || option === 'freq') && option === (usage ?? option);
    if (option === 'replace') options.replaces = true;
    else if (option === 'absttl') options.isAbsolute = true;
    else if (isUsage && at + 1 < args.length) {
      usage = option;
      const value = integerOf(args[++at]!);
      if (option === 'freq' && (value < 0 || value > 255)) {
        throw new CommandError('ERR Invalid FREQ value, must be >= 0 and <= 255');
      }
      if (value < 0) throw new CommandError('ERR Invalid IDLETIME value, must be >= 0');
    } else throw new CommandError(SYNTAX_ERROR);
  }
  return options;
}

function restore(context: CommandContext, args: CommandArgs): Reply {
  const { keyspace, nowMs } = context;
  const key = args[1]!;
  const { replaces, isAbsolute } = optionsOf(args);
  if (!replaces && keyspace.type(key) !== undefined) {
    throw new CommandError('BUSYKEY Target key name already exists.');
  }
  const ttl = integerOf(args[2]!);
  if (ttl < 0) throw new CommandError('ERR Invalid TTL value, must be >= 0');
  const existed = keyspace.delete(key);
  writePayload(context, key, args[3]!);
  const atMs =
    ttl === 0 ? undefined : expiryOf(args[2]!, isAbsolute ? 'pxat' : 'px', nowMs, 'restore');
  keyspace.expire(key, atMs);
  if (keyspace.type(key) !== undefined) {
    context.notify('n', 'new', key);
    context.notify('g', 'restore', key);
  } else if (existed) context.notify('g', 'del', key);
  return OK_REPLY;
}

function writePayload(context: CommandContext, key: Bytes, payload: Bytes): void {
  const opened = openPayload(context, payload);
  if (opened === undefined) {
    throw new CommandError('ERR DUMP payload version or checksum are wrong');
  }
  const { reader, version } = opened;
  let count = 0;
  try {
    for (const part of readValue(reader, reader.byte(), version)) {
      context.charge(STEPS_PER_ACCESS);
      if (reader.oversizedCount === 0 && !writePart(context, key, part)) {
        throw new CommandError(BAD_FORMAT);
      }
      count += 1;
    }
  } catch (error) {
    throw error instanceof RdbError ? new CommandError(BAD_FORMAT) : error;
  }
  if (reader.oversizedCount > 0) throw cannotRestore('a value exceeds cache.max_value_bytes');
  if (count === 0) throw new CommandError(BAD_FORMAT);
}

function cannotRestore(reason: string): CommandError {
  return new CommandError(`ERR the payload cannot be restored: ${reason}`);
}

/** Returns false if the part repeats an earlier one. */
function writePart(context: CommandContext, key: Bytes, part: RdbPart): boolean {
  const { keyspace } = context;
  switch (part.kind) {
    case 'string':
      keyspace.put(key, part.value, 'default');
      return true;
    case 'item':
      push(openList(context, key), true, [part.value], 0);
      return true;
    case 'member':
      return keyspace.collection(key, 'set').put(elementOf(context, part.value), '');
    case 'field': {
      const expiresAtMs = part.expiresAtMs || NEVER;
      if (expiresAtMs <= context.nowMs) return true;
      const hash = new Hash(context, key);
      if (expiresAtMs === NEVER) return hash.set(part.name, part.value);
      const field = hash.find(part.name);
      hash.write(field, part.value, expiresAtMs);
      return field.value === undefined;
    }
    case 'scored': {
      const set = new SortedSet(context, key);
      const { size } = set;
      set.put(part.member, part.score, undefined);
      return set.size === size + 1;
    }
    case 'entry':
      new Stream(context, key).put(parseId(part.id), part.fields, 0);
      return true;
    case 'stream': {
      const [lastId, maxDeletedId] = [parseId(part.lastId), parseId(part.maxDeletedId)];
      new Stream(context, key).setMetadata({
        lastId,
        maxDeletedId,
        entriesAdded: part.entriesAdded,
      });
      return true;
    }
    case 'group':
      restoreGroupItem(new Stream(context, key), part.args);
      return true;
    case 'lost':
    case 'unsupported':
      throw cannotRestore(part.reason);
  }
}
