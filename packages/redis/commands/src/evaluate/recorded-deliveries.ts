/**
 * Delivering a stream's entries frees no memory, so a backlog may not fit beside the records of its
 * deliveries. Such a record can omit the entries' fields, which a repeat reads from the stream.
 */
import {
  type Bytes,
  type CommandUnit,
  decodeReply,
  encodeReply,
  isArrayReply,
  mapReply,
  NULL_ARRAY,
  type Reply,
  WOKEN_COMMAND,
} from '@cashe/codec';
import type { Evaluation } from './evaluation.js';

/** No reply starts with this. */
const ONLY_IDS = '@';
const deliveringCommands: ReadonlySet<string> = new Set(['xreadgroup', 'xclaim', 'xautoclaim']);

export function deliversEntries({ commands, isTransaction }: CommandUnit): boolean {
  const [name = '', , wrapped = ''] = commands[0] ?? [];
  return (
    !isTransaction &&
    deliveringCommands.has((name === WOKEN_COMMAND ? wrapped : name).toLowerCase())
  );
}

/** Takes the RESP3 reply of a unit that delivers entries. */
export function withoutFields(reply: Bytes): Bytes {
  const ids = mapEntries(decodeReply(reply), '', (_key, id) => [id, null]);
  return ONLY_IDS + encodeReply(ids, 3);
}

/** Turns a recorded result into a reply. A deleted entry gets null for its fields. */
export function withFields(result: Bytes, unit: CommandUnit, evaluation: Evaluation): Bytes {
  if (!result.startsWith(ONLY_IDS)) return result;
  const read = (key: Bytes, id: Bytes): Reply => {
    const entries = evaluation.readInternally(['xrange', key, id, id]);
    return (isArrayReply(entries) && entries[0]) || [id, NULL_ARRAY];
  };
  const ids = decodeReply(result.slice(ONLY_IDS.length));
  return encodeReply(mapEntries(ids, unit.commands[0]?.[1] ?? '', read), 3);
}

/** Replaces each pair of an ID and its fields. `key` is their stream, unless the reply names it. */
function mapEntries(reply: Reply, key: Bytes, replace: (key: Bytes, id: Bytes) => Reply): Reply {
  if (isArrayReply(reply)) {
    const [id, fields] = reply;
    const isEntry = reply.length === 2 && typeof id === 'string' && typeof fields !== 'string';
    return isEntry ? replace(key, id) : reply.map((item) => mapEntries(item, key, replace));
  }
  if (typeof reply !== 'object' || reply?.kind !== 'map') return reply;
  const { items } = reply;
  return mapReply(
    items.map((item, at) => (at % 2 ? mapEntries(item, items[at - 1] as Bytes, replace) : item)),
  );
}
