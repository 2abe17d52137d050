/** The arguments and the reply that XREAD and XREADGROUP share. */
import { type Bytes, type CommandArgs, mapReply, NULL_ARRAY, type Reply } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../../arguments.js';
import { type CommandContext, type KeySpec, NO_KEYS } from '../../command.js';
import { CommandError } from '../../errors.js';
import { checkTimeoutMs } from '../shared/blocking.js';

export interface ReadRequest {
  keys: readonly Bytes[];
  ids: readonly Bytes[];
  count: number;
  timeoutMs: number | undefined;
  group: Bytes | undefined;
  consumer: Bytes;
  needsAck: boolean;
}

export function readRequestOf(args: CommandArgs, isForGroup: boolean): ReadRequest {
  const request: ReadRequest = {
    keys: [],
    ids: [],
    count: Number.POSITIVE_INFINITY,
    timeoutMs: undefined,
    group: undefined,
    consumer: '',
    needsAck: true,
  };
  for (let at = 1; at < args.length; at++) {
    const option = args[at]!.toLowerCase();
    const left = args.length - at - 1;
    if (option === 'noack' || (option === 'group' && left >= 2)) {
      if (!isForGroup) throw onlyForGroups(option);
      if (option === 'noack') request.needsAck = false;
      else [request.group, request.consumer] = [args[++at]!, args[++at]!];
    } else if (left === 0) break;
    else if (option === 'streams') return withStreams(request, args.slice(at + 1), isForGroup);
    else if (option === 'block') request.timeoutMs = blockMsOf(args[++at]!);
    else if (option !== 'count') break;
    else request.count = Math.max(0, integerOf(args[++at]!)) || Number.POSITIVE_INFINITY;
  }
  throw new CommandError(SYNTAX_ERROR);
}

function withStreams(request: ReadRequest, rest: CommandArgs, isForGroup: boolean): ReadRequest {
  if (rest.length % 2 === 1) {
    const [name, ids] = isForGroup ? ['xreadgroup', "ID or '>'"] : ['xread', "ID, '+', or '$'"];
    throw new CommandError(
      `ERR Unbalanced '${name}' list of streams: for each stream key an ${ids} must be specified.`,
    );
  }
  if (isForGroup && request.group === undefined) {
    throw new CommandError('ERR Missing GROUP option for XREADGROUP');
  }
  request.keys = rest.slice(0, rest.length / 2);
  request.ids = rest.slice(rest.length / 2);
  return request;
}

function onlyForGroups(option: string): CommandError {
  const reason = `The ${option.toUpperCase()} option is only supported by XREADGROUP`;
  return new CommandError(`ERR ${reason}. You called XREAD instead.`);
}

function blockMsOf(text: Bytes): number {
  return checkTimeoutMs(integerOf(text, 'ERR timeout is not an integer or out of range'));
}

export function streamKeys(isForGroup: boolean): KeySpec {
  const find = (args: CommandArgs): readonly Bytes[] => {
    try {
      return readRequestOf(args, isForGroup).keys;
    } catch (error) {
      if (error instanceof CommandError) return [];
      throw error;
    }
  };
  return { ...NO_KEYS, find };
}

export function streamsReply(
  context: CommandContext,
  found: readonly (readonly [key: Bytes, entries: Reply])[],
): Reply {
  if (found.length === 0) return NULL_ARRAY;
  return context.protocol === 3 ? mapReply(found.flat(1)) : found;
}
