/** The commands that change a stream. */
import { type Bytes, type CommandArgs, OK_REPLY, type Reply } from '@cashe/codec';
import { int64Of, SYNTAX_ERROR } from '../../arguments.js';
import { type Command, type CommandContext, ONE_KEY } from '../../command.js';
import { CommandError, wrongArity } from '../../errors.js';
import { alwaysBlind } from '../shared/options.js';
import { cancelDeliveries } from './cancellation.js';
import {
  formatId,
  idOfParts,
  MAX_ID,
  MIN_ID,
  msOf,
  nextId,
  parseId,
  type StreamId,
} from './ids.js';
import { beforeDeletion } from './losses.js';
import { Stream } from './stream.js';
import { checkOptions, readOptions, TRIM_SYNTAX, trim } from './trimming.js';

const ENTRY_SYNTAX = '<* | id> field value [field value ...]';
const write = { group: 'stream', access: 'write', keys: ONE_KEY } as const;

/** Returns the lowest ID that XADD's argument allows: `*`, `ms-*` or a whole ID. */
function lowestIdOf(text: Bytes, nowMs: number): StreamId {
  if (text === '*') return idOfParts(String(Math.floor(nowMs)), '0');
  return parseId(text.endsWith('-*') ? `${text.slice(0, -1)}0` : text);
}

function newId(text: Bytes, lowest: StreamId, lastId: StreamId): StreamId {
  if (lastId === MAX_ID) {
    const reason = 'The stream has exhausted the last possible ID';
    throw new CommandError(`ERR ${reason}, unable to add more items`);
  }
  if (lowest > lastId) return lowest;
  const next = nextId(lastId);
  if (text === '*') return next;
  if (text.endsWith('*') && msOf(lowest) === msOf(lastId) && msOf(next) === msOf(lastId)) {
    return next;
  }
  throw new CommandError(
    'ERR The ID specified in XADD is equal or smaller than the target stream top item',
  );
}

function add(context: CommandContext, args: CommandArgs): Reply {
  const options = readOptions(args, true);
  const text = args[options.end] ?? '*';
  const lowest = lowestIdOf(text, context.nowMs);
  checkOptions(options, true);
  const strings = args.length - options.end - 1;
  if (strings < 2 || strings % 2 === 1) throw new CommandError(wrongArity('xadd'));
  if (lowest === MIN_ID && !text.endsWith('*')) {
    throw new CommandError('ERR The ID specified in XADD must be greater than 0-0');
  }
  const stream = new Stream(context, args[1]!);
  if (options.mustExist && !stream.exists) return null;
  const { lastId, maxDeletedId, entriesAdded } = stream.metadata();
  const id = newId(text, lowest, lastId);
  stream.setMetadata({ lastId: id, maxDeletedId, entriesAdded: entriesAdded + 1n });
  stream.put(id, args, options.end + 1);
  context.notify('t', 'xadd', args[1]!);
  if (trim(stream, options) > 0) context.notify('t', 'xtrim', args[1]!);
  return formatId(id);
}

function deleteEntries(context: CommandContext, args: CommandArgs): number {
  const stream = new Stream(context, args[1]!);
  if (!stream.exists) return 0;
  const ids = args.slice(2).map((text) => parseId(text));
  beforeDeletion(stream, () =>
    ids.reduce((highest, id) => (id > highest && stream.get(id) ? id : highest), MIN_ID),
  );
  const deleted = ids.filter((id) => stream.delete(id));
  if (deleted.length === 0) return 0;
  cancelDeliveries(stream, deleted);
  const metadata = stream.metadata();
  const maxDeletedId = deleted.reduce((a, b) => (a > b ? a : b), metadata.maxDeletedId);
  stream.setMetadata({ ...metadata, maxDeletedId });
  context.notify('t', 'xdel', args[1]!);
  return deleted.length;
}

function tooSmall(subject: string, bound: string): CommandError {
  return new CommandError(`ERR The ${subject} specified in XSETID is smaller than ${bound}`);
}

interface SetIdOptions {
  entriesAdded?: bigint;
  maxDeletedId: StreamId;
}

function setIdOptionsOf(args: CommandArgs, lastId: StreamId): SetIdOptions {
  const options: SetIdOptions = { maxDeletedId: MIN_ID };
  for (let at = 3; at < args.length; at += 2) {
    const option = at + 1 < args.length ? args[at]!.toLowerCase() : '';
    if (option === 'entriesadded') {
      options.entriesAdded = int64Of(args[at + 1]!);
      if (options.entriesAdded < 0n) throw new CommandError('ERR entries_added must be positive');
    } else if (option === 'maxdeletedid') {
      options.maxDeletedId = parseId(args[at + 1]!);
      if (lastId < options.maxDeletedId) throw tooSmall('ID', 'the provided max_deleted_entry_id');
    } else throw new CommandError(SYNTAX_ERROR);
  }
  return options;
}

function setId(context: CommandContext, args: CommandArgs): Reply {
  const lastId = parseId(args[2]!);
  const { entriesAdded, maxDeletedId } = setIdOptionsOf(args, lastId);
  const stream = new Stream(context, args[1]!);
  if (!stream.exists) throw new CommandError('ERR no such key');
  const old = stream.metadata();
  if (stream.countThrough(lastId) < stream.length) {
    throw tooSmall('ID', 'the target stream top item');
  }
  if (entriesAdded !== undefined && entriesAdded < stream.length) {
    throw tooSmall('entries_added', 'the target stream length');
  }
  stream.setMetadata({
    lastId,
    maxDeletedId: maxDeletedId === MIN_ID ? old.maxDeletedId : maxDeletedId,
    entriesAdded: entriesAdded ?? old.entriesAdded,
  });
  context.notify('t', 'xsetid', args[1]!);
  return OK_REPLY;
}

export const streamWriteCommands: readonly Command[] = [
  {
    ...write,
    name: 'xadd',
    summary: 'Appends an entry to a stream, and returns its ID.',
    syntax: `key [NOMKSTREAM] [${TRIM_SYNTAX}] [LIMIT count] ${ENTRY_SYNTAX}`,
    arity: -5,
    reply: 'string',
    replyWith: { noMkStream: 'string?' },
    isBlind: alwaysBlind,
    run: add,
  },
  {
    ...write,
    name: 'xdel',
    summary: 'Deletes entries of a stream, and returns how many existed.',
    syntax: 'key id [id ...]',
    arity: -3,
    reply: 'integer',
    isBlind: alwaysBlind,
    run: deleteEntries,
  },
  {
    ...write,
    name: 'xtrim',
    summary: 'Deletes the oldest entries of a stream, and returns their number.',
    syntax: `key <${TRIM_SYNTAX}> [LIMIT count]`,
    arity: -4,
    reply: 'integer',
    isBlind: alwaysBlind,
    run(context, args) {
      const options = readOptions(args, false);
      if (options.end < args.length) throw new CommandError(SYNTAX_ERROR);
      checkOptions(options, false);
      const deleted = trim(new Stream(context, args[1]!), options);
      if (deleted > 0) context.notify('t', 'xtrim', args[1]!);
      return deleted;
    },
  },
  {
    ...write,
    name: 'xsetid',
    summary: 'Sets the last ID of a stream.',
    syntax: 'key id [ENTRIESADDED count] [MAXDELETEDID id]',
    arity: -3,
    reply: 'status',
    isBlind: alwaysBlind,
    run: setId,
  },
];
